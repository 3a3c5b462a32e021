//! StepsDown: a leader that no quorum answers leads no longer than it takes to notice (CheckQuorum,
//! dissertation 6.2). Otherwise its clients would wait for it, while there are other members that they
//! could ask.
//!
//! The check counts time in the heartbeats that the leader has sent: so a leader whose process stood
//! still has not lost any.

use super::group::{Group, Members};
use super::shadow::Change;
use super::{Violation, ensure, is_leader};
use crate::engine::Cause;
use crate::nodes::HEARTBEAT_TIMER;

pub(super) const NAME: &str = "StepsDown";
pub(super) const STATEMENT: &str =
    "a leader that no quorum answers leads no longer than two election timeouts";

/// The answers that each leader has heard.
#[derive(Debug)]
pub(crate) struct StepsDown(Vec<Heard>);

#[derive(Clone, Debug)]
struct Heard {
    /// The number of heartbeats that the leader has sent in its term.
    heartbeats: u64,
    /// For each member, the heartbeat before which the leader heard it last. Before the first heartbeat,
    /// or the first of a new group, every member counts as heard.
    last: Vec<u64>,
}

impl StepsDown {
    pub(super) fn new(members: usize) -> StepsDown {
        StepsDown(vec![Heard { heartbeats: 0, last: vec![0; members] }; members])
    }

    /// The members that a leader has heard within its last `patience` heartbeats.
    pub(super) fn heard(&self, leader: usize, patience: u64) -> Members {
        let Heard { heartbeats, last } = &self.0[leader];
        (0..last.len()).filter(|member| last[*member] + patience >= *heartbeats).collect()
    }

    /// `group` is the group that the member goes by. `patience` is the number of heartbeats for which it
    /// may lead without a quorum.
    pub(super) fn check(
        &mut self,
        cause: Cause,
        change: &Change<'_>,
        group: Group,
        patience: u64,
    ) -> Result<(), Violation> {
        let (led, leads) = (is_leader(change.before.role), is_leader(change.after.role));
        if !leads && !led {
            return Ok(());
        }
        let Heard { heartbeats, last } = &mut self.0[change.member];
        // The answers that it heard as the leader of an earlier term do not count: the senders may have
        // crashed since.
        if !change.leads_on() {
            last.fill(*heartbeats);
            return Ok(());
        }
        match cause {
            Cause::Message { from, .. } if change.activity.received.is_some() => {
                last[from.index()] = *heartbeats;
                return Ok(());
            }
            Cause::Timer(HEARTBEAT_TIMER) => *heartbeats += 1,
            _ => return Ok(()),
        }
        let heard = self.heard(change.member, patience);
        ensure(group.has_quorum(heard.with(change.member)), NAME, || {
            let member = change.member;
            format!("n{member} still leads {patience} heartbeats after it heard a quorum last")
        })
    }
}
