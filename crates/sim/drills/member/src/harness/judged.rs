//! Drives a cluster so that a drill's checks see each step before the next one is taken.

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::breach;
use quorate_member::{Input, PeerMessage, Request, Timer};

use super::cluster::{Cluster, MAX_STEPS_AT_ONCE, Record, node_of};

/// A cluster with checks. A method with a namesake in [`Cluster`] does the same, and then judges.
pub(crate) trait Judged {
    fn cluster(&mut self) -> &mut Cluster;

    fn check_step(&mut self, record: &Record) -> Checked;

    /// Judges the cluster when nothing is left to do at this moment.
    fn check_settled(&self) -> Checked {
        Ok(())
    }

    /// Takes one step that no fault holds, without judging it. False if there is none.
    fn take_free_step(&mut self) -> bool {
        self.cluster().step()
    }

    /// Judges what the cluster has recorded since the last call.
    fn judge(&mut self) -> Checked {
        let records = std::mem::take(&mut self.cluster().records);
        records.iter().try_for_each(|record| self.check_step(record))
    }

    fn input(&mut self, node: usize, input: Input) -> Checked {
        self.cluster().input(node, input);
        self.judge()
    }

    fn deliver(&mut self, message: PeerMessage) -> Checked {
        self.input(node_of(message.to()), Input::Peer(message))
    }

    fn request(&mut self, node: usize, credential: Option<String>, request: Request) -> Checked {
        self.cluster().request_as(node, credential, request);
        self.judge()
    }

    fn fire(&mut self, node: usize, timer: Timer) -> Checked {
        self.cluster().fire(node, timer);
        self.judge()
    }

    fn complete_batch(&mut self, node: usize) -> Checked {
        self.cluster().complete_batch(node);
        self.judge()
    }

    fn settle(&mut self) -> Checked {
        for _ in 0..MAX_STEPS_AT_ONCE {
            self.judge()?;
            if !self.take_free_step() {
                return self.check_settled();
            }
        }
        Err(breach("endless", "the members work without end, though no time passes".to_owned()))
    }

    /// Fires one timer, or returns false at the deadline, without judging.
    fn take_timed_step(&mut self, deadline: u64) -> bool {
        self.cluster().fire_next_timer(deadline)
    }

    fn advance(&mut self, duration: u64) -> Checked {
        let deadline = self.cluster().now + duration;
        self.settle()?;
        while self.take_timed_step(deadline) {
            self.settle()?;
        }
        Ok(())
    }
}
