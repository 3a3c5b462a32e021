//! An index loads a key's changes exactly if some history and a compaction could have left them.
//!
//! If it refuses such a change, a sound backup cannot be restored. If it takes any other, clients
//! read versions that no write has made.

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Change, KeyValue, Revision, Store};

const STEPS: u32 = 200;
/// An empty store is at revision 1.
const FIRST_WRITE: i64 = 2;

pub(super) fn run(drill: &mut Drill) -> Checked {
    while drill.next_step(STEPS) {
        let compacted = Revision(drill.within(1..=6) as i64);
        drill.note(|| format!("an empty store imports a history compacted at {compacted}"));
        let mut store = Store::new();
        let mut last = None;
        for sub in 0..4 {
            let change = draw_change(drill, last.as_ref(), sub);
            let KeyValue { mod_revision, create_revision, version, .. } = change.kv;
            let kind = if change.is_deletion { "delete" } else { "put" };
            drill.note(|| {
                format!("{kind} at {mod_revision}: version {version} since {create_revision}")
            });
            let is_possible = can_follow(last.as_ref(), &change, compacted);
            let loaded = store.import(change.clone(), compacted);
            same("change-is-accepted", loaded.is_ok(), is_possible)?;
            // The index rightly forgets a tombstone below the compaction.
            if !is_possible || (change.is_deletion && change.kv.mod_revision < compacted) {
                break;
            }
            last = Some(change);
        }
    }
    Ok(())
}

/// The next change of a key, with each of its numbers wrong now and then.
fn draw_change(drill: &mut Drill, last: Option<&Change>, sub: u32) -> Change {
    let revision =
        last.map_or(FIRST_WRITE, |last| last.kv.mod_revision.0) + drill.within(0..=3) as i64;
    let living = last.filter(|last| !last.is_deletion).map(|last| &last.kv);
    let mut or_any = |right| if drill.one_in(3) { drill.within(0..=5) as i64 } else { right };
    let kv = KeyValue {
        key: "key".into(),
        mod_revision: Revision(revision),
        create_revision: Revision(or_any(living.map_or(revision, |kv| kv.create_revision.0))),
        version: or_any(living.map_or(1, |kv| kv.version + 1)),
        ..KeyValue::default()
    };
    Change { sub, is_deletion: drill.one_in(4), kv }
}

/// Whether clients could have made this change. It plays their writes, and so shares no formula
/// with the index.
fn can_follow(last: Option<&Change>, change: &Change, compacted: Revision) -> bool {
    let revision = change.kv.mod_revision;
    // A transaction changes each key at most once.
    if last.is_some_and(|last| last.kv.mod_revision == revision) {
        return false;
    }
    let leads_to_change = |before| after_put(before, revision) == state_after(change);
    if revision <= compacted {
        // The compaction may have taken any earlier changes away.
        return change.is_deletion || states_before(revision).into_iter().any(leads_to_change);
    }
    let before = last.and_then(state_after);
    if change.is_deletion { before.is_some() } else { leads_to_change(before) }
}

/// The revision that has created a key, and its version, while it exists.
type KeyState = Option<(Revision, i64)>;

/// Each earlier revision may have put the key. A delete only leads back to the first state.
/// The list doubles with each revision, and the drill compacts at most six.
fn states_before(revision: Revision) -> Vec<KeyState> {
    let mut states = vec![None];
    for earlier in (FIRST_WRITE..revision.0).map(Revision) {
        states.extend(states.clone().into_iter().map(|state| after_put(state, earlier)));
    }
    states
}

fn after_put(before: KeyState, revision: Revision) -> KeyState {
    Some(before.map_or((revision, 1), |(created, version)| (created, version + 1)))
}

fn state_after(change: &Change) -> KeyState {
    (!change.is_deletion).then_some((change.kv.create_revision, change.kv.version))
}
