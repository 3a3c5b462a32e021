//! What holds in each drill of whole members: they come to agree, their state matches the outputs
//! that their driver holds, and their messages survive the server's codecs.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{require, same};
use quorate_member::leader_request_codec::{from_refusal, to_refusal};
use quorate_member::membership::{from_metadata, to_metadata};
use quorate_member::{PeerMessage, Timer};
use quorate_raft::{Body, Message};

use super::Cluster;

/// Time for the old leader's silence, a split vote, an election, and a repeated announcement.
const AGREEMENT_TIMEOUTS: u64 = 10;

/// Lets time pass until all running members have applied the leader's log, and serve clients.
pub(crate) fn await_agreement(cluster: &mut Cluster) -> Checked {
    let limit = AGREEMENT_TIMEOUTS * cluster.nodes[0].config.election_timeout_ns;
    let agrees = cluster.advance_until(limit, &|cluster| {
        let Some(leader) = cluster.leader() else { return false };
        let leader = cluster.member(leader).view();
        cluster.running().into_iter().map(|node| cluster.member(node)).all(|member| {
            member.view().leader == Some(leader.id)
                && member.applied() == leader.log.last_index()
                && member.is_caught_up()
                && member.is_published()
        })
    });
    require(agrees, "no-agreement", || {
        format!("undisturbed members are not ready after {AGREEMENT_TIMEOUTS} election timeouts")
    })
}

/// Checks what members tell their driver, and drains the cluster's records.
pub(crate) fn check_outputs(cluster: &mut Cluster) -> Checked {
    for node in &cluster.nodes {
        let Some(member) = &node.member else { continue };
        same("halt", &node.halted, &None)?;
        same("is-writing", member.is_writing(), node.is_writing())?;
        let can_work = !member.has_pending_work() || node.timers.contains_key(&Timer::Compaction);
        same("pending-work-has-timer", can_work, true)?;
    }
    for record in cluster.records.drain(..) {
        record.sent().cloned().try_for_each(check_codecs)?;
    }
    Ok(())
}

fn check_codecs(message: PeerMessage) -> Checked {
    match message {
        PeerMessage::Refuse { error, .. } => {
            same("decoded-refusal", to_refusal(from_refusal(error)), Some(error))
        }
        PeerMessage::Raft { message: Message { body: Body::Snapshot(snapshot), .. }, .. } => {
            let decoded = from_metadata(to_metadata(&snapshot));
            same("decoded-snapshot", decoded, *snapshot)
        }
        _ => Ok(()),
    }
}

/// The messages among the cluster's records, each with the time at which it was sent.
pub(crate) fn sent_messages(cluster: &Cluster) -> impl Iterator<Item = (u64, &PeerMessage)> {
    cluster.records.iter().flat_map(|record| record.sent().map(|message| (record.at, message)))
}
