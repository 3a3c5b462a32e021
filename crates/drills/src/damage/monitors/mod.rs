//! Judges each step of a member by its input, its messages and the time.
//!
//! Where the member's configuration names a time, the bound is exact. Where the code has a constant
//! of its own, the bounds leave room for half and for twice as much.

mod fetching;
mod log_window;
mod offers;
mod record_requests;
mod sending;
pub(super) mod step;

use quorate_drill::Checked;
use quorate_member::{Input, Member, PeerMessage};
use quorate_oracle::damage_counts::check_counts;

use self::step::{State, Step};
use crate::member_harness::Cluster;

/// The monitors of one member, since its start.
pub(super) struct Monitors {
    state: State,
    record_requests: record_requests::RecordRequests,
    offers: offers::Offers,
    fetching: fetching::Fetching,
    sending: sending::Sending,
    log_window: log_window::LogWindow,
}

impl Monitors {
    pub(super) fn new(member: &Member, now: u64) -> Monitors {
        Monitors {
            state: State::of(member),
            record_requests: Default::default(),
            offers: offers::Offers::new(now),
            fetching: Default::default(),
            sending: Default::default(),
            log_window: Default::default(),
        }
    }

    pub(super) fn judge(
        &mut self,
        cluster: &Cluster,
        node: usize,
        input: Option<&Input>,
        sent: &[PeerMessage],
    ) -> Checked {
        let machine = &cluster.nodes[node];
        if machine.halted.is_some() {
            return Ok(());
        }
        let member = cluster.member(node);
        let before = &std::mem::replace(&mut self.state, State::of(member));
        let after = &self.state;
        let step = &Step { now: cluster.now, node, machine, member, input, sent, before, after };
        check_counts(node, after.health, member.damage().count())?;
        self.record_requests.judge(step, cluster.nodes.len() - 1)?;
        self.offers.judge(step)?;
        self.fetching.judge(step)?;
        self.sending.judge(step)?;
        self.log_window.judge(step)
    }
}
