//! Keeps strangers at the peer port from causing work on the member's thread.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep_until};

use crate::member_channel::{MemberHandle, MemberStopped};
use crate::member_status::MemberStatus;

/// The pause between two requests for the member's status.
const MIN_STATUS_INTERVAL: Duration = Duration::from_millis(1);

/// Whether a member of the cluster has greeted on a connection. Each of the connection's requests
/// has this as an extension.
#[derive(Clone, Debug, Default)]
pub(crate) struct Admission(watch::Sender<bool>);

impl Admission {
    pub(crate) fn grant(&self) {
        self.0.send_replace(true);
    }

    pub(crate) async fn granted(&self) {
        // This holds the sender.
        let _ = self.0.subscribe().wait_for(|is_granted| *is_granted).await;
    }
}

/// The member's status for callers that need not have greeted. All that wait share one request,
/// so that they cannot fill the queue in which the peers' messages wait.
#[derive(Clone, Debug, Default)]
pub(super) struct SharedStatus(Arc<Mutex<Option<(Instant, MemberStatus)>>>);

impl SharedStatus {
    /// A status that is no older than this call.
    pub(super) async fn of(&self, member: &MemberHandle) -> Result<MemberStatus, MemberStopped> {
        let called = Instant::now();
        let mut last = self.0.lock().await;
        match &*last {
            Some((asked, status)) if *asked > called => return Ok(status.clone()),
            Some((asked, _)) if asked.elapsed() < MIN_STATUS_INTERVAL => {
                sleep_until(*asked + MIN_STATUS_INTERVAL).await;
            }
            _ => {}
        }
        let asked = Instant::now();
        Ok(last.insert((asked, member.status().await?)).1.clone())
    }
}

#[cfg(test)]
mod tests {
    use quorate_member::Config;
    use quorate_raft::NodeId;

    use super::*;

    #[tokio::test]
    async fn many_callers_take_one_place_in_the_queue_of_the_member() {
        let (member, mut inbox) = crate::member_channel::open(&Config::new(NodeId(1), 1, None, 0));
        let status = SharedStatus::default();
        let mut callers: Vec<_> = (0..20).map(|_| Box::pin(status.of(&member))).collect();
        let context = &mut std::task::Context::from_waker(std::task::Waker::noop());
        assert!(callers.iter_mut().all(|caller| caller.as_mut().poll(context).is_pending()));
        assert_eq!(std::iter::from_fn(|| inbox.try_next()).count(), 1);
    }
}
