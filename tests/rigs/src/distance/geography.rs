//! The three regions, and the distances between them. A region is an index into [`REGIONS`].

use std::io;
use std::time::Duration;

use quorate_regions::testing::network::Network;

pub(super) const REGIONS: [&str; 3] = ["us-east", "us-west", "eu-central"];
pub(super) const EAST: usize = 0;
pub(super) const WEST: usize = 1;
pub(super) const EU: usize = 2;
pub(super) const LINKS: [(usize, usize); 3] = [(EAST, WEST), (EAST, EU), (WEST, EU)];

pub(super) struct Geography {
    /// The round trips of the [`LINKS`].
    pub(super) round_trips_ms: [u32; 3],
    pub(super) jitter: Duration,
}

impl Default for Geography {
    fn default() -> Self {
        Self {
            round_trips_ms: [60, 90, 150],
            jitter: Duration::ZERO,
        }
    }
}

impl Geography {
    pub(super) fn round_trip_ms(&self, a: usize, b: usize) -> f64 {
        let link = LINKS.iter().position(|it| *it == (a.min(b), a.max(b)));
        link.map_or(0.0, |it| self.round_trips_ms[it].into())
    }

    /// Returns the round trip to the nearest other region: the least time that a majority takes.
    pub(super) fn majority_ms(&self, region: usize) -> f64 {
        let [a, b] = [1, 2].map(|step| self.round_trip_ms(region, (region + step) % 3));
        a.min(b)
    }

    /// Starts a network with these distances.
    pub(super) fn network(&self) -> io::Result<Network> {
        let network = Network::start()?;
        for ((a, b), ms) in LINKS.into_iter().zip(self.round_trips_ms) {
            network.set_round_trip(REGIONS[a], REGIONS[b], Duration::from_millis(ms.into()));
        }
        network.set_jitter(self.jitter);
        Ok(network)
    }
}
