//! A lossless in-memory network of three members, which both systems use.

use std::collections::VecDeque;

/// One FIFO inbox per member.
#[derive(Debug)]
pub(crate) struct Network<M> {
    inboxes: [VecDeque<M>; 3],
    sent: u64,
}

impl<M> Network<M> {
    pub(crate) fn new() -> Network<M> {
        Network { inboxes: [const { VecDeque::new() }; 3], sent: 0 }
    }

    /// Queues a message for member `to`. Ids start at 1.
    pub(crate) fn send(&mut self, to: u64, message: M) {
        self.inboxes[to as usize - 1].push_back(message);
        self.sent += 1;
    }

    /// Takes the oldest message from the member's inbox.
    pub(crate) fn receive(&mut self, member: u64) -> Option<M> {
        self.inboxes[member as usize - 1].pop_front()
    }

    /// The total number of messages sent.
    pub(crate) fn sent(&self) -> u64 {
        self.sent
    }
}
