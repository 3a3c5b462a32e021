//! Opens a keyspace from a manifest and the keys files that it names.
//!
//! Checks every byte that it reads against the manifest. Reads no values: the keys files hold
//! everything else. A damaged keys file is rebuilt from its data file. Files are truncated to the
//! manifest's lengths: later bytes were written after the checkpoint, and the member applies their
//! entries again.

use std::collections::BTreeSet;

use quorate_vfs::{Disk, DiskError, DiskPath, DiskView, ReadDisk};

use crate::keyspace::Keyspace;
use crate::manifest::Manifest;
use crate::options::StoreOptions;
use crate::revision_log::damage::{Damage, Defect};
use crate::revision_log::keys_file::check_keys;
use crate::revision_log::segment::{SegmentId, SegmentInfo};
use crate::revision_log::{RevisionLog, Storage, rebuild_keys};
use crate::snapshot::load_keys_files::Loader;
use crate::snapshot::retention::measure_obsolete;

/// How often loading a replacement restarts: a read can fail although the file is intact.
const MAX_RESTARTS: u32 = 3;

/// A report of the reads and repairs that opening a store needed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// Bytes that were read.
    pub read_bytes: u64,
    /// Segments whose keys file was damaged and is rebuilt.
    pub rebuilt: Vec<SegmentId>,
    /// Segments whose data file was missing or too short. The file was padded with zeros, so that
    /// its records can be repaired.
    pub emptied: Vec<SegmentId>,
}

/// Why a store cannot be opened. A failed attempt loses nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// Both files of a segment are damaged, so its keys are unknown.
    #[error(
        "segment {segment} of the store is damaged twice: its keys file at byte {keys_at} \
         ({keys}), and its data at byte {data_at} ({data})"
    )]
    Lost {
        /// The segment.
        segment: SegmentId,
        /// The offset of the damage in the keys file.
        keys_at: u64,
        /// The defect of the keys file.
        keys: Defect,
        /// The offset of the damage in the data file.
        data_at: u64,
        /// The defect of the data file.
        data: Defect,
    },
    /// The checksums match, but the content violates an invariant of the store.
    #[error("segment {segment} of the store is intact, but inconsistent: {reason}")]
    Incoherent {
        /// The segment.
        segment: SegmentId,
        /// The violation.
        reason: &'static str,
    },
}

impl OpenError {
    /// The damage that has kept a [`Replacement`] from loading a segment, if that is the cause.
    #[doc(hidden)]
    #[must_use]
    pub fn damage(&self) -> Option<Damage> {
        match self {
            OpenError::Lost { segment, keys, .. } => Some(Damage::of_keys(*segment, keys.clone())),
            OpenError::Disk(error @ DiskError::Io { path, .. }) => {
                Some(Damage::of_keys(SegmentId::of_file(path.name())?, error.clone().into()))
            }
            _ => None,
        }
    }
}

/// Opens the keyspace of a manifest, or an empty one, and repairs its files where possible.
pub(crate) fn open(
    disk: &mut dyn Disk,
    dir: &DiskPath,
    manifest: Option<&Manifest>,
    options: StoreOptions,
) -> Result<(Keyspace, Opened), OpenError> {
    let limit = StoreOptions::MAX_SEGMENT_BYTES;
    assert!(options.segment_bytes <= limit, "a segment has at most {limit} bytes");
    if let Some(parent) = dir.parent_dir() {
        disk.create_dir(dir)?;
        disk.sync_dir(&parent)?;
    }
    let storage = Storage { dir: dir.clone(), options };
    let mut opened = Opened::default();
    let empty = empty_at(disk, storage, manifest, SegmentId::default())?;
    let mut keyspace = match manifest {
        Some(manifest) => {
            let mut opener = Opener { disk, dir, manifest, opened: &mut opened };
            opener.run(empty)?
        }
        None => empty,
    };
    disk.sync_dir(dir)?;
    measure_obsolete(keyspace.log_mut(), disk)?;
    Ok((keyspace, opened))
}

/// An empty keyspace that knows the files in its directory. New segment ids are above those on
/// the disk and in the manifest, and not below `unused`.
fn empty_at(
    disk: &dyn Disk,
    storage: Storage,
    manifest: Option<&Manifest>,
    unused: SegmentId,
) -> Result<Keyspace, OpenError> {
    let dir = &storage.dir.clone();
    let (mut files, mut newest) = (BTreeSet::new(), SegmentId::default());
    for file in disk.list(dir)? {
        newest = newest.max(SegmentId::of_file(file.name()).unwrap_or_default());
        files.insert(file);
    }
    let named = manifest.iter().flat_map(|manifest| &manifest.segments).map(|info| info.id);
    let newest = named.fold(newest, SegmentId::max);
    let mut log = RevisionLog::new(Some(storage), newest.next().max(unused));
    log.files = files;
    Ok(Keyspace::new(log))
}

/// A received store that is opened in steps, while the one that it will replace still serves.
#[derive(Debug)]
pub struct Replacement {
    manifest: Manifest,
    loader: Option<Loader>,
    restarts: u32,
    has_rebuilt_keys: bool,
}

impl Replacement {
    /// Begins to open the store of a manifest. Its files must be local and durable, and must not be
    /// removed meanwhile.
    #[must_use]
    pub fn new(manifest: Manifest) -> Replacement {
        Replacement { manifest, loader: None, restarts: 0, has_rebuilt_keys: false }
    }

    /// Whether it uses a keys file with other bytes than its manifest names.
    #[doc(hidden)]
    #[must_use]
    pub fn has_rebuilt_keys(&self) -> bool {
        self.has_rebuilt_keys
    }

    /// The old store may have rebuilt the keys file of a segment that the two share.
    fn take_rebuilt_keys(&mut self, old: &RevisionLog) {
        for named in &mut self.manifest.segments {
            if let Some(own) = old.slot_of(named.id).map(|slot| old.segment(slot))
                && own.has_rebuilt_keys
                && own.info.data == named.data
                && own.info.keys != named.keys
            {
                named.keys = own.info.keys;
                self.has_rebuilt_keys = true;
            }
        }
    }

    /// Makes the reads with which the replacement ends, so that the disk can have them ready.
    #[doc(hidden)]
    pub fn read_ahead(&self, disk: &dyn Disk) {
        let storage =
            self.loader.as_ref().and_then(|loader| loader.keyspace.log().storage.as_ref());
        let Some(Storage { dir, .. }) = storage else { return };
        let named = self.manifest.segments.iter();
        let named = named.flat_map(|info| [info.id.data_file(dir), info.id.keys_file(dir)]);
        for file in disk.list(dir).unwrap_or_default().into_iter().chain(named) {
            // The replacement meets an error again, and judges it.
            let _ = disk.len(&file);
        }
    }

    /// Loads for about `work` units, which count on the meter of `old`. Returns whether it is done.
    pub(crate) fn prepare(
        &mut self,
        old: &mut Keyspace,
        disk: &dyn Disk,
        work: u64,
    ) -> Result<bool, OpenError> {
        if self.loader.is_none() {
            self.take_rebuilt_keys(old.log());
        }
        let storage = old.log().storage.clone().expect("a store in memory is not replaced");
        let (dir, manifest) = (&storage.dir.clone(), &self.manifest);
        let mut loader = match self.loader.take() {
            Some(loader) => loader,
            None => {
                // Some segments have an id but no files yet, such as those being received.
                let empty = empty_at(disk, storage, Some(manifest), old.log().unused_id())?;
                old.log_mut().skip_ids(empty.log().unused_id());
                Loader::new(empty, manifest, manifest.segments.clone())
            }
        };
        let before = loader.keyspace.work_done();
        let loaded = loader.step(disk, work);
        old.count_work(loader.keyspace.work_done() - before);
        match loaded {
            Ok(is_ready) => {
                self.loader = Some(loader);
                Ok(is_ready)
            }
            Err(_) if self.restarts < MAX_RESTARTS => {
                self.restarts += 1;
                Ok(false)
            }
            Err((segment, reason)) => {
                // If the segment is damaged, the error says where.
                let (disk, opened) = (&mut ReadOnlyDisk(disk), &mut Opened::default());
                let mut opener = Opener { disk, dir, manifest, opened };
                for info in manifest.segments.iter().filter(|info| info.id == segment) {
                    match opener.with_intact_keys(*info, loader.keyspace.log_mut()) {
                        Ok(_) => continue,
                        Err(OpenError::Lost { keys, data, .. })
                            if keys.is_not_ready() || data.is_not_ready() => {}
                        // The keys file could be rebuilt, but a replacement writes nothing.
                        Err(OpenError::Disk(_)) => {}
                        Err(lost) => return Err(lost),
                    }
                    let (path, message) = (segment.keys_file(dir), reason.to_owned());
                    return Err(DiskError::Io { path, operation: "load", message }.into());
                }
                Err(OpenError::Incoherent { segment, reason })
            }
        }
    }

    /// Loads the rest, and returns the keyspace that replaces `old`.
    pub(crate) fn finish(
        mut self,
        old: &mut Keyspace,
        disk: &dyn Disk,
    ) -> Result<Keyspace, OpenError> {
        while !self.prepare(old, disk, u64::MAX)? {}
        let (manifest, mut keyspace) =
            (&self.manifest, self.loader.expect("the replacement is loaded").keyspace);
        let dir = &old.log().storage.as_ref().expect("a replaced store has a directory").dir;
        // The old keyspace may have created and removed files meanwhile.
        keyspace.log_mut().files = disk.list(dir)?.into_iter().collect();
        keyspace.log_mut().skip_ids(old.log().unused_id());
        let (disk, opened) = (&mut ReadOnlyDisk(disk), &mut Opened::default());
        Opener { disk, dir, manifest, opened }.finish(&manifest.segments, &mut keyspace)?;
        // An older snapshot may keep the old store's files.
        measure_obsolete(keyspace.log_mut(), disk)?;
        // The old meter already includes the work of loading.
        keyspace.count_work(old.work_done() - keyspace.work_done());
        Ok(keyspace)
    }
}

/// Loads, checks and repairs the files that a manifest names.
struct Opener<'a> {
    disk: &'a mut dyn Disk,
    dir: &'a DiskPath,
    manifest: &'a Manifest,
    opened: &'a mut Opened,
}

impl Opener<'_> {
    fn run(&mut self, mut empty: Keyspace) -> Result<Keyspace, OpenError> {
        let mut segments = self.manifest.segments.clone();
        let mut keyspace = match self.load_all(&segments, empty.clone()) {
            Ok(keyspace) => keyspace,
            Err(_) => {
                // Check each keys file, rebuild the damaged ones, and load again.
                for info in &mut segments {
                    *info = self.with_intact_keys(*info, empty.log_mut())?;
                }
                self.load_all(&segments, empty)?
            }
        };
        self.finish(&segments, &mut keyspace)?;
        if segments.last().is_some_and(|last| !self.can_append_to(last)) {
            keyspace.log_mut().end_tail();
        }
        Ok(keyspace)
    }

    /// An append to a bad sector would fail after every start.
    fn can_append_to(&self, info: &SegmentInfo) -> bool {
        let last_byte = info.data.len.saturating_sub(1);
        self.disk.read(&info.id.data_file(self.dir), last_byte, 1).is_ok()
    }

    fn load_all(
        &mut self,
        segments: &[SegmentInfo],
        empty: Keyspace,
    ) -> Result<Keyspace, OpenError> {
        let mut loader = Loader::new(empty, self.manifest, segments.to_vec());
        let loaded = loader.step(self.disk, u64::MAX);
        self.opened.read_bytes += loader.read_bytes;
        loaded.map_err(|(segment, reason)| OpenError::Incoherent { segment, reason })?;
        Ok(loader.keyspace)
    }

    /// Sets the files to the manifest's lengths, so that the log can append to them.
    fn finish(
        &mut self,
        segments: &[SegmentInfo],
        keyspace: &mut Keyspace,
    ) -> Result<(), OpenError> {
        for info in segments {
            self.pad(info, keyspace.log_mut())?;
        }
        if let Some(last) = segments.last() {
            self.truncate(last)?;
            keyspace.log_mut().resume_tail();
        }
        Ok(())
    }

    /// Rebuilds a segment's keys file if it is damaged, and returns the updated info.
    fn with_intact_keys(
        &mut self,
        info: SegmentInfo,
        log: &mut RevisionLog,
    ) -> Result<SegmentInfo, OpenError> {
        let looked = self.check_or_rebuild(info, log);
        if !matches!(looked, Err(OpenError::Lost { .. })) {
            return looked;
        }
        // Retry before an operator is needed: a misdirected read leaves the file intact.
        self.check_or_rebuild(info, log)
    }

    fn check_or_rebuild(
        &mut self,
        info: SegmentInfo,
        log: &mut RevisionLog,
    ) -> Result<SegmentInfo, OpenError> {
        match check_keys(self.dir, &info, self.disk) {
            Ok(()) => {
                self.opened.read_bytes += info.keys.len;
                Ok(info)
            }
            Err(defect) => self.rebuild(info, defect, log),
        }
    }

    /// Pads a segment's data file that is missing or too short.
    fn pad(&mut self, info: &SegmentInfo, log: &mut RevisionLog) -> Result<(), OpenError> {
        let file = info.id.data_file(self.dir);
        match self.disk.len(&file) {
            Ok(len) if len >= info.data.len => return Ok(()),
            Ok(_) => {}
            Err(DiskError::NotFound { .. }) => {
                self.disk.create(&file)?;
                log.files.insert(file.clone());
            }
            Err(error) => return Err(error.into()),
        }
        self.disk.set_len(&file, info.data.len)?;
        self.disk.sync(&file)?;
        self.opened.emptied.push(info.id);
        Ok(())
    }

    /// Truncates the last segment to its length at the checkpoint.
    fn truncate(&mut self, last: &SegmentInfo) -> Result<(), OpenError> {
        let data = (last.id.data_file(self.dir), last.data.len);
        let keys = (last.id.keys_file(self.dir), last.keys.len);
        for (file, len) in [data, keys] {
            // A file that is missing or too short is damaged, which shows when it is read.
            if self.disk.len(&file).is_ok_and(|found| found > len) {
                self.disk.set_len(&file, len)?;
                self.disk.sync(&file)?;
            }
        }
        Ok(())
    }

    /// Rebuilds a keys file from the data. The old file stays until the new one is durable: the
    /// disk may be full, and the old file may only have been misread.
    fn rebuild(
        &mut self,
        info: SegmentInfo,
        (keys_at, keys): (u64, Defect),
        log: &mut RevisionLog,
    ) -> Result<SegmentInfo, OpenError> {
        let segment = info.id;
        let lost = |(data_at, data)| OpenError::Lost { segment, keys_at, keys, data_at, data };
        let (info, bytes) = rebuild_keys(self.dir, &info, self.disk).map_err(lost)?;
        self.opened.read_bytes += info.data.len;
        let (new, file) = (segment.new_keys_file(self.dir), segment.keys_file(self.dir));
        match self.disk.create(&new) {
            Err(DiskError::AlreadyExists { .. }) => self.disk.set_len(&new, 0)?,
            created => created?,
        }
        self.disk.write(&new, 0, &bytes)?;
        self.disk.sync(&new)?;
        self.disk.rename(&new, &file)?;
        log.files.remove(&new);
        log.files.insert(file);
        self.opened.rebuilt.push(segment);
        Ok(info)
    }
}

/// A disk that refuses changes. Creating a directory and syncing succeed without doing anything,
/// since the store's files are there and durable; everything else is an error.
struct ReadOnlyDisk<'a>(&'a dyn Disk);

impl ReadOnlyDisk<'_> {
    fn refuse(path: &DiskPath) -> Result<(), DiskError> {
        let message = "the store is opened read-only".to_owned();
        Err(DiskError::Io { path: path.clone(), operation: "change", message })
    }
}

impl DiskView for ReadOnlyDisk<'_> {
    fn source(&self) -> &dyn ReadDisk {
        self.0
    }
}

impl Disk for ReadOnlyDisk<'_> {
    fn create_dir(&mut self, _: &DiskPath) -> Result<(), DiskError> {
        Ok(())
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        ReadOnlyDisk::refuse(file)
    }

    fn set_len(&mut self, file: &DiskPath, _: u64) -> Result<(), DiskError> {
        ReadOnlyDisk::refuse(file)
    }

    fn write(&mut self, file: &DiskPath, _: u64, _: &[u8]) -> Result<(), DiskError> {
        ReadOnlyDisk::refuse(file)
    }

    fn sync(&mut self, _: &DiskPath) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync_dir(&mut self, _: &DiskPath) -> Result<(), DiskError> {
        Ok(())
    }

    fn rename(&mut self, from: &DiskPath, _: &DiskPath) -> Result<(), DiskError> {
        ReadOnlyDisk::refuse(from)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        ReadOnlyDisk::refuse(file)
    }
}
