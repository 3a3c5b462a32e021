use std::iter::{from_fn, repeat_n};

use quorate_raft::NodeId;
use quorate_vfs::MemDisk;

use super::*;
use crate::{Config, Member};

struct Fixture {
    streams: RenewalStreams,
    core: Core,
}

impl Fixture {
    fn new() -> Fixture {
        let config = Config::new(NodeId(1), 7, Some(vec![NodeId(1)]), 0);
        let (member, _) =
            Member::start(config, &mut MemDisk::new(), Time(0)).expect("a fresh disk");
        Fixture { streams: RenewalStreams::default(), core: member.core }
    }

    fn renew(&mut self, stream: u64, ids: impl IntoIterator<Item = i64>) {
        let leases = ids.into_iter().map(LeaseId::from_wire).collect();
        let request = RenewalRequest::Renew { credential: None, leases };
        self.streams.handle(StreamId(stream), request, &self.core);
    }

    /// Begins all renewals that may begin, and returns their leases.
    fn begin(&mut self) -> Vec<i64> {
        let begun = from_fn(|| self.streams.begin_next());
        begun.map(|query| LeaseId::to_wire(Some(query.id))).collect()
    }

    /// Ends the renewals under way with an error.
    fn fail(&mut self, error: Error) {
        for id in Vec::from_iter(self.streams.active.keys().copied()) {
            self.streams.settle(id, Err(error), &self.core);
        }
    }

    fn answers(&mut self) -> Vec<Result<i64, Error>> {
        let ready = from_fn(|| self.streams.poll(&self.core));
        ready.map(|(_, answer)| answer.map(|answer| LeaseId::to_wire(answer.lease))).collect()
    }
}

#[test]
fn streams_take_turns_and_each_begins_its_oldest_renewal() {
    let mut it = Fixture::new();
    it.renew(1, [11, 12]);
    it.renew(2, [21, 22]);
    it.renew(1, [13]);
    assert_eq!(it.begin(), [11, 21, 12, 22, 13]);
}

#[test]
fn the_id_zero_is_answered_without_a_renewal() {
    let mut it = Fixture::new();
    it.renew(1, [0]);
    assert_eq!((it.begin(), it.answers()), (vec![], vec![Ok(0)]));
}

#[test]
fn a_closed_stream_gets_no_answer_and_no_turn_and_the_others_go_on() {
    let mut it = Fixture::new();
    it.renew(1, [0, 11]);
    it.renew(2, [21]);
    it.streams.handle(StreamId(1), RenewalRequest::Close, &it.core);
    assert_eq!((it.begin(), it.answers()), (vec![21], vec![]));
}

#[test]
fn a_stream_that_an_error_ends_leaves_its_places_to_the_others() {
    let mut it = Fixture::new();
    it.renew(1, 1..=MAX_ACTIVE as i64 + 1);
    assert_eq!(it.begin().len(), MAX_ACTIVE);
    it.renew(2, [21]);
    it.fail(Error::TimedOut);
    assert_eq!(it.answers(), [Err(Error::TimedOut)]);
    assert_eq!(it.begin(), [21]);
}

#[test]
fn a_stream_keeps_nothing_of_the_requests_that_it_has_answered() {
    let mut it = Fixture::new();
    it.renew(1, [11, 12, 11]);
    it.begin();
    it.fail(Error::Store(StoreError::LeaseNotFound));
    assert_eq!(it.answers(), [Ok(11), Ok(12), Ok(11)]);
    assert_eq!(it.streams.streams[&StreamId(1)].renewals.len(), 0);
}

#[test]
fn no_renewal_begins_behind_a_request_that_is_one_too_many() {
    let mut it = Fixture::new();
    it.renew(1, repeat_n(11, RenewalRequest::MAX_UNANSWERED).chain([12, 13]));
    assert_eq!(it.begin(), [11]);
}
