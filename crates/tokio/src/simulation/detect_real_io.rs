//! Detects real I/O and real sleeps that bypass the simulation, as far as Linux shows them in
//! `/proc`.
//!
//! A run has a thread of its own, so the kernel's counts for that thread are the run's. On other
//! systems nothing is detected.
#![expect(clippy::disallowed_methods, reason = "it asks the kernel what a run really did")]

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use quorate_base::stopwatch::Stopwatch;

/// A thread that was neither running nor ready to run for this long has blocked.
const MIN_BLOCKED_TIME: Duration = Duration::from_millis(100);
/// Reading the counts takes this many reads itself.
const OWN_READS: u64 = 1;

pub(super) const REAL_FILES: &str = "the program uses real files, through std::fs or a library. They are \
    not simulated: no power loss takes anything from them, so a missing sync passes. Use tokio::fs";
pub(super) const REAL_SOCKETS: &str = "real sockets were opened during a run, through std::net or a \
    library. They are not simulated, and no fault affects them. Use tokio::net";
pub(super) const REAL_TIME: &str = "the program blocks in real time, as std::thread::sleep does. \
    Simulated time stands still meanwhile. Use tokio::time::sleep";
pub(super) const NO_FILES: &str = "no server has written a file through tokio::fs. State in std::fs, in a \
    static or in a thread_local survives every simulated crash, so crashes have not tested it. If the \
    servers keep nothing, say so with without_disks()";

/// The counts of this thread when its run began.
pub(super) struct RealIoDetector {
    watch: Stopwatch,
    busy: Option<(Duration, u64)>,
    sockets: BTreeSet<PathBuf>,
    io: Option<(u64, u64)>,
}

impl RealIoDetector {
    pub(super) fn begin() -> RealIoDetector {
        // The reads are counted last here, and first at the end.
        RealIoDetector { sockets: sockets(), busy: busy(), watch: Stopwatch::start(), io: io() }
    }

    /// Returns the warnings about the run. Call it while the run's processes are still alive.
    pub(super) fn end(self) -> Vec<&'static str> {
        let (io, took) = (self.io.zip(io()), self.watch.elapsed());
        let uses_files = io.is_some_and(|((reads, written), (reads_now, written_now))| {
            // Printing writes too, and counts if the output goes to a file.
            let is_file =
                |fd| fs::metadata(format!("/proc/self/fd/{fd}")).is_ok_and(|it| it.is_file());
            reads_now > reads + OWN_READS || written_now > written && !is_file(1) && !is_file(2)
        });
        let blocks = self.busy.zip(busy()).is_some_and(|((before, faults), (now, faults_now))| {
            // A thread also waits while its code is paged in.
            faults == faults_now
                && took.saturating_sub(now.saturating_sub(before)) > MIN_BLOCKED_TIME
        });
        let uses_sockets = !sockets().is_subset(&self.sockets);
        let all = [(uses_files, REAL_FILES), (uses_sockets, REAL_SOCKETS), (blocks, REAL_TIME)];
        all.into_iter().filter_map(|(is_so, warning)| is_so.then_some(warning)).collect()
    }
}

/// The thread's calls of `read`, and the bytes that it has written to file systems.
#[expect(clippy::disallowed_types, reason = "a single read keeps the count exact")]
fn io() -> Option<(u64, u64)> {
    let mut buffer = [0; 512];
    let length =
        std::io::Read::read(&mut fs::File::open("/proc/thread-self/io").ok()?, &mut buffer);
    let text = str::from_utf8(&buffer[..length.ok()?]).ok()?;
    let count = |name| text.lines().find_map(|line| line.strip_prefix(name)?.parse().ok());
    count("syscr: ").zip(count("write_bytes: "))
}

/// How long the thread has run or was ready to run, and its major page faults.
fn busy() -> Option<(Duration, u64)> {
    let times = fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    let nanos: u64 =
        times.split(' ').take(2).map(|it| it.parse::<u64>().ok()).sum::<Option<_>>()?;
    let stat = fs::read_to_string("/proc/thread-self/stat").ok()?;
    let faults = stat.rsplit_once(") ")?.1.split(' ').nth(9)?.parse().ok()?;
    // A kernel that keeps no such times shows zeros.
    (!times.starts_with("0 0 0")).then_some((Duration::from_nanos(nanos), faults))
}

/// The open sockets of the whole process.
fn sockets() -> BTreeSet<PathBuf> {
    let open = fs::read_dir("/proc/self/fd").into_iter().flatten().flatten();
    let targets = open.filter_map(|entry| fs::read_link(entry.path()).ok());
    targets.filter(|target| target.to_string_lossy().starts_with("socket:")).collect()
}
