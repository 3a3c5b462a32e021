//! Members that are restored from another cluster's backup.

use quorate_member::{Member, RecoveryError, Request, ResponseBody};
use quorate_mvcc::{RangeRequest, Revision};

use super::cluster_harness::{Group, put};

#[test]
fn a_cluster_that_begins_with_a_backup_answers_as_the_other_one_did() {
    let mut old = Group::led(3);
    for value in ["1", "2", "3"] {
        old.write([put("key", value)]);
    }
    let start = old.members[0].begin_backup(None).expect("nobody has to log in");
    let (mut history, mut changes) = (start.history, Vec::new());
    loop {
        let part = old.members[0].read_history(&mut history, 1, &old.disks[0]);
        let part = part.expect("nobody compacts").expect("nothing is damaged");
        changes.extend(part.changes);
        if part.is_last {
            break;
        }
    }
    let compacted = history.compacted();
    let mut new = Group::on_disks(3, |config, disk| {
        let made = Member::found_from(config, disk, start.auth.clone(), |store, _| {
            for change in changes.clone() {
                store.import(change, compacted).expect("a store had it");
            }
            store.finish_import(compacted, &[]).expect("there is no lease");
            Ok::<_, RecoveryError>(())
        });
        made.expect("the disk is empty");
    });
    new.campaign(0);
    new.settle();
    new.write([put("other", "4")]);
    for (index, revision, expected) in [(1, 2, "1"), (2, 4, "3"), (0, 5, "3")] {
        let range = RangeRequest {
            key: "key".into(),
            revision: Some(Revision(revision)),
            serializable: true,
            ..RangeRequest::default()
        };
        let token = new.ask(index, Request::Range(range));
        new.settle();
        let answer = new.answer(token).expect("it is there").body;
        let ResponseBody::Range(range) = answer else { panic!("{answer:?}") };
        assert_eq!(range.kvs[0].value, expected, "member {index} at {revision}");
        assert_eq!(range.revision, Revision(5));
    }
}
