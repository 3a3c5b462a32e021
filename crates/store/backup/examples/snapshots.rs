//! Writes snapshots of many shapes into a directory, for etcd's own code to check and compact
//! (`tests/etcd/snapshots`). Prints the revision of each, and how many keys it has there.
#![expect(
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "a program that writes files, and says what it wrote"
)]

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use quorate_auth::AuthStore;
use quorate_backup::{Metadata, Writer};
use quorate_mvcc::{Change, KeyValue, Revision};

/// The maximum number of children of a branch in the bucket `key`.
const FANOUT: i64 = 123;

fn main() -> io::Result<()> {
    let dir = PathBuf::from(std::env::args_os().nth(1).expect("usage: snapshots DIRECTORY"));
    // Four values of 950 bytes fill a leaf, and each of the larger ones fills its own. The last
    // leaves are those around a full branch, and around a full branch of branches.
    for (value_bytes, per_leaf) in [(950, 4), (4_000, 1), (20_000, 1)] {
        let low = [0, 1, 2, FANOUT - 1, FANOUT, FANOUT + 1, 2 * FANOUT];
        let high = (value_bytes == 4_000).then_some(FANOUT * FANOUT);
        for leaves in low.into_iter().chain(high) {
            write(&dir, leaves * per_leaf, value_bytes, 0)?;
            if per_leaf == 1 && leaves > 0 {
                write(&dir, leaves * per_leaf - 1, value_bytes, 1_000)?;
            }
        }
    }
    // These share leaves of many pages, which bbolt splits when it changes them.
    for value_bytes in [1_400, 2_100, 4_096, 8_192, 70_000] {
        for keys in [1, 30, 500] {
            write(&dir, keys, value_bytes, 0)?;
        }
    }
    Ok(())
}

/// Writes a store in which `keys` keys are put once, and then another one twice: a compaction
/// removes a record at the tree's right edge, and so rebalances it there.
fn write(dir: &Path, keys: i64, value_bytes: usize, bump: i64) -> io::Result<()> {
    let name = format!("{keys}-keys-of-{value_bytes}-bytes-bumped-by-{bump}.db");
    let revision = Revision(keys + 3 + bump);
    let compacted = if bump > 0 { revision } else { Revision::NEVER_COMPACTED };
    let (leases, auth) = (Vec::new(), AuthStore::new());
    let metadata = Metadata { compacted, leases, auth, applied: (1, 1), voters: vec![1] };
    let mut writer = Writer::begin(File::create(dir.join(&name))?, metadata)?;
    for number in 0..keys + 2 {
        let key = number.min(keys);
        let kv = KeyValue {
            key: format!("key/{key:06}").into(),
            value: vec![b'v'; value_bytes].into(),
            create_revision: Revision(key + 2),
            mod_revision: Revision(number + 2),
            version: number - key + 1,
            lease: None,
        };
        writer.add(&Change { sub: 0, is_deletion: false, kv })?;
    }
    writer.finish()?;
    println!("{name}: version=3.6.0 revision={} keys={}", revision.0, keys + 1);
    Ok(())
}
