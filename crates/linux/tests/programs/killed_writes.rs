//! A process that is killed in a write leaves whole pages of it.

use std::collections::BTreeSet;
use std::process::Command;

use libtest_mimic::Trial;

use crate::{cluster, run, tests};

const PAGE_BYTES: u64 = 4096;

pub(crate) fn tests() -> Vec<Trial> {
    tests![linux_ends_a_killed_write_at_a_page, a_crash_at_a_write_leaves_all_or_its_first_pages]
}

fn linux_ends_a_killed_write_at_a_page() {
    const BYTES: u64 = 128_000_001;
    let length_after_kill = |_| {
        let file = tempfile::NamedTempFile::new().unwrap();
        let length = || file.as_file().metadata().unwrap().len();
        let arguments = ["if=/dev/zero", "count=1", "status=none", &format!("bs={BYTES}")];
        let mut writer =
            Command::new("dd").args(arguments).stdout(file.reopen().unwrap()).spawn().unwrap();
        while length() == 0 && writer.try_wait().unwrap().is_none() {}
        writer.kill().unwrap();
        writer.wait().unwrap();
        length()
    };
    let part = (0..20).map(length_after_kill).find(|length| *length != BYTES).unwrap();
    assert!(part > 0 && part.is_multiple_of(PAGE_BYTES), "{part}");
}

fn a_crash_at_a_write_leaves_all_or_its_first_pages() {
    let cluster = cluster(
        "length = '1s'\n[nodes]\nready = 'up'\n\
         command = \"cd {data}; [ {start} = 0 ] || { echo found $(wc -c <file); exit 1; }; \
         echo up; sleep 0.5; dd if=/dev/zero bs=10000 count=1 >>file; exec sleep 1000\"\n\
         [[triggered]]\nfault = 'crash'\non = 'write'\ntimes = 1\nlasts = '100ms'",
    );
    let found = |seed| {
        let message = run(&cluster, seed).unwrap().failure.unwrap().message;
        message.lines().next().unwrap().rsplit_once("found ").unwrap().1.parse().unwrap()
    };
    assert_eq!(
        BTreeSet::from_iter((0..30).map(found)),
        [PAGE_BYTES, 2 * PAGE_BYTES, 10_000].into()
    );
}
