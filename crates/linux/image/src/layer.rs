//! Reads a layer into a list of changes, and into files that are named by their places in it.
//!
//! So no name from a layer reaches the host's file system before it has been resolved in memory.

use std::cell::Cell;
use std::ffi::OsStr;
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Component, Path, PathBuf};

use serde::{Deserialize, Serialize};
use tar::EntryType;

use crate::compression::decompress;
use crate::digest::{Digest, HashingReader};
use crate::image::{Entry, EntryKind};
use crate::index::create_file;
use crate::limits::{LimitedReader, MAX_BYTES, MAX_HEADER_BYTES, Usage};

const CHANGES: &str = "changes.json";
const CAPABILITIES_RECORD: &[u8] = b"SCHILY.xattr.security.capability";
const WHITEOUT_PREFIX: &[u8] = b".wh.";
const OPAQUE_WHITEOUT: &[u8] = b".wh..wh..opq";
/// The padding of a last file and the two blocks that end a tar. `umoci insert` omits them.
const END_OF_TAR: &[u8] = &[0; 3 * 512];
const BUFFER_BYTES: usize = 256 << 10;

#[derive(Serialize, Deserialize)]
pub(crate) struct Change {
    /// It is absolute and has no dots, but may lead through links.
    #[serde(with = "crate::stored_path")]
    pub(crate) path: PathBuf,
    pub(crate) action: Action,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Action {
    Add(Entry),
    HardLink(#[serde(with = "crate::stored_path")] PathBuf),
    /// A device or a FIFO, which is left out.
    Special,
    /// Removes what lower layers have at the path.
    Whiteout,
    /// Removes what they have within the folder.
    Opaque,
}

/// The changes of a layer that was unpacked into `folder`.
pub(crate) fn changes(folder: &Path) -> io::Result<Vec<Change>> {
    Ok(serde_json::from_slice(&std::fs::read(folder.join(CHANGES))?)?)
}

/// Where the contents of the file lie that a change adds.
pub(crate) fn contents(folder: &Path, position: usize) -> PathBuf {
    folder.join(position.to_string())
}

/// `diff_id` is the digest that the blob has to have once it is decompressed.
pub(crate) fn unpack(blob: impl BufRead, diff_id: &Digest, folder: &Path) -> io::Result<()> {
    let mut hashed = HashingReader::new(decompress(blob)?);
    let budget = Cell::new(MAX_HEADER_BYTES);
    let inner = BufReader::with_capacity(BUFFER_BYTES, &mut hashed).chain(END_OF_TAR);
    let mut tar = tar::Archive::new(LimitedReader { inner, budget: &budget });
    let mut usage = Usage::default();
    let mut changes = Vec::new();
    for member in tar.entries()? {
        let mut member = member?;
        usage.add_entry(&member.path()?)?;
        usage.add_name(&member.link_name()?.unwrap_or_default())?;
        usage.add_bytes(member.size())?;
        budget.set(member.size() + MAX_HEADER_BYTES);
        if member.header().entry_type() == EntryType::XGlobalHeader {
            continue;
        }
        let mut change = change_of(&member)?;
        if let Action::Add(entry) = &mut change.action {
            let mut records = member.pax_extensions()?.into_iter().flatten().flatten();
            let record = records.find(|it| it.key_bytes() == CAPABILITIES_RECORD);
            entry.capabilities = record.map(|it| it.value_bytes().to_vec());
        }
        if let Action::Add(Entry { kind: EntryKind::File(len), .. }) = change.action {
            let mut file = create_file(&contents(folder, changes.len()))?;
            if io::copy(&mut member, &mut file)? != len {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            budget.set(MAX_HEADER_BYTES);
        }
        changes.push(change);
    }
    io::copy(&mut (&mut hashed).take(MAX_BYTES), &mut io::sink())?;
    diff_id.verify(&hashed.digest())?;
    std::fs::write(folder.join(CHANGES), serde_json::to_vec(&changes)?)
}

fn change_of(member: &tar::Entry<'_, impl Read>) -> io::Result<Change> {
    let path = normalize(&member.path()?)?;
    let invalid = |why: &str| io::Error::other(format!("its entry {path:?} {why}"));
    let name = path.file_name().unwrap_or_default().as_bytes();
    if let Some(hidden) = name.strip_prefix(WHITEOUT_PREFIX) {
        let folder = path.parent().unwrap_or(&path);
        return match hidden {
            b"" | b"." | b".." => Err(invalid("is a whiteout of no file")),
            _ if name == OPAQUE_WHITEOUT => {
                Ok(Change { path: folder.into(), action: Action::Opaque })
            }
            _ => Ok(Change {
                path: folder.join(OsStr::from_bytes(hidden)),
                action: Action::Whiteout,
            }),
        };
    }
    let header = member.header();
    let target = || member.link_name()?.ok_or_else(|| invalid("is a link without a target"));
    let add = |kind: EntryKind| Action::Add(entry_of(header, kind));
    let action = match header.entry_type() {
        EntryType::Directory => add(EntryKind::Directory),
        // The oldest format has no type for folders.
        EntryType::Regular if member.path_bytes().ends_with(b"/") => add(EntryKind::Directory),
        _ if name.is_empty() => return Err(invalid("is no folder")),
        EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
            add(EntryKind::File(member.size()))
        }
        EntryType::Symlink => add(EntryKind::Link(target()?.into_owned())),
        EntryType::Link => Action::HardLink(normalize(&target()?)?),
        EntryType::Char | EntryType::Block | EntryType::Fifo => Action::Special,
        _ => return Err(invalid("has an unknown type")),
    };
    Ok(Change { path, action })
}

/// Some tools leave a field blank for 0.
fn entry_of(header: &tar::Header, kind: EntryKind) -> Entry {
    let is_link = matches!(kind, EntryKind::Link(_));
    Entry {
        kind,
        mode: if is_link { 0o777 } else { header.mode().unwrap_or(0) & 0o7777 },
        user: header.uid().unwrap_or(0) as u32,
        group: header.gid().unwrap_or(0) as u32,
        modified: header.mtime().unwrap_or(0).min(u32::MAX.into()),
        inode: 0,
        links: 1,
        capabilities: None,
    }
}

/// The absolute path without dots for the name of a member of a tar.
pub(crate) fn normalize(name: &Path) -> io::Result<PathBuf> {
    let mut path = PathBuf::from("/");
    for component in name.components() {
        if let Component::Normal(name) = component {
            path.push(name);
        } else if component == Component::ParentDir && !path.pop() {
            return Err(io::Error::other(format!("the path {name:?} leads out of it")));
        }
    }
    Ok(path)
}
