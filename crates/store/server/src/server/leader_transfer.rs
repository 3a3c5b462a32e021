//! A leader transfers its leadership before it shuts down, so that the cluster need not wait for an
//! election.

use std::time::Duration;

use quorate_auth::vouched;
use quorate_member::Request;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::member_channel::MemberHandle;

/// How long the former leader waits for the writes that it has forwarded to its successor. Without
/// a limit, clients that keep writing would prevent the shutdown.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(100);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Returns once the member does not lead. It gives up after an election timeout, within which the
/// others would have elected a leader by themselves.
pub(crate) async fn transfer_leadership(member: &MemberHandle, election_timeout: Duration) {
    let transfer = async {
        let successor = member.status().await.ok()?.successor?;
        // The role root exists, and the user root has it, whenever authentication is on.
        let root = Some(vouched("root", None));
        let sent = member.send(root, Request::TransferLeadership(successor)).ok()?;
        sent.answer().await.ok().map(|_| successor)
    };
    match timeout(election_timeout, transfer).await {
        Ok(None) => {}
        Ok(Some(successor)) => {
            info!("has handed the leadership over to member {:x}", successor.0);
            let drained = async {
                while member.status().await.is_ok_and(|status| status.proposals > 0) {
                    sleep(DRAIN_POLL_INTERVAL).await;
                }
            };
            let _ = timeout(DRAIN_TIMEOUT, drained).await;
        }
        Err(_) => warn!("stops without a successor: no other member has taken over in time"),
    }
}
