//! [`MemoryBudget`]: bounds the memory of the large requests that a gateway has not yet answered.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::problem::{Handled, HttpProblem};

/// The bytes of all large bodies that are being read, or that wait to be decoded.
const BODIES_MAX: u32 = 64 << 20;
/// The bytes of all large requests that are decoded.
const DECODED_MAX: u32 = 128 << 20;
/// The size from which a request counts. Smaller requests never wait behind large ones.
pub(super) const LARGE: usize = 256 << 10;
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The memory for each byte of JSON, for each further value, and for each object. An object within
/// a `serde_json::Value` takes a whole node of a B-tree, however few members it has.
const BYTE_COST: usize = 4;
const VALUE_COST: usize = 64;
const OBJECT_COST: usize = 640;

/// Two budgets. A request waits for the second while it holds the first, so a single one could
/// fill with bodies that all wait for each other.
#[derive(Clone)]
pub(super) struct MemoryBudget {
    bodies: Arc<Semaphore>,
    decoded: Arc<Semaphore>,
}

/// Memory that is reserved until this value is dropped.
pub(super) type Reservation = OwnedSemaphorePermit;

impl MemoryBudget {
    pub(super) fn new() -> Self {
        Self {
            bodies: Arc::new(Semaphore::new(BODIES_MAX as usize)),
            decoded: Arc::new(Semaphore::new(DECODED_MAX as usize)),
        }
    }

    /// Waits for the memory to read a large body, which has at most this size, or any size.
    pub(super) async fn reserve_body(
        &self,
        bytes: Option<u64>,
    ) -> Result<Reservation, HttpProblem> {
        reserve(&self.bodies, bytes.unwrap_or(u64::MAX), BODIES_MAX).await
    }

    /// Waits for the memory to decode this JSON. Returns `None` for a small request.
    pub(super) async fn reserve_decoded(
        &self,
        json: &[u8],
    ) -> Result<Option<Reservation>, HttpProblem> {
        let bytes = decoded_size(json);
        if bytes < LARGE {
            return Ok(None);
        }
        Ok(Some(
            reserve(&self.decoded, bytes as u64, DECODED_MAX).await?,
        ))
    }
}

/// Reserves these bytes of a budget. A request that needs more than the total runs alone.
async fn reserve(
    budget: &Arc<Semaphore>,
    bytes: u64,
    total: u32,
) -> Result<Reservation, HttpProblem> {
    let permits = Arc::clone(budget).acquire_many_owned(bytes.min(total.into()) as u32);
    let Ok(Ok(reservation)) = timeout(WAIT_MAX, permits).await else {
        let why = "this node has too many large requests; try again later";
        return Err(HttpProblem::new(503, "unavailable", Handled::No, why));
    };
    Ok(reservation)
}

/// Estimates the memory of a decoded text. Brackets and commas within strings count too, which only
/// raises the estimate.
fn decoded_size(json: &[u8]) -> usize {
    let cost = |byte: &u8| match byte {
        b'{' => OBJECT_COST,
        b'[' | b',' => VALUE_COST,
        _ => BYTE_COST,
    };
    json.iter().map(cost).fold(0, usize::saturating_add)
}
