//! Logs that the member's thread has stopped. It cannot log that itself.

use std::convert::Infallible;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::api::STATUS_TIMEOUT;
use crate::member_channel::MemberHandle;

const INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn watch(member: &MemberHandle) -> Infallible {
    loop {
        sleep(INTERVAL).await;
        let mut status = std::pin::pin!(member.status());
        if timeout(STATUS_TIMEOUT, &mut status).await.is_err() {
            warn!(
                "has not responded for {} s: a read of its disk may hang, or it gets no processor \
                 time; it fails its health checks, and the others do without it",
                STATUS_TIMEOUT.as_secs()
            );
            if status.await.is_ok() {
                info!("responds again");
            }
        }
    }
}
