//! Results are saved through `quorate_base::files`, which keeps secrets out of them. This lists all
//! other code that writes a file, so that nobody adds to it by accident.

use std::fs;
use std::process::Command;

const WAYS_TO_WRITE: [&str; 7] = [
    "fs::write(",
    "File::create",
    "File::options(",
    "OpenOptions::new(",
    "NamedTempFile::new",
    "fs::copy(",
    "write_masked(",
];

/// The beginnings of paths below `crates/`, each with the reason why it needs no masking.
const OTHER_WRITERS: &[(&str, &str)] = &[
    ("base/src/files.rs", "it is the writer"),
    ("engine/src/campaign/repro/mod.rs", "it masks each string of a plan"),
    ("cli/core/src/commands/render_history.rs", "it masks, and creates no folder"),
    ("cli/core/src/commands/convert_history.rs", "it streams an exact copy of a user's file"),
    ("cli/core/src/commands/generate_history.rs", "it makes its data up"),
    ("cli/core/src/commands/verify_certificate.rs", "a certificate has only numbers of operations"),
    ("cli/sim/", "our models and our store have no data of a user's"),
    ("cli/src/commands/store/record/", "its clients make their keys and values up"),
    ("store/backup/", "these are the store's data"),
    ("store/disk/", "these are the store's data"),
    ("store/server/", "these are the store's data"),
    ("base/testing/", "it serves our own tests"),
    ("tokio/", "these are the tested program's own files"),
    ("harness/src/", "it writes a test's inputs, and copies what quorate has masked"),
    ("linux/image/", "it keeps the cache of images"),
    ("linux/kernel/", "it copies programs, and the disks and memory that --until asks for"),
    ("linux/run/src/archive/", "an archive has exact copies, and decides which"),
    ("linux/run/src/simulation/job_process/child.rs", "it names its process"),
    ("linux/test/src/runners/", "its files are temporary, or scripts made by `CallerValues`"),
];

#[test]
fn only_the_listed_code_writes_files_by_itself() {
    let root = quorate_testing::repository().join("crates");
    let mut git = Command::new("git");
    git.current_dir(&root).args(["ls-files", "-z", "*/src/*.rs", ":!*tests.rs", ":!*tests/*"]);
    let names = String::from_utf8(git.output().expect("git starts").stdout).expect("it is text");
    let writes = |name: &&str| {
        let text = fs::read_to_string(root.join(name)).unwrap_or_default();
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let mut lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
        lines.any(|line| WAYS_TO_WRITE.iter().any(|way| line.contains(way)))
    };
    let mut writers = Vec::from_iter(names.split_terminator('\0').filter(writes));
    assert!(writers.contains(&"base/src/files.rs"), "the test has not found the writer");
    writers.retain(|name| !OTHER_WRITERS.iter().any(|(start, _)| name.starts_with(start)));
    assert!(writers.is_empty(), "save with quorate_base::files::write in {writers:?}");
}
