//! A failed check ends its run at once, as a panic of a member does.

use std::fmt::Display;
use std::time::Duration;

use tokio::time::timeout;

/// How long the cluster may take for anything, while a majority is healthy. A lost packet is sent
/// again after up to ten seconds, and a leader with a hung disk stays for ten election timeouts.
const LIVENESS_TIMEOUT: Duration = Duration::from_secs(30);

/// The name of the check, and what it has seen.
pub(crate) struct Violation(pub(crate) String);

pub(crate) fn violated(check: &str, message: impl Display) -> ! {
    std::panic::resume_unwind(Box::new(Violation(format!("{check}: {message}"))))
}

/// Waits for something that has to happen.
pub(crate) async fn in_time<T>(expectation: &str, work: impl Future<Output = T>) -> T {
    timeout(LIVENESS_TIMEOUT, work).await.unwrap_or_else(|_| {
        violated("Liveness", format!("expected within {LIVENESS_TIMEOUT:?}: {expectation}"))
    })
}
