//! Looks at a run a few times a second, for the progress line: at its time, and at whether its
//! programs are optimised.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use memchr::memmem;
use object::read::elf::ElfFile64;
use object::{Endianness, Object as _, ObjectSection as _};

use super::context::Context;
use crate::live_status::{LiveRun, LiveStatus};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// The function behind Rust's `?`, in both ways to mangle it. Any optimisation inlines it, and
/// without one each type of result has a copy.
const TRY_BRANCH: [&str; 2] = ["Try$GT$6branch", "3Try6branch"];
const MIN_UNOPTIMISED_COPIES: usize = 4;

/// It is shared by all runs of the process, since each may be shorter than the interval.
static LAST_SAMPLE: LazyLock<Mutex<Instant>> = LazyLock::new(|| Mutex::new(Instant::now()));
static IS_UNOPTIMISED: Mutex<BTreeMap<PathBuf, bool>> = Mutex::new(BTreeMap::new());
static RECEIVER: OnceLock<Box<Receiver>> = OnceLock::new();

type Receiver = dyn Fn(&LiveStatus) + Send + Sync;

/// The process of a job has no progress line, and hands its samples on.
pub(super) fn send_to(receiver: Box<Receiver>) {
    let _ = RECEIVER.set(receiver);
}

pub(super) fn sample_if_due(cx: &Context<'_>, run: &LiveRun) {
    let mut last = LAST_SAMPLE.lock().unwrap_or_else(PoisonError::into_inner);
    if last.elapsed() < SAMPLE_INTERVAL {
        return;
    }
    *last = Instant::now();
    drop(last);
    let status = LiveStatus { time: cx.now(), unoptimised_program: unoptimised_program(cx) };
    match RECEIVER.get() {
        Some(receiver) => receiver(&status),
        None => run.set(status),
    }
}

/// It looks only at the host's programs that were started by a path, as those of a project are.
fn unoptimised_program(cx: &Context<'_>) -> Option<String> {
    let shown_directory = cx.plan.shown_directory();
    let on_host = cx.jobs.iter().filter(|(_, job)| cx.plan.image_of(job.node).is_none());
    let mut programs = on_host.flat_map(|(id, _)| cx.kernel.processes.programs_of(id));
    let found = programs.find(|program| {
        let word = program.arguments.split(|byte| *byte == 0).next().unwrap_or_default();
        let path = Path::new(OsStr::from_bytes(word));
        let path = path.strip_prefix(&shown_directory).unwrap_or(path);
        word.contains(&b'/') && is_unoptimised(cx.plan.directory().join(path))
    });
    found.map(|program| program.name.clone())
}

fn is_unoptimised(program: PathBuf) -> bool {
    let mut known = IS_UNOPTIMISED.lock().unwrap_or_else(PoisonError::into_inner);
    *known
        .entry(program)
        .or_insert_with_key(|path| copies_of_try_branch(path) >= Some(MIN_UNOPTIMISED_COPIES))
}

/// Debug information names inlined functions too, so only the table of symbols counts.
fn copies_of_try_branch(program: &Path) -> Option<usize> {
    // A program can give itself any name, also that of a device without an end.
    let bytes = program.is_file().then(|| std::fs::read(program))?.ok()?;
    let elf = ElfFile64::<Endianness>::parse(&*bytes).ok()?;
    let names = elf.section_by_name(".strtab")?.data().ok()?;
    Some(TRY_BRANCH.iter().map(|name| memmem::find_iter(names, name).count()).sum())
}
