//! A data directory of a released version opens whole.
//!
//! `old-data-directory` has the files of release 0.1.0's `quorate serve --snapshot-count 10`,
//! each compressed. A client put 25 values to four keys, deleted two and compacted at revision 10;
//! then the server was killed. The expected answers are those that it gave.

use std::path::Path;

use flate2::read::GzDecoder;
use quorate_proto::etcdserverpb::{PutRequest, RangeRequest};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::serve::{Serving, kv_client, serve};

#[expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "a test that writes files")]
fn unpack(from: &Path, to: &Path) -> std::io::Result<()> {
    use std::fs::{self, File};
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let path = entry?.path();
        let target = to.join(path.file_stem().expect("it has a name"));
        if path.is_dir() {
            unpack(&path, &target)?;
        } else {
            std::io::copy(&mut GzDecoder::new(File::open(path)?), &mut File::create(target)?)?;
        }
    }
    Ok(())
}

#[tokio::test]
async fn the_data_of_the_first_release_have_their_history_and_take_new_writes() {
    let folder = TempDir::new().expect("a folder");
    let kept = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/old-data-directory");
    unpack(&kept, folder.path()).expect("there is room");
    // The second start finds what both versions have written.
    for revision in [29, 30] {
        let serving = Serving::start(serve(folder.path()).args(["--format", "json"]));
        let ready: Value = serde_json::from_str(&serving.ready).expect("a line of JSON");
        assert_eq!(ready["cluster_id"], "e75700c5e2c7c3ee");
        let mut client = kv_client(ready["client_urls"][0].as_str().expect("a URL"));
        // Each key with its value, the revisions of its creation and last change, and its version.
        for (revision, expected) in [
            (28, "k0=v24 2 27 7, k1=v21 16 24 3, k3=v23 5 26 6"),
            (15, "k0=v12 2 14 4, k2=v10 4 12 3, k3=v11 5 13 3"),
            (10, "k0=v8 2 10 3, k1=v5 3 7 2, k2=v6 4 8 2, k3=v7 5 9 2"),
            (9, "etcdserver: mvcc: required revision has been compacted"),
        ] {
            let (key, range_end) = ("\0".into(), "\0".into());
            let all = RangeRequest { key, range_end, revision, ..RangeRequest::default() };
            let found = match client.range(all).await {
                Ok(answer) => {
                    let kvs = answer.into_inner().kvs.into_iter().map(|kv| {
                        let (key, value) = (kv.key.escape_ascii(), kv.value.escape_ascii());
                        let (created, changed) = (kv.create_revision, kv.mod_revision);
                        format!("{key}={value} {created} {changed} {}", kv.version)
                    });
                    kvs.collect::<Vec<_>>().join(", ")
                }
                Err(refusal) => refusal.message().to_owned(),
            };
            assert_eq!(found, expected, "at revision {revision}");
        }
        let put = PutRequest { key: "k2".into(), ..PutRequest::default() };
        let header = client.put(put).await.expect("it is written").into_inner().header;
        assert_eq!(header.expect("it has one").revision, revision);
        serving.stop(Signal::KILL);
    }
}
