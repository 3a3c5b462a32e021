//! The host's files as a run sees them: those of this machine, or their copies from an archive.
//!
//! A *real* path is one by which the supervisor finds a file. An *original* one is the file's on
//! the machine that has packed the archive. Without an archive the two are the same.

mod attributes;
mod copied_host;
pub(crate) mod image_programs;
mod stand_in;
mod view;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rustix::fs::Access;
use rustix::io::Errno;

pub use self::attributes::Attributes;
pub use self::copied_host::CopiedHost;
pub use self::stand_in::head_of;
pub(crate) use self::stand_in::{
    FIRST_LINE_BYTES, Loader, MAX_NESTED_SCRIPTS, StandIn, interpreter_line,
};
pub use self::view::{Caller, HostView, Mount};

/// Linux follows this many links in one path.
pub const MAX_LINKS: u32 = 40;

#[derive(Clone, Debug, Default)]
pub enum HostFiles {
    #[default]
    Own,
    /// Those of this machine, with the use of each path so far.
    Recorded(Arc<Mutex<BTreeMap<PathBuf, Use>>>),
    Copied(Arc<CopiedHost>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    LookedUp,
    Listed,
    Read,
    /// quorate has put a library with these contents in the place of the host's file.
    OwnLibrary(&'static [u8]),
}

/// A run is the same wherever its files lie.
impl PartialEq for HostFiles {
    fn eq(&self, _: &HostFiles) -> bool {
        true
    }
}

impl Eq for HostFiles {}

impl HostFiles {
    pub fn copied(&self) -> Option<&CopiedHost> {
        if let HostFiles::Copied(host) = self { Some(host) } else { None }
    }

    /// Whether both read the same files, and note them in the same record.
    pub fn is_same(&self, other: &HostFiles) -> bool {
        match (self, other) {
            (HostFiles::Own, HostFiles::Own) => true,
            (HostFiles::Recorded(one), HostFiles::Recorded(other)) => Arc::ptr_eq(one, other),
            (HostFiles::Copied(one), HostFiles::Copied(other)) => Arc::ptr_eq(one, other),
            _ => false,
        }
    }

    /// The real path for an original one.
    pub fn locate(&self, original: PathBuf) -> PathBuf {
        self.note(&original, Use::LookedUp);
        self.copied().map(|host| host.locate(&original)).unwrap_or(original)
    }

    pub(crate) fn original<'a>(&self, real: &'a Path) -> &'a Path {
        self.copied().and_then(|host| host.original(real)).unwrap_or(real)
    }

    pub(crate) fn note(&self, real: &Path, how: Use) {
        if let HostFiles::Recorded(uses) = self {
            let mut uses = uses.lock().unwrap_or_else(PoisonError::into_inner);
            uses.entry(real.to_owned()).and_modify(|it| *it = how.max(*it)).or_insert(how);
        }
    }

    pub fn take_uses(&self) -> BTreeMap<PathBuf, Use> {
        let HostFiles::Recorded(uses) = self else { return BTreeMap::new() };
        std::mem::take(&mut uses.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Notes that a program opens a file. An archive lacks those that its packer could not read.
    pub(crate) fn open(&self, real: &Path) -> io::Result<()> {
        self.note(real, Use::Read);
        match self.copied().and_then(|host| host.entry(real, true)) {
            Some((_, false)) => Err(Errno::ACCESS.into()),
            None if self.copied().is_some_and(|host| host.unread.contains(real)) => {
                Err(Errno::ACCESS.into())
            }
            _ => Ok(()),
        }
    }

    /// `follows` is for a link at the end of the path.
    pub(crate) fn attributes(&self, real: &Path, follows: bool) -> io::Result<Attributes> {
        let own = if follows { real.metadata() } else { real.symlink_metadata() }?;
        let own = Attributes::of(&own);
        Ok(self.copied().map_or(own, |host| host.attributes(real, follows, own)))
    }

    pub(crate) fn read_link(&self, real: &Path) -> io::Result<PathBuf> {
        let own = real.read_link()?;
        let packed = self.copied().and_then(|host| host.links.get(&host.name_of(real, false)?));
        Ok(packed.cloned().unwrap_or(own))
    }

    /// Fails unless [the user](HostFiles::user) has these rights.
    pub(crate) fn access(&self, real: &Path, wanted: Access) -> io::Result<()> {
        match self.copied().and_then(|host| host.entry(real, true)) {
            Some((attributes, _)) if attributes.allows(wanted) => Ok(()),
            Some(_) => Err(Errno::ACCESS.into()),
            None => Ok(rustix::fs::access(real, wanted)?),
        }
    }

    /// The id of the user who runs quorate, or who has packed the archive.
    pub fn user(&self) -> u32 {
        self.copied().map_or_else(|| rustix::process::getuid().as_raw(), |host| host.user)
    }
}
