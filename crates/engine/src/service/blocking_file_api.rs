//! A server's disk as plain, synchronous calls.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::hash::Hasher as _;
use std::rc::Rc;

use quorate_vfs::{DiskOp, DiskPath, MemDisk, ReadDisk as _};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::DigestHasher;

/// A record begins with its checksum: sixteen digits and a space.
const CHECKSUM_LEN: usize = 17;

/// The files of a server, in one directory. All copies of the handle show the same files.
///
/// Reads see every earlier write, as on a real system, and writes survive a crash of the process. A
/// loss of power may take or tear contents that were not [synced](Files::sync), and new or changed
/// names whose [directory was not](Files::sync_directory). No call returns an error: a disk that
/// fails ends the process.
///
/// # Panics
/// For a name that is empty or has a `/`, and for a change of a file that does not exist, other
/// than a write.
#[derive(Clone, Debug, Default)]
pub struct Files(Rc<RefCell<Cache>>);

#[derive(Debug, Default)]
struct Cache {
    contents: BTreeMap<String, Vec<u8>>,
    /// Operations that are applied to `contents`, but not yet submitted to the disk.
    operations: Vec<DiskOp>,
}

impl Files {
    pub(super) fn of(disk: &MemDisk) -> Files {
        let read = |file: DiskPath| {
            let bytes = disk.read(&file, 0, disk.len(&file).ok()? as usize).ok()?;
            Some((file.name().to_owned(), bytes.to_vec()))
        };
        let contents =
            disk.list(&DiskPath::root()).into_iter().flatten().filter_map(read).collect();
        Files(Rc::new(RefCell::new(Cache { contents, operations: Vec::new() })))
    }

    pub(super) fn take_operations(&self) -> Vec<DiskOp> {
        std::mem::take(&mut self.0.borrow_mut().operations)
    }

    /// The names of all files, in order.
    pub fn names(&self) -> Vec<String> {
        self.0.borrow().contents.keys().cloned().collect()
    }

    /// The contents of a file; `None` if there is none.
    pub fn read(&self, name: &str) -> Option<Vec<u8>> {
        self.0.borrow().contents.get(name).cloned()
    }

    /// Writes at an offset, and creates the file if there is none.
    pub fn write_at(&self, name: &str, offset: usize, bytes: &[u8]) {
        let (file, cache) = (path(name), &mut *self.0.borrow_mut());
        let contents = cache.contents.entry(name.to_owned()).or_insert_with(|| {
            cache.operations.push(DiskOp::Create { file: file.clone() });
            Vec::new()
        });
        if !bytes.is_empty() {
            contents.resize(contents.len().max(offset + bytes.len()), 0);
            contents[offset..][..bytes.len()].copy_from_slice(bytes);
            let (offset, data) = (offset as u64, bytes.to_vec().into());
            cache.operations.push(DiskOp::Write { file, offset, data });
        }
    }

    /// Writes at the end, and creates the file if there is none.
    pub fn append(&self, name: &str, bytes: &[u8]) {
        let end = self.0.borrow().contents.get(name).map_or(0, Vec::len);
        self.write_at(name, end, bytes);
    }

    /// Empties a file and writes it anew, as `std::fs::write` does: neither atomically nor durably.
    pub fn write(&self, name: &str, bytes: &[u8]) {
        if self.0.borrow().contents.contains_key(name) {
            self.set_len(name, 0);
        }
        self.write_at(name, 0, bytes);
    }

    /// Cuts a file off, or lengthens it with zeros.
    pub fn set_len(&self, name: &str, len: usize) {
        let mut contents = self.take(name, |file| DiskOp::SetLen { file, len: len as u64 });
        contents.resize(len, 0);
        self.put(name, contents);
    }

    /// Makes a file's contents durable, but not its name.
    pub fn sync(&self, name: &str) {
        self.put(name, self.take(name, |file| DiskOp::Sync { file }));
    }

    /// Makes the names of all files durable.
    pub fn sync_directory(&self) {
        self.0.borrow_mut().operations.push(DiskOp::SyncDir { dir: DiskPath::root() });
    }

    /// Renames a file, replacing any file of the new name.
    pub fn rename(&self, from: &str, to: &str) {
        self.put(to, self.take(from, |from| DiskOp::Rename { from, to: path(to) }));
    }

    /// Removes a file.
    pub fn remove(&self, name: &str) {
        self.take(name, |file| DiskOp::Remove { file });
    }

    /// Replaces a file atomically and durably, by way of `NAME.new`.
    pub fn replace(&self, name: &str, bytes: &[u8]) {
        let new = format!("{name}.new");
        self.write(&new, bytes);
        self.sync(&new);
        self.rename(&new, name);
        self.sync_directory();
    }

    /// [Replaces](Files::replace) a file by a value, as JSON.
    ///
    /// # Panics
    /// If JSON cannot hold the value.
    pub fn save(&self, name: &str, value: &impl Serialize) {
        let bytes = serde_json::to_vec(value);
        self.replace(
            name,
            &bytes.unwrap_or_else(|error| panic!("{name} cannot be saved: {error}")),
        );
    }

    /// The value that was [saved](Files::save) last; `None` if there is none. It is durable from
    /// here on, also if the process that saved it died in the middle.
    ///
    /// # Panics
    /// If the file holds something else.
    pub fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        let value = serde_json::from_slice(&self.read(name)?);
        self.sync_directory();
        Some(value.unwrap_or_else(|error| panic!("{name} cannot be loaded: {error}")))
    }

    /// Appends a value to a journal, atomically and durably: a line of JSON with a checksum. Unlike
    /// [`Files::save`], it takes no longer as the file grows.
    ///
    /// # Panics
    /// If JSON cannot hold the value.
    pub fn append_record(&self, name: &str, value: &impl Serialize) {
        let json = serde_json::to_vec(value);
        let json = json.unwrap_or_else(|error| panic!("{name} cannot take the record: {error}"));
        let is_new = !self.0.borrow().contents.contains_key(name);
        self.append(name, &[checksum(&json).as_bytes(), &json, b"\n"].concat());
        self.sync(name);
        if is_new {
            self.sync_directory();
        }
    }

    /// The [records](Files::append_record) of a journal, in order. Call it at the start, before the
    /// first append: it writes the journal anew without a torn last record, so that all that it
    /// returns is durable, also after a sync that failed.
    ///
    /// # Panics
    /// If a record is of another type.
    pub fn load_records<T: DeserializeOwned>(&self, name: &str) -> Vec<T> {
        let Some(bytes) = self.read(name) else { return Vec::new() };
        let (mut records, mut end) = (Vec::new(), 0);
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            let parts = line.strip_suffix(b"\n").and_then(|it| it.split_at_checked(CHECKSUM_LEN));
            let Some((_, json)) = parts.filter(|(sum, json)| *sum == checksum(json).as_bytes())
            else {
                break;
            };
            let record = serde_json::from_slice(json);
            records.push(record.unwrap_or_else(|error| panic!("{name} cannot be loaded: {error}")));
            end += line.len();
        }
        self.replace(name, &bytes[..end]);
        records
    }

    /// Notes an operation on a file that has to exist, and takes the file out of the cache.
    fn take(&self, name: &str, operation: impl FnOnce(DiskPath) -> DiskOp) -> Vec<u8> {
        let cache = &mut *self.0.borrow_mut();
        cache.operations.push(operation(path(name)));
        cache.contents.remove(name).unwrap_or_else(|| panic!("there is no file '{name}'"))
    }

    fn put(&self, name: &str, contents: Vec<u8>) {
        self.0.borrow_mut().contents.insert(name.to_owned(), contents);
    }
}

fn checksum(bytes: &[u8]) -> String {
    let mut hasher = DigestHasher::new();
    hasher.write(bytes);
    format!("{:016x} ", hasher.finish())
}

fn path(name: &str) -> DiskPath {
    let path = DiskPath::new(name).ok().filter(|_| !name.is_empty() && !name.contains('/'));
    path.unwrap_or_else(|| panic!("'{name}' is no name of a file in the server's one directory"))
}
