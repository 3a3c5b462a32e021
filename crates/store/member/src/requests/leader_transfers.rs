//! Leadership transfers whose clients wait for the transferee to lead.

use quorate_raft::NodeId;

use crate::api::request::RequestToken;
use crate::time::Time;

#[derive(Debug, Default)]
pub(crate) struct Transfers {
    waiting: Vec<(RequestToken, NodeId, Time)>,
}

impl Transfers {
    pub(crate) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(crate) fn wait(&mut self, token: RequestToken, to: NodeId, deadline: Time) {
        self.waiting.push((token, to, deadline));
    }

    /// Removes the transfers to `leader`, and returns their tokens.
    pub(crate) fn done(&mut self, leader: Option<NodeId>) -> Vec<RequestToken> {
        self.take(|to, _| Some(to) == leader)
    }

    /// Removes the transfers whose deadline has passed, and returns their tokens.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        self.take(|_, deadline| deadline <= now)
    }

    fn take(&mut self, mut which: impl FnMut(NodeId, Time) -> bool) -> Vec<RequestToken> {
        if self.waiting.is_empty() {
            return Vec::new();
        }
        let taken = self.waiting.extract_if(.., |(_, to, deadline)| which(*to, *deadline));
        taken.map(|(token, ..)| token).collect()
    }
}
