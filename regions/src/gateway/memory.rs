//! [`MemoryBudget`]: bounds the memory of the large requests that a gateway has decoded and not yet
//! answered.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::problem::{Handled, HttpProblem};

/// The bytes of memory for all large requests. A request that needs more runs alone.
const BUDGET: u32 = 128 << 20;
/// The estimated size from which a request counts. Smaller requests never wait behind large ones.
const LARGE: usize = 256 << 10;
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The memory for each byte of JSON, for each further value, and for each object. An object within
/// a `serde_json::Value` takes a whole node of a B-tree, however few members it has.
const BYTE_COST: usize = 4;
const VALUE_COST: usize = 64;
const OBJECT_COST: usize = 640;

#[derive(Clone)]
pub(super) struct MemoryBudget(Arc<Semaphore>);

impl MemoryBudget {
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(BUDGET as usize)))
    }

    /// Waits for the memory to decode this JSON. Returns `None` for a small request.
    pub(super) async fn reserve(
        &self,
        json: &[u8],
    ) -> Result<Option<OwnedSemaphorePermit>, HttpProblem> {
        let bytes = decoded_size(json);
        if bytes < LARGE {
            return Ok(None);
        }
        let bytes = u32::try_from(bytes).map_or(BUDGET, |it| it.min(BUDGET));
        let Ok(Ok(permit)) = timeout(WAIT_MAX, Arc::clone(&self.0).acquire_many_owned(bytes)).await
        else {
            let why = "this node has too many large requests; try again later";
            return Err(HttpProblem::new(503, "unavailable", Handled::No, why));
        };
        Ok(Some(permit))
    }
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
