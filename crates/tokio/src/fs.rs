//! `tokio::fs` on the simulated machine's own disk.
//!
//! A write reaches the machine's cache at once: every later read sees it, and it survives the
//! process. A loss of power discards unsynced data. [`File::sync_all`] or [`File::sync_data`] makes
//! contents durable, and the same on an opened directory makes its names durable. Renames stay in
//! their directory; there are no links and no permissions. Code that uses `std::fs` reaches the
//! real disk.

use std::io::{self, SeekFrom};
use std::path::{Component, Path, PathBuf};
use std::pin::Pin;
use std::task::{Context, Poll};

use madsim_tokio::io::{AsyncRead, AsyncSeek, AsyncWrite, ReadBuf};
use quorate_engine::vfs::{Disk as _, DiskPath, ReadDisk as _};

use crate::simulation::disks::{Disks, OpenFile, SharedDisk, error};
use crate::simulation::lock;

/// An open file or directory, as `tokio::fs::File`.
pub struct File {
    disk: SharedDisk,
    id: u64,
    position: u64,
    options: OpenOptions,
}

/// How a file is opened, as `tokio::fs::OpenOptions`.
#[derive(Clone, Copy, Debug, Default)]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
}

/// The metadata of a file, as `tokio::fs::Metadata`.
#[derive(Clone, Debug)]
pub struct Metadata {
    len: u64,
    is_dir: bool,
}

/// A name in a directory.
#[derive(Clone, Debug)]
pub struct DirEntry {
    path: PathBuf,
    metadata: Metadata,
}

/// The names in a directory.
#[derive(Debug)]
pub struct ReadDir(std::vec::IntoIter<DirEntry>);

impl std::fmt::Debug for File {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("File").field("position", &self.position).finish_non_exhaustive()
    }
}

/// Converts a path to a name on the machine's disk. The program's working directory is the disk's
/// root.
fn on_disk(path: &Path) -> io::Result<DiskPath> {
    let mut parts: Vec<&str> = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(part) => parts.push(part.to_str().ok_or_else(|| {
                io::Error::new(
                    io::ErrorKind::InvalidInput,
                    format!("{}: not UTF-8", path.display()),
                )
            })?),
            Component::ParentDir => drop(parts.pop()),
            Component::CurDir | Component::RootDir | Component::Prefix(_) => {}
        }
    }
    if parts.is_empty() {
        Ok(DiskPath::root())
    } else {
        DiskPath::new(&parts.join("/")).map_err(error)
    }
}

fn is_directory(disk: &SharedDisk, path: &DiskPath) -> bool {
    lock(disk).contents.list(path).is_ok()
}

impl OpenOptions {
    /// Options with nothing set.
    #[must_use]
    pub fn new() -> OpenOptions {
        OpenOptions::default()
    }

    /// Opens the file to read.
    pub fn read(&mut self, read: bool) -> &mut OpenOptions {
        self.read = read;
        self
    }

    /// Opens the file to write.
    pub fn write(&mut self, write: bool) -> &mut OpenOptions {
        self.write = write;
        self
    }

    /// Appends all writes to the end of the file.
    pub fn append(&mut self, append: bool) -> &mut OpenOptions {
        self.append = append;
        self
    }

    /// Empties the file first.
    pub fn truncate(&mut self, truncate: bool) -> &mut OpenOptions {
        self.truncate = truncate;
        self
    }

    /// Creates the file if it does not exist.
    pub fn create(&mut self, create: bool) -> &mut OpenOptions {
        self.create = create;
        self
    }

    /// Creates the file, and fails if it exists.
    pub fn create_new(&mut self, create_new: bool) -> &mut OpenOptions {
        self.create_new = create_new;
        self
    }

    /// Opens a file.
    ///
    /// # Errors
    /// As on a real disk.
    pub async fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        let writes = self.write || self.append;
        let changes = self.create || self.create_new || self.truncate;
        if !writes && (changes || !self.read) {
            return Err(io::Error::from(io::ErrorKind::InvalidInput));
        }
        let (disk, path) = (Disks::here(), on_disk(path.as_ref())?);
        let opened = if is_directory(&disk, &path) {
            if writes {
                return Err(io::Error::from(io::ErrorKind::IsADirectory));
            }
            OpenFile::Directory(path)
        } else {
            let contents = &mut lock(&disk).contents;
            match contents.len(&path) {
                Ok(_) if self.create_new => {
                    return Err(io::Error::from(io::ErrorKind::AlreadyExists));
                }
                Ok(_) if self.truncate => contents.set_len(&path, 0).map_err(error)?,
                Ok(_) => {}
                Err(_) if self.create || self.create_new => {
                    contents.create(&path).map_err(error)?
                }
                Err(missing) => return Err(error(missing)),
            }
            OpenFile::File(path)
        };
        let id = lock(&disk).open(opened);
        Ok(File { disk, id, position: 0, options: *self })
    }
}

impl File {
    /// Opens a file to read, or a directory to sync it.
    ///
    /// # Errors
    /// If the path does not exist.
    pub async fn open(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().read(true).open(path).await
    }

    /// Opens a file to write. Creates it, or empties it if it exists.
    ///
    /// # Errors
    /// As on a real disk.
    pub async fn create(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().write(true).create(true).truncate(true).open(path).await
    }

    /// Opens a new file to read and write.
    ///
    /// # Errors
    /// If the file exists.
    pub async fn create_new(path: impl AsRef<Path>) -> io::Result<File> {
        OpenOptions::new().read(true).write(true).create_new(true).open(path).await
    }

    /// Options to open a file with.
    #[must_use]
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Makes the file's contents and length durable. Its name is durable once its opened directory
    /// was synced as well.
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn sync_all(&self) -> io::Result<()> {
        let takes = lock(&self.disk).sync_latency();
        crate::time::sleep(takes).await;
        lock(&self.disk).sync(self.id)
    }

    /// As [`sync_all`](File::sync_all).
    ///
    /// # Errors
    /// If the disk fails.
    pub async fn sync_data(&self) -> io::Result<()> {
        self.sync_all().await
    }

    /// Extends the file with zeros, or truncates it.
    ///
    /// # Errors
    /// If the disk is full.
    pub async fn set_len(&self, size: u64) -> io::Result<()> {
        lock(&self.disk).set_len(self.id, size)
    }

    /// The file's metadata.
    ///
    /// # Errors
    /// If its process is dead.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        let disk = lock(&self.disk);
        let is_dir = matches!(disk.opened(self.id)?, OpenFile::Directory(_));
        Ok(Metadata { len: disk.len(self.id)?, is_dir })
    }

    /// Another handle to the same file, with its own position.
    ///
    /// # Errors
    /// If its process is dead.
    pub async fn try_clone(&self) -> io::Result<File> {
        let mut disk = lock(&self.disk);
        let opened = disk.opened(self.id)?.clone();
        let id = disk.open(opened);
        Ok(File { disk: self.disk.clone(), id, position: self.position, options: self.options })
    }
}

impl Drop for File {
    fn drop(&mut self) {
        lock(&self.disk).close(self.id);
    }
}

impl AsyncRead for File {
    fn poll_read(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if !self.options.read {
            return Poll::Ready(Err(io::Error::from(io::ErrorKind::PermissionDenied)));
        }
        let read = lock(&self.disk).read(self.id, self.position, into.remaining());
        Poll::Ready(read.map(|bytes| {
            into.put_slice(&bytes);
            self.position += bytes.len() as u64;
        }))
    }
}

impl AsyncWrite for File {
    fn poll_write(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !(self.options.write || self.options.append) {
            return Poll::Ready(Err(io::Error::from(io::ErrorKind::PermissionDenied)));
        }
        let written = {
            let mut disk = lock(&self.disk);
            let at = if self.options.append { disk.len(self.id) } else { Ok(self.position) };
            at.and_then(|at| disk.write(self.id, at, data).map(|()| at + data.len() as u64))
        };
        Poll::Ready(written.map(|end| {
            self.position = end;
            data.len()
        }))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

impl AsyncSeek for File {
    fn start_seek(mut self: Pin<&mut Self>, to: SeekFrom) -> io::Result<()> {
        let (from, by) = match to {
            SeekFrom::Start(position) => (position, 0),
            SeekFrom::Current(by) => (self.position, by),
            SeekFrom::End(by) => (lock(&self.disk).len(self.id)?, by),
        };
        let before = || io::Error::new(io::ErrorKind::InvalidInput, "before the file's beginning");
        self.position = from.checked_add_signed(by).ok_or_else(before)?;
        Ok(())
    }

    fn poll_complete(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<u64>> {
        Poll::Ready(Ok(self.position))
    }
}

impl Metadata {
    /// The size in bytes.
    #[expect(clippy::len_without_is_empty, reason = "as tokio has it")]
    #[must_use]
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether it is a directory.
    #[must_use]
    pub fn is_dir(&self) -> bool {
        self.is_dir
    }

    /// Whether it is a file.
    #[must_use]
    pub fn is_file(&self) -> bool {
        !self.is_dir
    }
}

impl DirEntry {
    /// The whole path.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.path.clone()
    }

    /// The name alone.
    #[must_use]
    pub fn file_name(&self) -> std::ffi::OsString {
        self.path.file_name().unwrap_or_default().to_owned()
    }

    /// The metadata of the file.
    ///
    /// # Errors
    /// Never: the signature is tokio's.
    pub async fn metadata(&self) -> io::Result<Metadata> {
        Ok(self.metadata.clone())
    }
}

impl ReadDir {
    /// The next name, if there is one.
    ///
    /// # Errors
    /// Never: the signature is tokio's.
    pub async fn next_entry(&mut self) -> io::Result<Option<DirEntry>> {
        Ok(self.0.next())
    }
}

/// Reads a whole file.
///
/// # Errors
/// If the file does not exist.
pub async fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let file = File::open(path).await?;
    let disk = lock(&file.disk);
    let len = disk.len(file.id)?;
    disk.read(file.id, 0, len as usize)
}

/// Reads a whole file as a string.
///
/// # Errors
/// If the file does not exist, or is not UTF-8.
pub async fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    let bytes = read(path).await?;
    String::from_utf8(bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Writes a whole file. Creates it, or replaces its contents; nothing of it is durable yet.
///
/// # Errors
/// As on a real disk.
pub async fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    let file = File::create(path).await?;
    lock(&file.disk).write(file.id, 0, contents.as_ref())
}

/// Renames a file within its directory, in one step. It replaces a file that had that name.
///
/// # Errors
/// If the file does not exist, or `to` is in another directory.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let (from, to) = (on_disk(from.as_ref())?, on_disk(to.as_ref())?);
    lock(&Disks::here()).rename(&from, &to)
}

/// Removes a file.
///
/// # Errors
/// If the file does not exist.
pub async fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    let path = on_disk(path.as_ref())?;
    lock(&Disks::here()).remove(&path)
}

/// Creates a directory.
///
/// # Errors
/// If it exists, or the directory above it does not.
pub async fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let (disk, path) = (Disks::here(), on_disk(path.as_ref())?);
    if is_directory(&disk, &path) {
        return Err(io::Error::from(io::ErrorKind::AlreadyExists));
    }
    lock(&disk).contents.create_dir(&path).map_err(error)
}

/// Creates a directory, and the missing ones above it.
///
/// # Errors
/// If a file has one of these names.
pub async fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let (disk, path) = (Disks::here(), on_disk(path.as_ref())?);
    let mut above = Vec::new();
    let mut next = Some(path);
    while let Some(path) = next.filter(|path| !path.as_str().is_empty()) {
        next = path.parent_dir();
        above.push(path);
    }
    let contents = &mut lock(&disk).contents;
    above.iter().rev().try_for_each(|path| contents.create_dir(path).map_err(error))
}

/// The names in a directory, in order.
///
/// # Errors
/// If the directory does not exist.
pub async fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    let (disk, dir) = (Disks::here(), on_disk(path.as_ref())?);
    let contents = &lock(&disk).contents;
    let entry = |name: DiskPath| {
        let len = contents.len(&name);
        let metadata = Metadata { len: *len.as_ref().unwrap_or(&0), is_dir: len.is_err() };
        DirEntry { path: path.as_ref().join(name.name()), metadata }
    };
    let names: Vec<DirEntry> = contents.list(&dir).map_err(error)?.into_iter().map(entry).collect();
    Ok(ReadDir(names.into_iter()))
}

/// The metadata of a file or directory.
///
/// # Errors
/// If the path does not exist.
pub async fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    File::open(path).await?.metadata().await
}

/// Whether there is such a file or directory.
///
/// # Errors
/// If the path is not a valid name.
pub async fn try_exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path).await {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
