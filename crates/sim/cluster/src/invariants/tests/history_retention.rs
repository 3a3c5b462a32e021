//! Which history members may compact by themselves.

use quorate_engine::{Nanos, WorldTime};
use quorate_mvcc::CompactRequest;

use super::*;
use crate::invariants::store::history_retention::KeepsHistory;

#[test]
fn only_old_history_is_compacted_unasked() {
    let shadow = shadow(&[&[1], &[1], &[1]]);
    let compacts = |asked: Option<i64>, at_ms: u64| {
        let mut invariant = KeepsHistory::new(Nanos::from_millis(500));
        let mut step = |at_ms, revision, compacted, asked: Option<i64>| {
            let mut made = idle(&shadow, 0);
            made.store.revision = Revision(revision);
            made.store.compacted = Revision(compacted);
            let compact = |at| Request::Compact(CompactRequest { revision: Revision(at) });
            let call = asked.map(|at| call(compact(at)).into());
            invariant.check(
                WorldTime::from_millis(at_ms),
                &made.with(Activity { call, ..Activity::default() }),
            )
        };
        step(100, 4, 0, asked).and_then(|()| step(200, 9, 0, None)).expect("nothing is compacted");
        step(at_ms, 9, 4, None)
    };
    assert!(compacts(None, 600).is_ok());
    assert!(compacts(Some(4), 300).is_ok());
    assert!(compacts(Some(3), 300).is_err());
    assert!(compacts(None, 599).is_err());
}
