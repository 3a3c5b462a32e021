//! A member whose files exceed its quota frees as much as a defragmentation would. One whose files
//! fit with room to spare merges no more than a twin without a quota.

use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};

use crate::harness::{Cluster, SECOND, compact, put};

const STEPS: u32 = 50;
/// The files hold each key twice, so with long keys they exceed a quota that the history fits.
const KEY_BYTES: usize = 200;

/// The size of the store's files at three times.
#[derive(Debug, PartialEq, Eq)]
struct FileBytes {
    written: u64,
    compacted: u64,
    defragmented: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let key_count = drill.within(30..=120);
    let mut keys = Vec::new();
    while drill.next_step(STEPS) {
        keys.push(drill.within(1..=key_count) as u8);
    }
    drill.note(|| format!("a client makes {} puts, and compacts", keys.len()));
    let twin = file_bytes(&keys, None);
    if drill.one_in(3) {
        let quota = drill.magnitude(4 * twin.written.max(twin.compacted)..=u64::MAX);
        return same("files-within-quota", file_bytes(&keys, Some(quota)), twin);
    }
    let quota = twin.compacted.saturating_sub(1);
    let found = file_bytes(&keys, Some(quota));
    require(found.compacted <= quota.max(found.defragmented), "files-above-quota", || {
        format!("the files stay above the quota of {quota} bytes\n{found:?}")
    })
}

fn file_bytes(keys: &[u8], quota: Option<u64>) -> FileBytes {
    let mut cluster = Cluster::with_leader(1, &|config| {
        config.quota_bytes = quota;
        config.store.segment_bytes = 2 << 10;
        config.store.flush_bytes = 1;
    });
    let when_idle = |cluster: &mut Cluster| {
        cluster.advance(SECOND);
        cluster.member(0).store().file_bytes()
    };
    for key in keys {
        cluster.request(0, put(vec![*key; KEY_BYTES], ""));
    }
    let written = when_idle(&mut cluster);
    let revision = cluster.member(0).store().revision();
    cluster.request(0, compact(revision));
    let compacted = when_idle(&mut cluster);
    cluster.with_member(0, |member, _| member.defragment());
    FileBytes { written, compacted, defragmented: when_idle(&mut cluster) }
}
