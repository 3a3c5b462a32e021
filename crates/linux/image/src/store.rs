//! The files of a layout or an archive, by their names.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _, SeekFrom, Take};
use std::path::{Path, PathBuf};

use tar::EntryType;

use crate::cache::Cache;
use crate::compression::{Compression, decompress};
use crate::layer::normalize;
use crate::limits::{LimitedReader, MAX_BYTES, MAX_HEADER_BYTES, MAX_JSON_BYTES, Usage, exceeded};

pub(crate) enum Store {
    Folder(PathBuf),
    Tar { file: File, members: BTreeMap<PathBuf, Extent> },
}

#[derive(Clone, Copy)]
pub(crate) struct Extent {
    start: u64,
    len: u64,
}

impl Store {
    pub(crate) fn open(path: &Path, cache: &Cache) -> io::Result<Store> {
        if path.is_dir() {
            return Ok(Store::Folder(path.to_owned()));
        }
        let mut file = BufReader::new(File::open(path)?);
        if Compression::of(&mut file)? == Compression::None {
            return Store::of_tar(file.into_inner());
        }
        // The manifest usually comes after the layers.
        let mut plain = cache.temporary_file()?;
        let len = io::copy(&mut decompress(file)?.take(MAX_BYTES + 1), &mut plain)?;
        Usage::default().add_bytes(len)?;
        Store::of_tar(plain)
    }

    pub(crate) fn of_tar(mut file: File) -> io::Result<Store> {
        file.rewind()?;
        let file_len = file.metadata()?.len();
        let mut usage = Usage::default();
        let mut members = BTreeMap::new();
        let mut links = Vec::new();
        let budget = Cell::new(MAX_HEADER_BYTES);
        let mut tar = tar::Archive::new(LimitedReader { inner: &file, budget: &budget });
        for member in tar.entries_with_seek()? {
            budget.set(MAX_HEADER_BYTES);
            let member = member.map_err(|_| io::Error::other("it is no whole tar archive"))?;
            let name = normalize(&member.path()?)?;
            usage.add_entry(&name)?;
            let extent = Extent { start: member.raw_file_position(), len: member.size() };
            if extent.start.saturating_add(extent.len) > file_len {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let target = member.link_name()?.unwrap_or_default();
            usage.add_name(&target)?;
            match member.header().entry_type() {
                EntryType::Regular => _ = members.insert(name, extent),
                // `docker save` has a link for a layer that occurs twice.
                EntryType::Symlink => {
                    links.push((normalize(&name.with_file_name(&*target))?, name))
                }
                EntryType::Link => links.push((normalize(&target)?, name)),
                _ => {}
            }
        }
        for (target, name) in links {
            members.extend(members.get(&target).map(|extent| (name, *extent)));
        }
        Ok(Store::Tar { file, members })
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        !self.reader(name).is_err_and(|it| it.kind() == io::ErrorKind::NotFound)
    }

    /// The readers of a tar share their position, so only the latest can be used.
    pub(crate) fn reader(&self, name: &str) -> io::Result<Take<File>> {
        let path = normalize(name.as_ref())?;
        let missing = || io::Error::new(io::ErrorKind::NotFound, format!("it lacks {name}"));
        match self {
            Store::Folder(folder) => {
                let real = folder.join(PathBuf::from_iter(path.iter().skip(1)));
                // Opening a FIFO would block.
                if !real.try_exists()? || !real.is_file() {
                    return Err(missing());
                }
                Ok(File::open(real)?.take(MAX_BYTES))
            }
            Store::Tar { file, members } => {
                let extent = members.get(&path).ok_or_else(missing)?;
                let mut file = file.try_clone()?;
                file.seek(SeekFrom::Start(extent.start))?;
                Ok(file.take(extent.len))
            }
        }
    }

    /// Reads an index, a manifest or a configuration.
    pub(crate) fn document(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        if self.reader(name)?.take(MAX_JSON_BYTES + 1).read_to_end(&mut bytes)? as u64
            > MAX_JSON_BYTES
        {
            return Err(exceeded(&format!("{} MiB in {name}", MAX_JSON_BYTES >> 20)));
        }
        Ok(bytes)
    }
}
