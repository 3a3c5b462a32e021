//! An index loads a key's changes exactly if some history and a compaction could have left them.

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Change, KeyValue, Revision, Store};

const STEPS: u32 = 200;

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
    let revision = last.map_or(2, |last| last.kv.mod_revision.0) + drill.within(0..=3) as i64;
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

fn can_follow(last: Option<&Change>, change: &Change, compacted: Revision) -> bool {
    let KeyValue { create_revision, mod_revision, version, .. } = change.kv;
    if last.is_some_and(|last| last.kv.mod_revision == mod_revision) {
        return false;
    }
    let creates = version == 1 && create_revision == mod_revision;
    if mod_revision <= compacted {
        // Earlier changes may be gone. Each write took a revision, and the first one is 2.
        let revisions = mod_revision.0 - create_revision.0 + 1;
        let continues = create_revision.0 >= 2 && (2..=revisions).contains(&version);
        return change.is_deletion || creates || continues;
    }
    match last.filter(|last| !last.is_deletion) {
        Some(_) if change.is_deletion => true,
        Some(last) => create_revision == last.kv.create_revision && version == last.kv.version + 1,
        None => creates && !change.is_deletion,
    }
}
