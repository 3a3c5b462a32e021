//! Loading an index from files that still hold compacted records, and rolling back transactions.

use super::*;

/// Puts and deletes of a few keys, each with whether its record stays on the disk once it is dead.
fn lives() -> impl Strategy<Value = Vec<(u8, bool, bool)>> {
    vec((0..6_u8, prop::bool::weighted(0.7), any::<bool>()), 1..80)
}

fn record(key: &[u8], change: &Change) -> Record {
    let mut kv = KeyValue { key: Bytes::copy_from_slice(key), ..KeyValue::default() };
    kv.mod_revision = change.revision;
    if let Some(metadata) = change.written {
        kv.create_revision = metadata.create_revision;
        (kv.version, kv.lease) = (metadata.version, metadata.lease);
    }
    let revision = ChangeRevision { main: change.revision, sub: 0 };
    Record { revision, is_tombstone: change.written.is_none(), kv }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..quorate_testing::proptest_config() })]

    /// Whichever dead records remain, loading gives a swept index and reports each of them once.
    #[test]
    fn loading_dead_records_gives_the_index_that_a_sweep_leaves(
        lives in lives(),
        compacted in 0..80_i64,
    ) {
        let mut pair = Pair::new();
        let mut is_left = BTreeMap::new();
        for (key, puts, left) in lives {
            match puts {
                true => pair.put(&[key]),
                false => pair.delete(KeyRange::Key(&[key])),
            }
            is_left.insert(pair.revision, left);
        }
        let compacted = Revision(compacted.min(pair.revision.0));
        let before = pair.twin.keys.clone();
        let dropped = pair.twin.compact(compacted);
        let (mut records, mut dead) = (BTreeMap::new(), Vec::new());
        for (key, changes) in &before {
            let mut older_are_left = false;
            for change in changes {
                let is_dead = dropped.contains(&change.location);
                // A tombstone leaves the files only after the writes that it hides.
                let hides = change.written.is_none() && older_are_left;
                if is_dead && !is_left[&change.revision] && !hides {
                    continue;
                }
                older_are_left = true;
                records.insert(change.revision, (record(key, change), change.location));
                if is_dead {
                    dead.push(change.location);
                }
            }
        }

        let (mut index, mut reported) = (Index::default(), Vec::new());
        for (record, location) in records.values() {
            let value_len = value_len_at(record.revision.main);
            let loaded =
                index.load(record, value_len, *location, compacted, |dead| reported.push(dead));
            assert_eq!(loaded, Ok(()));
        }
        reported.sort();
        dead.sort();
        assert_eq!(reported, dead);
        pair.index = index;
        pair.check_held();
        for revision in compacted.0.max(1)..=pair.revision.0 {
            pair.check_read(KeyRange::From(b""), Revision(revision), usize::MAX);
        }
        // It continues like the index before.
        (0..6).for_each(|key| pair.put(&[key]));
        pair.check_held();
    }

    /// Rolled-back changes leave no trace, even if they split chunks.
    #[test]
    fn a_transaction_that_is_rolled_back_leaves_no_trace(
        before in vec(key(), 0..400),
        deleted in vec(key(), 0..40),
        writes in vec((key(), prop::bool::weighted(0.7)), 0..400),
    ) {
        let mut pair = Pair::new();
        before.iter().for_each(|key| pair.put(key));
        deleted.iter().for_each(|key| pair.delete(KeyRange::Key(key)));
        let revision = pair.revision.next();
        let mut undo = Vec::new();
        let writes: BTreeMap<_, _> = writes.into_iter().collect();
        for (number, (key, puts)) in writes.iter().enumerate() {
            let location = Location::nth(1_000_000 + number as u64);
            if *puts {
                let (_, state) = pair.index.put(key, revision, location, None, 1);
                undo.push((key, state));
            } else {
                pair.index.delete(KeyRange::Key(key), revision, |_, state, _| {
                    undo.push((key, Some(state)));
                    location
                });
            }
        }
        for (key, state) in undo.into_iter().rev() {
            pair.index.roll_back(key, revision, state);
        }
        pair.check_held();
        pair.check_read(KeyRange::From(b""), pair.revision, usize::MAX);
        before.iter().chain(writes.keys()).for_each(|key| pair.put(key));
        pair.check_held();
        pair.check_read(KeyRange::From(b""), pair.revision, usize::MAX);
    }
}
