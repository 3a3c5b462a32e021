//! Finds out whether other members run, before this one starts.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::link::connect;
use crate::net::Certificates;
use crate::options::Url;

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The first of these URLs that takes a connection within `wait`. It need not answer, not even to a
/// handshake: a member listens before it recovers, and may be probing this one meanwhile.
pub(crate) async fn first_to_listen(
    urls: &[Url],
    wait: Duration,
    certificates: Option<&Arc<Certificates>>,
) -> Option<Url> {
    let deadline = Instant::now() + wait;
    loop {
        for url in urls {
            if connect(&url.clone().with_tls(false), certificates).await.is_ok() {
                return Some(url.clone());
            }
        }
        if Instant::now() >= deadline {
            return None;
        }
        sleep(RETRY_DELAY).await;
    }
}
