//! What a leader has sent to one follower, and which of it may have been lost.

use std::collections::VecDeque;

use quorate_raft::{NodeId, RaftEvent, TimerKind};

use super::ObservedStep;

#[derive(Clone, Default)]
pub(crate) struct Traffic {
    /// The highest index that was sent.
    pub(crate) sent: u64,
    /// The entry after which the latest append began.
    pub(crate) previous: u64,
    pub(super) has_begun: bool,
    /// The follower has caught up with all that was sent since the last sign of loss.
    pub(super) is_sound: bool,
    /// The last index and the bytes of each append that is not acknowledged.
    pub(super) unanswered: VecDeque<(u64, u64)>,
    /// The leader may take the appends up to here for lost.
    pub(super) doubted: u64,
    /// The snapshot under way.
    pub(super) snapshot: Option<u64>,
    /// The snapshot that has arrived, until the follower answers.
    pub(super) delivered: u64,
    pub(super) announced: u64,
    /// How often the leader has gone back since the last news.
    pub(super) repeats: usize,
    /// The rounds that the follower has confirmed since it was last sent an append.
    pub(super) idle_rounds: usize,
    /// Since it last acknowledged more, a heartbeat interval has ended or has found the window full.
    pub(super) is_overdue: bool,
    /// It has refused an append since it last confirmed a round.
    pub(super) has_refused: bool,
    /// An entry that it has just reported as missing.
    pub(super) gap: Option<u64>,
}

impl Traffic {
    pub(super) fn note_local_event(&mut self, event: &RaftEvent, follower: NodeId) {
        match *event {
            RaftEvent::Timer(TimerKind::Heartbeat) if self.is_sound => self.is_overdue = true,
            RaftEvent::Timer(TimerKind::Heartbeat) => self.doubt(),
            RaftEvent::Unreachable(to) if to == follower => self.lose(),
            RaftEvent::SnapshotReport { to, delivered } if to == follower => {
                if let Some(index) = self.snapshot.take() {
                    self.lose();
                    self.delivered = if delivered { index } else { 0 };
                }
            }
            _ => {}
        }
    }

    pub(super) fn note_heartbeat_answer(&mut self, step: &ObservedStep<'_>, is_news: bool) {
        self.idle_rounds += usize::from(is_news);
        self.has_refused &= !is_news;
        self.is_overdue |= !self.has_ample_room(step);
        self.doubt();
    }

    pub(super) fn note_acceptance(
        &mut self,
        step: &ObservedStep<'_>,
        acknowledged: u64,
        is_news: bool,
    ) {
        self.delivered = 0;
        self.unanswered.retain(|(last, _)| *last > acknowledged);
        self.snapshot.take_if(|index| acknowledged >= step.node.log.base.min(*index));
        if !self.is_sound {
            self.doubt();
        }
        if is_news {
            self.is_sound |= acknowledged >= self.sent;
            self.sent = self.sent.max(acknowledged);
            self.is_overdue = false;
        }
    }

    pub(super) fn note_damage(&mut self, committed: u64) {
        self.announced = self.announced.min(committed);
        self.snapshot = None;
    }

    fn doubt(&mut self) {
        self.doubted = self.sent;
        self.repeats = 0;
    }

    pub(super) fn lose(&mut self) {
        self.is_sound = false;
        self.delivered = 0;
        self.doubt();
    }

    /// One loss is repaired at once. After several, a leader may wait to avoid a flood.
    pub(super) fn note_refusal(&mut self, index: u64, acknowledged: u64) {
        if self.is_sound && index <= acknowledged {
            return;
        }
        self.gap = (self.is_sound && !self.has_refused).then_some(index);
        // One loss has all later appends refused, and those refusals are no news.
        let repeats = if self.is_sound || index == self.previous { 0 } else { self.repeats };
        self.has_refused = true;
        self.sent = self.sent.max(index);
        self.lose();
        self.repeats = repeats;
    }

    /// The number and the bytes of the unanswered appends that end after this index.
    pub(super) fn under_way_after(&self, index: u64) -> (usize, u64) {
        let later = self.unanswered.iter().filter(|(last, _)| *last > index);
        later.fold((0, 0), |(count, sum), (_, bytes)| (count + 1, sum + bytes))
    }

    /// A leader may keep a reserve, or wait for a fuller message, once it uses a quarter of its window.
    pub(super) fn has_ample_room(&self, step: &ObservedStep<'_>) -> bool {
        let limits = &step.node.options;
        let (messages, bytes) = self.under_way_after(0);
        let with_next = bytes.saturating_add(limits.max_bytes_per_message);
        messages == 0
            || (messages < limits.max_inflight_messages / 4
                && with_next < limits.max_inflight_bytes / 4)
    }
}
