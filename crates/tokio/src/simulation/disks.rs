//! The disks of the simulated machines, which [`fs`](crate::fs) uses.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use madsim::Config;
use madsim::plugin::{self, Simulator};
use madsim::rand::GlobalRng;
use madsim::task::NodeId;
use madsim::time::TimeHandle;
use quorate_engine::trace::{self, DiskAction, DiskOperation, Kind};
use quorate_engine::vfs::{Disk as _, DiskError, DiskPath, MemDisk, ReadDisk as _};
use quorate_engine::{DiskConfig, NoiseSeed, Stream};

use super::client::SharedRecording;
use super::lock;

/// All disks, by madsim's machines.
#[derive(Default)]
pub(crate) struct Disks(Mutex<BTreeMap<NodeId, SharedDisk>>);

/// One machine's disk.
pub(crate) type SharedDisk = Arc<Mutex<Disk>>;

/// A disk's contents, its open files, and its speed.
pub(crate) struct Disk {
    pub(crate) contents: MemDisk,
    open: BTreeMap<u64, OpenFile>,
    next: u64,
    chance: Stream,
    /// The factor by which a fault slows the disk.
    pub(crate) factor: u32,
    /// The machine's number, and the record of the disk's events, if there is one.
    log: Option<(u32, SharedRecording)>,
    /// How often the machine's process has started.
    starts: u32,
    /// Whether a process has written to a file.
    pub(super) is_written: bool,
}

/// An open file or directory.
#[derive(Clone)]
pub(crate) enum OpenFile {
    /// The file has this name, which a rename changes.
    File(DiskPath),
    /// A directory.
    Directory(DiskPath),
    /// The file was unlinked. Its contents live until it is closed.
    Unnamed(Vec<u8>),
}

impl Simulator for Disks {
    fn new(_: &GlobalRng, _: &TimeHandle, _: &Config) -> Disks {
        Disks::default()
    }

    fn create_node(&self, id: NodeId) {
        let disk = Disk {
            contents: MemDisk::new(),
            open: BTreeMap::new(),
            next: 0,
            chance: Stream::new(NoiseSeed(0), "disk", 0, 0),
            factor: 1,
            log: None,
            starts: 0,
            is_written: false,
        };
        lock(&self.0).insert(id, Arc::new(Mutex::new(disk)));
    }

    /// A dead process has no open files. Its writes stay in the machine's cache.
    fn reset_node(&self, id: NodeId) {
        lock(&self.of(id)).open.clear();
    }
}

impl Disks {
    pub(crate) fn of(&self, id: NodeId) -> SharedDisk {
        lock(&self.0)[&id].clone()
    }

    /// The disk of the machine on which the calling code runs.
    pub(crate) fn here() -> SharedDisk {
        plugin::simulator::<Disks>().of(plugin::node())
    }
}

impl Disk {
    pub(crate) fn begin(&mut self, seed: NoiseSeed, node: u32, log: Option<SharedRecording>) {
        self.chance = Stream::new(seed, "disk", u64::from(node), 0);
        self.log = log.map(|recording| (node, recording));
        self.note_start();
    }

    /// Records that the machine's process starts.
    pub(super) fn note_start(&mut self) {
        self.starts += 1;
        self.note_step(Kind::Boot { incarnation: self.starts, name: None }, Vec::new);
    }

    /// Cuts the machine's power: a random half of the unsynced changes survives.
    pub(crate) fn power_loss(&mut self) {
        let before = self.log.as_ref().map(|_| self.contents.clone());
        let chance = &mut self.chance;
        self.contents.power_loss(|_| chance.chance(500_000));
        if let Some(before) = before {
            self.note_step(Kind::PowerLoss, || trace::lost_at_power_loss(&before, &self.contents));
        }
    }

    /// How long a sync takes.
    pub(crate) fn sync_latency(&mut self) -> Duration {
        let DiskConfig { sync, jitter, tail_ppm, tail, .. } = DiskConfig::default();
        let mut takes = sync.as_nanos() + self.chance.below(jitter.as_nanos());
        if self.chance.chance(tail_ppm) {
            takes += self.chance.below(tail.as_nanos());
        }
        Duration::from_nanos(takes.saturating_mul(u64::from(self.factor)))
    }

    /// Records a step of the machine, if there is a trace.
    pub(super) fn note_step(&self, kind: Kind, operations: impl FnOnce() -> Vec<DiskOperation>) {
        if let Some((node, recording)) = &self.log {
            recording.step(*node, kind, operations());
        }
    }

    fn note(&self, operation: impl FnOnce() -> DiskOperation) {
        self.note_step(Kind::Run, || vec![operation()]);
    }

    pub(crate) fn open(&mut self, what: OpenFile) -> u64 {
        self.next += 1;
        self.open.insert(self.next, what);
        self.next
    }

    pub(crate) fn close(&mut self, id: u64) {
        self.open.remove(&id);
    }

    pub(crate) fn opened(&self, id: u64) -> io::Result<&OpenFile> {
        self.open.get(&id).ok_or_else(|| io::Error::other("the process of this file is dead"))
    }

    pub(crate) fn len(&self, id: u64) -> io::Result<u64> {
        match self.opened(id)? {
            OpenFile::File(path) => self.contents.len(path).map_err(error),
            OpenFile::Directory(_) => Ok(0),
            OpenFile::Unnamed(bytes) => Ok(bytes.len() as u64),
        }
    }

    pub(crate) fn read(&self, id: u64, from: u64, max_len: usize) -> io::Result<Vec<u8>> {
        match self.opened(id)? {
            OpenFile::File(path) => {
                Ok(self.contents.read(path, from, max_len).map_err(error)?.to_vec())
            }
            OpenFile::Directory(path) => Err(is_directory(path)),
            OpenFile::Unnamed(bytes) => {
                let from = bytes.len().min(from as usize);
                Ok(bytes[from..bytes.len().min(from.saturating_add(max_len))].to_vec())
            }
        }
    }

    pub(crate) fn write(&mut self, id: u64, at: u64, data: &[u8]) -> io::Result<()> {
        match self.open.get_mut(&id) {
            Some(OpenFile::Unnamed(bytes)) => {
                let end = at as usize + data.len();
                bytes.resize(bytes.len().max(end), 0);
                bytes[at as usize..end].copy_from_slice(data);
                Ok(())
            }
            _ => {
                let OpenFile::File(path) = self.opened(id)?.clone() else {
                    return Err(io::Error::from(io::ErrorKind::IsADirectory));
                };
                self.note(|| DiskOperation::write(&path, at, data.len() as u64));
                self.is_written = true;
                self.contents.write(&path, at, data).map_err(error)
            }
        }
    }

    pub(crate) fn set_len(&mut self, id: u64, len: u64) -> io::Result<()> {
        match self.open.get_mut(&id) {
            Some(OpenFile::Unnamed(bytes)) => {
                bytes.resize(len as usize, 0);
                Ok(())
            }
            _ => match self.opened(id)?.clone() {
                OpenFile::File(path) => self.contents.set_len(&path, len).map_err(error),
                _ => Err(io::Error::from(io::ErrorKind::IsADirectory)),
            },
        }
    }

    pub(crate) fn sync(&mut self, id: u64) -> io::Result<()> {
        match self.opened(id)?.clone() {
            OpenFile::File(path) => {
                self.note(|| DiskOperation::new(DiskAction::Sync, &path));
                self.contents.sync(&path).map_err(error)
            }
            OpenFile::Directory(path) => {
                self.note(|| DiskOperation::new(DiskAction::SyncDir, &path));
                self.contents.sync_dir(&path).map_err(error)
            }
            OpenFile::Unnamed(_) => Ok(()),
        }
    }

    pub(crate) fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> io::Result<()> {
        self.note(|| DiskOperation::rename(from, to));
        if from != to {
            self.unlink_open_handles(to)?;
        }
        self.contents.rename(from, to).map_err(error)?;
        for opened in self.open.values_mut() {
            if matches!(opened, OpenFile::File(path) if path == from) {
                *opened = OpenFile::File(to.clone());
            }
        }
        Ok(())
    }

    pub(crate) fn remove(&mut self, file: &DiskPath) -> io::Result<()> {
        self.note(|| DiskOperation::new(DiskAction::Remove, file));
        self.unlink_open_handles(file)?;
        self.contents.remove(file).map_err(error)
    }

    /// Keeps a file that is about to be unlinked usable through its open handles.
    fn unlink_open_handles(&mut self, file: &DiskPath) -> io::Result<()> {
        let is_it = |opened: &OpenFile| matches!(opened, OpenFile::File(path) if path == file);
        if !self.open.values().any(is_it) {
            return Ok(());
        }
        let len = self.contents.len(file).map_err(error)?;
        let bytes = self.contents.read(file, 0, len as usize).map_err(error)?;
        for opened in self.open.values_mut().filter(|opened| is_it(opened)) {
            *opened = OpenFile::Unnamed(bytes.to_vec());
        }
        Ok(())
    }
}

fn is_directory(path: &DiskPath) -> io::Error {
    io::Error::new(io::ErrorKind::IsADirectory, format!("{path}: is a directory"))
}

/// The error that an operating system would return.
pub(crate) fn error(error: DiskError) -> io::Error {
    let kind = match &error {
        DiskError::NotFound { .. } => io::ErrorKind::NotFound,
        DiskError::AlreadyExists { .. } => io::ErrorKind::AlreadyExists,
        DiskError::NoSpace { .. } => io::ErrorKind::StorageFull,
        DiskError::InvalidPath { .. } => io::ErrorKind::Unsupported,
        _ => io::ErrorKind::Other,
    };
    io::Error::new(kind, error)
}
