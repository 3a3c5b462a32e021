//! Imports of histories that no store can have had.

use quorate_mvcc::{Change, KeyValue, Revision, Store};

fn import_new_key(store: &mut Store, key: &'static str, revision: i64) -> Result<(), &'static str> {
    let kv = KeyValue {
        key: key.into(),
        create_revision: Revision(revision),
        mod_revision: Revision(revision),
        version: 1,
        ..KeyValue::default()
    };
    store.import(Change { sub: 0, is_deletion: false, kv }, Revision::NEVER_COMPACTED)
}

#[test]
fn changes_up_to_the_initial_revision_are_refused() {
    let mut store = Store::new();
    for revision in [1, 0, -1] {
        let results = ["a", "b"].map(|key| import_new_key(&mut store, key, revision));
        assert!(results.iter().all(Result::is_err), "revision {revision}: {results:?}");
    }
    assert_eq!(import_new_key(&mut store, "a", 2), Ok(()));
    assert!(import_new_key(&mut store, "b", 2).is_err(), "the position is taken");
    assert_eq!(store.key_count(), 1);
}
