//! A member's files, for commands that look at them from outside.
//!
//! It finds the files that a user names, takes the lock on the data directory, which a running
//! member holds, and prints verdicts. It never writes to the files.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_disk::{OpenError, ReadOnlyDisk};
use quorate_vfs::{Disk, DiskPath};

use crate::error::Error;
use crate::group::Group;
use crate::output::Output;
use crate::units::plural;

#[derive(Debug, Args)]
pub(crate) struct DirArgs {
    /// A data directory, its subdirectory member, or a directory in that
    #[arg(value_name = "DIR")]
    pub(crate) dir: PathBuf,
}

/// A stopped member's files, locked for reading.
pub(crate) struct Place {
    /// The path as the user gave it.
    given: PathBuf,
    disk: ReadOnlyDisk,
    /// The log's directory on the disk.
    pub(crate) wal: DiskPath,
    /// The directories of the snapshots and the store; `None` for a log that stands alone.
    pub(crate) beside: Option<Beside>,
}

/// The files that a member has beside its log.
pub(crate) struct Beside {
    pub(crate) snapshots: DiskPath,
    pub(crate) store: DiskPath,
}

impl Place {
    /// Finds the log that a user names.
    pub(crate) fn of_log(given: &Path) -> Result<Place, Error> {
        let there = canonical(given)?;
        if let Some(member) = member_directory(&there, has_log) {
            return Place::open(given, &member);
        }
        if !holds(&there, ".wal") {
            let what = format!("{}: no write-ahead log here", given.display());
            let remedy = "name a data directory, the directory member in it, or the log's own, \
                          which holds files like 0000000000000000-0000000000000000.wal";
            return Err(Error::with_remedy(what, remedy));
        }
        let (given, disk) = (given.to_owned(), lock(&there)?);
        Ok(Place { given, disk, wal: DiskPath::root(), beside: None })
    }

    /// Finds the store that a user names, even if the store is gone and only its snapshots are
    /// there.
    pub(crate) fn of_store(given: &Path) -> Result<Place, Error> {
        let has_store = |member: &Path| {
            member.join("store").is_dir() || holds(&member.join("snap"), ".snap") || has_log(member)
        };
        let Some(member) = member_directory(&canonical(given)?, has_store) else {
            let what = format!("{}: no store here", given.display());
            let remedy = "name a data directory, which holds member/store and member/snap, the \
                          directory member, or the store's own in it";
            return Err(Error::with_remedy(what, remedy));
        };
        Place::open(given, &member)
    }

    /// Locks the data directory, the same one that a running member locks.
    fn open(given: &Path, member: &Path) -> Result<Place, Error> {
        let data = member.parent().filter(|_| is_named(member, "member"));
        let (root, member) = match data {
            Some(data) => (data, DiskPath::root().join("member")),
            None => (member, DiskPath::root()),
        };
        let beside = Beside { snapshots: member.join("snap"), store: member.join("store") };
        let (given, disk) = (given.to_owned(), lock(root)?);
        Ok(Place { given, disk, wal: member.join("wal"), beside: Some(beside) })
    }

    pub(crate) fn disk(&self) -> &dyn Disk {
        self.disk.as_ref()
    }

    pub(crate) fn name(&self) -> String {
        self.given.display().to_string()
    }

    /// Whether the member belongs to a cluster with others.
    pub(crate) fn group(&self) -> Group {
        let snapshots = self.beside.as_ref().map(|beside| &beside.snapshots);
        Group::of(self.disk(), &self.wal, snapshots)
    }
}

/// A verdict as text for people.
pub(crate) struct InWords<'a> {
    pub(crate) verdict: &'a str,
    pub(crate) is_whole: bool,
    /// The files that were judged.
    pub(crate) dir: &'a str,
    pub(crate) segments: u64,
    /// Their contents, and the damage.
    pub(crate) lines: Vec<String>,
    pub(crate) remedy: Option<&'a str>,
}

impl InWords<'_> {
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
    given.canonicalize().map_err(|error| Error::new(format!("{}: {error}", given.display())))
}

/// The directory with a member's log, snapshots and store that a path stands for: the path itself,
/// a directory in it, or one above it.
fn member_directory(there: &Path, is_it: impl Fn(&Path) -> bool) -> Option<PathBuf> {
    let is_part = ["wal", "snap", "store"].iter().any(|name| is_named(there, name));
    let above = there.parent().filter(|_| is_part).map(Path::to_owned);
    [Some(there.join("member")), Some(there.to_owned()), above]
        .into_iter()
        .flatten()
        .find(|dir| is_it(dir))
}

fn is_named(path: &Path, name: &str) -> bool {
    path.file_name().is_some_and(|own| own == name)
}

fn has_log(member: &Path) -> bool {
    holds(&member.join("wal"), ".wal")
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
