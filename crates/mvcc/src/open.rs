//! Opening a store: from a manifest, and the keys' files that it names.
//!
//! Guarantees that an opened store matches its manifest in every byte that was read. Reads no
//! value: the keys' files have everything else, and the manifest has their checksums. A damaged
//! keys' file is written anew from its data. Bytes beyond the manifest's lengths are cut off: they
//! were written after the checkpoint, and their changes are applied again.

use std::collections::BTreeSet;

use quorate_vfs::{Disk, DiskError, DiskPath, DiskView, ReadDisk};

use crate::load::Loader;
use crate::manifest::Manifest;
use crate::options::StoreOptions;
use crate::revision_log::damage::Defect;
use crate::revision_log::keys::check_keys;
use crate::revision_log::segment::{SegmentId, SegmentInfo};
use crate::revision_log::{Place, RevisionLog, rebuild_keys};
use crate::store::Store;

/// How often a replacement begins anew: a read may have gone wrong although the file is sound.
const MAX_RESTARTS: u32 = 3;

/// A received store that is opened in steps, while the one that it will replace still serves.
#[derive(Debug)]
pub struct Replacement {
    manifest: Manifest,
    loader: Option<Loader>,
    restarts: u32,
}

impl Replacement {
    /// The store that a manifest names, whose files are all here and durable, and stay.
    #[must_use]
    pub fn new(manifest: Manifest) -> Replacement {
        Replacement { manifest, loader: None, restarts: 0 }
    }
}

/// The work that opening a store needed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opened {
    /// Bytes that were read.
    pub read_bytes: u64,
    /// Segments whose keys' file was damaged and is written anew.
    pub rebuilt: Vec<SegmentId>,
    /// Segments whose data is gone, all of it or its end. Its file is there again, with nothing in
    /// it, so that what was there can be repaired.
    pub emptied: Vec<SegmentId>,
}

/// Why a store cannot be opened. A failed attempt loses nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A keys' file and the data from which it would be written anew are both damaged: it is not
    /// known any more which keys there are.
    #[error(
        "segment {segment} of the store is damaged twice: its keys' file at byte {keys_at} ({keys}), \
         and its data at byte {data_at} ({data})"
    )]
    Lost {
        /// The segment.
        segment: SegmentId,
        /// Where in its keys' file.
        keys_at: u64,
        /// What is wrong there.
        keys: Defect,
        /// Where in its data.
        data_at: u64,
        /// What is wrong there.
        data: Defect,
    },
    /// The files are intact, but no store can have written them.
    #[error("segment {segment} of the store is intact, but no store wrote it: {reason}")]
    Incoherent {
        /// The segment.
        segment: SegmentId,
        /// What is wrong with it.
        reason: &'static str,
    },
}

impl Store {
    /// Opens the store in a directory, which is created if only its parent exists. Without a
    /// manifest it is an empty one, whatever files are there; those stay until
    /// [`retain`](Store::retain). All changes are durable on return.
    ///
    /// # Errors
    /// If the files are not what the manifest says and cannot be repaired from each other.
    pub fn open(
        disk: &mut dyn Disk,
        dir: &DiskPath,
        manifest: Option<&Manifest>,
        options: StoreOptions,
    ) -> Result<(Store, Opened), OpenError> {
        let limit = StoreOptions::MAX_SEGMENT_BYTES;
        assert!(options.segment_bytes <= limit, "a segment has at most {limit} bytes");
        if let Some(parent) = dir.parent_dir() {
            disk.create_dir(dir)?;
            disk.sync_dir(&parent)?;
        }
        let place = Place { dir: dir.clone(), options };
        let mut opened = Opened::default();
        let empty = Store::empty_at(disk, place, manifest, SegmentId::default())?;
        let store = match manifest {
            Some(manifest) => {
                let mut loading = Loading { disk, dir, manifest, opened: &mut opened };
                loading.run(empty)?
            }
            None => empty,
        };
        disk.sync_dir(dir)?;
        Ok((store, opened))
    }

    /// An empty store that knows the files in its directory.
    /// `unused` and what follows it was never the name of a segment, whatever the disk says.
    fn empty_at(
        disk: &dyn Disk,
        place: Place,
        manifest: Option<&Manifest>,
        unused: SegmentId,
    ) -> Result<Store, OpenError> {
        let dir = &place.dir.clone();
        let (mut files, mut newest) = (BTreeSet::new(), SegmentId::default());
        for file in disk.list(dir)? {
            newest = newest.max(SegmentId::of_file(file.name()).unwrap_or_default());
            files.insert(file);
        }
        let named = manifest.iter().flat_map(|manifest| &manifest.segments).map(|info| info.id);
        let newest = named.fold(newest, SegmentId::max);
        let mut log = RevisionLog::new(Some(place), newest.next().max(unused));
        log.files = files;
        Ok(Store::with_log(log))
    }

    /// Becomes the store that a manifest names, whose files are all here and durable: one that was
    /// [received](Store::receive). Writes nothing.
    ///
    /// # Errors
    /// If the files are not what the manifest says. The store is as it was then.
    ///
    /// # Panics
    /// If the store is all in memory.
    pub fn replace(&mut self, manifest: &Manifest, disk: &dyn Disk) -> Result<(), OpenError> {
        self.replace_by(Replacement::new(manifest.clone()), disk)
    }

    /// Opens more of a replacement, for about this much [work](Store::work_done). Returns whether it is
    /// ready for [`replace_by`](Store::replace_by).
    ///
    /// # Errors
    /// If the files are not what the manifest says.
    ///
    /// # Panics
    /// If the store is all in memory.
    pub fn prepare(
        &mut self,
        next: &mut Replacement,
        disk: &dyn Disk,
        work: u64,
    ) -> Result<bool, OpenError> {
        let place = self.log.place.clone().expect("a store in memory is not replaced");
        let (dir, manifest) = (&place.dir.clone(), &next.manifest);
        let mut loader = match next.loader.take() {
            Some(loader) => loader,
            None => {
                // What was not created yet has a name all the same: what is arriving, for instance.
                let empty = Store::empty_at(disk, place, Some(manifest), self.log.unused_id())?;
                self.log.skip_ids(empty.log.unused_id());
                Loader::new(empty, manifest, manifest.segments.clone())
            }
        };
        let before = loader.store.work_done();
        let loaded = loader.step(disk, work);
        self.count_work(loader.store.work_done() - before);
        match loaded {
            Ok(is_ready) => {
                next.loader = Some(loader);
                Ok(is_ready)
            }
            Err(_) if next.restarts < MAX_RESTARTS => {
                next.restarts += 1;
                Ok(false)
            }
            Err((segment, reason)) => {
                // If the segment is damaged, the error says where.
                let (disk, opened) = (&mut ReadOnly(disk), &mut Opened::default());
                let mut loading = Loading { disk, dir, manifest, opened };
                for info in manifest.segments.iter().filter(|info| info.id == segment) {
                    loading.with_intact_keys(*info, &mut loader.store.log)?;
                }
                Err(OpenError::Incoherent { segment, reason })
            }
        }
    }

    /// Like [`replace`](Store::replace), without the work that was [prepared](Store::prepare). No batch of
    /// operations may be under way.
    ///
    /// # Errors
    /// If the files are not what the manifest says. The store is as it was then.
    ///
    /// # Panics
    /// If the store is all in memory.
    pub fn replace_by(&mut self, mut next: Replacement, disk: &dyn Disk) -> Result<(), OpenError> {
        while !self.prepare(&mut next, disk, u64::MAX)? {}
        let (manifest, mut store) = (&next.manifest, next.loader.expect("it is ready").store);
        let dir = &self.log.place.as_ref().expect("it has prepared the other").dir;
        // This store may have created and removed files meanwhile.
        store.log.files = disk.list(dir)?.into_iter().collect();
        store.log.skip_ids(self.log.unused_id());
        let (disk, opened) = (&mut ReadOnly(disk), &mut Opened::default());
        Loading { disk, dir, manifest, opened }.finish(&manifest.segments, &mut store)?;
        // The work of opening it is counted here already.
        store.count_work(self.work_done() - store.work_done());
        *self = store;
        Ok(())
    }
}

/// A disk that refuses changes. Creating a directory and syncing succeed without doing anything,
/// since the store's files are there and durable; everything else is an error.
struct ReadOnly<'a>(&'a dyn Disk);

impl ReadOnly<'_> {
    fn refuse(path: &DiskPath) -> Result<(), DiskError> {
        let message = "the store is only read here".to_owned();
        Err(DiskError::Io { path: path.clone(), operation: "change", message })
    }
}

impl DiskView for ReadOnly<'_> {
    fn source(&self) -> &dyn ReadDisk {
        self.0
    }
}

impl Disk for ReadOnly<'_> {
    fn create_dir(&mut self, _: &DiskPath) -> Result<(), DiskError> {
        Ok(())
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        ReadOnly::refuse(file)
    }

    fn set_len(&mut self, file: &DiskPath, _: u64) -> Result<(), DiskError> {
        ReadOnly::refuse(file)
    }

    fn write(&mut self, file: &DiskPath, _: u64, _: &[u8]) -> Result<(), DiskError> {
        ReadOnly::refuse(file)
    }

    fn sync(&mut self, _: &DiskPath) -> Result<(), DiskError> {
        Ok(())
    }

    fn sync_dir(&mut self, _: &DiskPath) -> Result<(), DiskError> {
        Ok(())
    }

    fn rename(&mut self, from: &DiskPath, _: &DiskPath) -> Result<(), DiskError> {
        ReadOnly::refuse(from)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        ReadOnly::refuse(file)
    }
}

/// A store that is being opened.
struct Loading<'a> {
    disk: &'a mut dyn Disk,
    dir: &'a DiskPath,
    manifest: &'a Manifest,
    opened: &'a mut Opened,
}

impl Loading<'_> {
    fn run(&mut self, mut empty: Store) -> Result<Store, OpenError> {
        let mut segments = self.manifest.segments.clone();
        let mut store = match self.load_all(&segments, empty.clone()) {
            Ok(store) => store,
            Err(_) => {
                // Something is damaged: each file is looked at by itself, and then all is loaded anew.
                for info in &mut segments {
                    *info = self.with_intact_keys(*info, &mut empty.log)?;
                }
                self.load_all(&segments, empty)?
            }
        };
        self.finish(&segments, &mut store)?;
        Ok(store)
    }

    fn load_all(&mut self, segments: &[SegmentInfo], empty: Store) -> Result<Store, OpenError> {
        let mut loader = Loader::new(empty, self.manifest, segments.to_vec());
        let loaded = loader.step(self.disk, u64::MAX);
        self.opened.read_bytes += loader.read_bytes;
        loaded.map_err(|(segment, reason)| OpenError::Incoherent { segment, reason })?;
        Ok(loader.store)
    }

    /// Gives the files of a loaded store their lengths, so that it can be written.
    fn finish(&mut self, segments: &[SegmentInfo], store: &mut Store) -> Result<(), OpenError> {
        for info in segments {
            self.fill_up(info, &mut store.log)?;
        }
        if let Some(last) = segments.last() {
            self.cut_off(last)?;
            store.log.resume_tail();
            store.resume_work();
        }
        Ok(())
    }

    /// The segment as it is once its keys' file is sound.
    fn with_intact_keys(
        &mut self,
        info: SegmentInfo,
        log: &mut RevisionLog,
    ) -> Result<SegmentInfo, OpenError> {
        let looked = self.check_or_rebuild(info, log);
        if !matches!(looked, Err(OpenError::Lost { .. })) {
            return looked;
        }
        // Before a person has to see to it: a read that went to another place was of nothing that
        // is damaged, and goes to the right one the next time.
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

    /// Gives a segment's data file its length, if it is missing or too short.
    fn fill_up(&mut self, info: &SegmentInfo, log: &mut RevisionLog) -> Result<(), OpenError> {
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

    /// Cuts off what was written to the last segment after the checkpoint.
    fn cut_off(&mut self, last: &SegmentInfo) -> Result<(), OpenError> {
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

    /// Writes a keys' file anew from the data. The one that is there stays until then: there may be
    /// no room for another one, and perhaps it was only read wrongly.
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
