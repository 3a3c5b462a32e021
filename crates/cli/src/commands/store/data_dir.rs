//! A member's files, for commands that look at them from outside.
//!
//! It finds the files that a user names, takes the lock on the data directory, which a running
//! member holds, and prints verdicts. It never writes to the files.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_cli_core::output::Output;
use quorate_disk::{OpenError, Overlay, ReadOnlyDisk};
use quorate_member::RecoveryPreview;
use quorate_member::layout::{Layout, MEMBER_DIR, SNAPSHOT_DIR, STORE_DIR, WAL_DIR};
use quorate_vfs::{Disk, DiskPath};

#[derive(Debug, Args)]
pub(crate) struct DirArgs {
    /// A data directory, its subdirectory member, or a directory in that
    #[arg(value_name = "DIR")]
    pub(crate) dir: PathBuf,
}

/// A stopped member's files, locked for reading.
pub(crate) struct DataDir {
    /// The path as the user gave it.
    given: PathBuf,
    /// The directory that `disk` shows.
    root: PathBuf,
    disk: ReadOnlyDisk,
    /// The log's directory on the disk.
    pub(crate) wal: DiskPath,
    /// `None` for a log that was copied without snapshots and store.
    pub(crate) layout: Option<Layout>,
}

impl DataDir {
    /// Finds the log that a user names.
    pub(crate) fn of_log(given: &Path) -> Result<DataDir, Error> {
        let there = canonical(given)?;
        if let Some(member) = member_directory(&there, has_log) {
            return DataDir::open(given, &member);
        }
        if !is_log(&there) {
            let what = format!("{}: no write-ahead log here", given.display());
            let remedy = "name a data directory, the directory member in it, or the log's own, \
                          which holds files like 0000000000000000-0000000000000000.wal";
            return Err(Error::with_remedy(what, remedy));
        }
        let (given, disk) = (given.to_owned(), lock(&there)?);
        Ok(DataDir { given, root: there, disk, wal: DiskPath::root(), layout: None })
    }

    /// Finds the store that a user names, even if the store is gone and only its snapshots are
    /// there.
    pub(crate) fn of_store(given: &Path) -> Result<DataDir, Error> {
        let has_store = |member: &Path| {
            member.join(STORE_DIR).is_dir()
                || holds(&member.join(SNAPSHOT_DIR), ".snap")
                || has_log(member)
        };
        let Some(member) = member_directory(&canonical(given)?, has_store) else {
            let what = format!("{}: no store here", given.display());
            let remedy = "name a data directory, which holds member/store and member/snap, the \
                          directory member, or the store's own in it";
            return Err(Error::with_remedy(what, remedy));
        };
        DataDir::open(given, &member)
    }

    /// Locks the data directory, the same one that a running member locks.
    fn open(given: &Path, member: &Path) -> Result<DataDir, Error> {
        let data = member.parent().filter(|_| is_named(member, MEMBER_DIR));
        let (root, layout) = match data {
            Some(data) => (data, Layout::default()),
            None => (member, Layout::at(DiskPath::root())),
        };
        let (given, disk, wal) = (given.to_owned(), lock(root)?, layout.wal.clone());
        Ok(DataDir { given, root: root.to_owned(), disk, wal, layout: Some(layout) })
    }

    pub(crate) fn disk(&self) -> &dyn Disk {
        self.disk.as_ref()
    }

    pub(crate) fn name(&self) -> String {
        self.given.display().to_string()
    }

    /// What the member's recovery would decide about these files.
    pub(crate) fn preview(&self) -> Result<RecoveryPreview, Error> {
        let preview = match &self.layout {
            Some(layout) => {
                RecoveryPreview::of(self.disk(), &mut Overlay::over(lock(&self.root)?), layout)
            }
            None => RecoveryPreview::of_log(self.disk(), &self.wal),
        };
        preview.map_err(|error| Error::new(error.to_string()))
    }
}

/// A verdict as text for people.
pub(crate) struct TextVerdict<'a> {
    pub(crate) verdict: &'a str,
    pub(crate) is_whole: bool,
    /// The files that were judged.
    pub(crate) dir: &'a str,
    pub(crate) segments: u64,
    /// Their contents, and the damage.
    pub(crate) lines: Vec<String>,
    pub(crate) remedy: Option<&'a str>,
}

impl TextVerdict<'_> {
    pub(crate) fn show(&self, output: &Output) {
        let paint = output.paint();
        let verdict = match self.is_whole {
            true => paint.green(self.verdict),
            false => paint.bold_red(self.verdict),
        };
        let segments = plural(self.segments, "segment");
        output.data(format_args!(
            "{verdict}  {}  {}",
            self.dir,
            paint.dim(format_args!("({segments})"))
        ));
        for line in &self.lines {
            output.data(format_args!("  {line}"));
        }
        if let Some(remedy) = self.remedy {
            output.data(format_args!("{}  {remedy}", paint.bold("help:")));
        }
    }
}

fn canonical(given: &Path) -> Result<PathBuf, Error> {
    given.canonicalize().map_err(|error| Error::unreadable(given, &error))
}

/// The directory with a member's log, snapshots and store that a path stands for: the path itself,
/// a directory in it, or one above it.
fn member_directory(there: &Path, is_it: impl Fn(&Path) -> bool) -> Option<PathBuf> {
    let is_part = [WAL_DIR, SNAPSHOT_DIR, STORE_DIR].iter().any(|name| is_named(there, name));
    let above = there.parent().filter(|_| is_part).map(Path::to_owned);
    [Some(there.join(MEMBER_DIR)), Some(there.to_owned()), above]
        .into_iter()
        .flatten()
        .find(|dir| is_it(dir))
}

fn is_named(path: &Path, name: &str) -> bool {
    path.file_name().is_some_and(|own| own == name)
}

fn has_log(member: &Path) -> bool {
    is_log(&member.join(WAL_DIR))
}

/// A log that has lost all its segments is still one.
fn is_log(dir: &Path) -> bool {
    holds(dir, ".wal") || dir.join(quorate_wal::WITNESS_FILE).exists()
}

/// Whether a directory has a file with such a name: two numbers of sixteen digits, and the ending.
#[expect(clippy::disallowed_methods, reason = "the command line finds files")]
fn holds(dir: &Path, ending: &str) -> bool {
    let is_one = |name: &str| name.len() == 33 + ending.len() && name.ends_with(ending);
    std::fs::read_dir(dir).is_ok_and(|mut files| {
        files.any(|file| file.is_ok_and(|file| file.file_name().to_str().is_some_and(is_one)))
    })
}

fn lock(root: &Path) -> Result<ReadOnlyDisk, Error> {
    ReadOnlyDisk::open(root).map_err(|error| match error {
        OpenError::Locked { root } => Error::with_remedy(
            format!("{}: in use by a member", root.display()),
            "stop the member, or look at a copy",
        ),
        error => Error::new(error.to_string()),
    })
}
