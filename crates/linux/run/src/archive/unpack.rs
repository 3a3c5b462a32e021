//! Unpacks an archive into a folder, and gives the plan that runs on those files.
//!
//! An archive comes from somebody else. So each file is created anew, in a folder that was created
//! before, and the links come last.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::os::unix::fs::{OpenOptionsExt as _, symlink};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use flate2::read::GzDecoder;
use quorate_base::{Error, secrets};
use quorate_engine::campaign::{Expected, repro};
use quorate_image::Image;
use quorate_linux::host_check::require_executable_folder;
use quorate_linux::host_files::{CopiedHost, HostFiles};
use serde::Deserialize;

use super::machine::{Difference, Machine};
use super::manifest::{FORMAT, FORMAT_WITH_IMAGES, Manifest};
use super::masked_files::secrets_of;
use super::{CONTENTS, GZIP_MAGIC, LIBRARIES, MANIFEST, REPRO};
use crate::plan::{Plan, Project};

const BLOCK_BYTES: usize = 512;
/// Of all members together. An image has the same limit.
const MAX_GIB: u64 = 64;
const MAX_TEXT_MIB: u64 = 256;
/// The largest has 60 kB.
const MAX_LIBRARY_BYTES: u64 = 4 << 20;

/// An archive that is ready to run.
#[derive(Debug)]
#[non_exhaustive]
pub struct Unpacked {
    /// It sees no file of this machine. Its runs share the folder, so they must not overlap.
    pub plan: Plan,
    /// Its outcome when it was packed.
    pub expected: Expected,
    /// What may give another outcome here.
    pub differences: Vec<Difference>,
    /// The one on which it was packed.
    pub(crate) machine: Machine,
}

/// `folder` has to be empty, and to stay for as long as the plan runs.
///
/// # Errors
/// Why the archive cannot be unpacked, and what to do.
pub fn unpack(archive: &Path, folder: &Path) -> Result<Unpacked, Error> {
    require_executable_folder(folder, "TMPDIR")?;
    let name = archive.display();
    let failed = |error: io::Error| {
        let remedy = match error.kind() {
            io::ErrorKind::Unsupported => "replay it with the quorate that has packed it",
            _ if error.raw_os_error().is_some() => "check its permissions, and the space in TMPDIR",
            _ => "ask for another copy of what 'quorate pack' wrote",
        };
        let why = match error.kind() {
            _ if archive.metadata().is_ok_and(|it| it.len() == 0) => "it is empty".to_owned(),
            io::ErrorKind::UnexpectedEof => "it is cut short".to_owned(),
            _ => error.to_string(),
        };
        Error::with_remedy(format!("cannot unpack {name}: {why}"), remedy)
    };
    let Extracted { manifest, repro: text, host, images } =
        extract(archive, folder).map_err(failed)?;
    let (mut plan, expected) = repro::decode::<Plan>(&format!("{name}/{REPRO}"), &text)?;
    for wanted in plan.images_mut() {
        let image = images.iter().find(|image| image.digest == wanted.digest);
        let lacking = || failed(io::Error::other(format!("it lacks the image {}", wanted.name)));
        wanted.packed = Some(Arc::clone(image.ok_or_else(lacking)?));
    }
    learn_secrets(&manifest, &host);
    let host = HostFiles::Copied(Arc::new(host));
    let mut differences = Machine::this().differences_from(&manifest.machine);
    if plan.machines.hides_host {
        differences.retain(Difference::is_always_visible);
    }
    Ok(Unpacked {
        plan: Plan {
            project: Project { host, directory: manifest.directory, ..plan.project },
            ..plan
        },
        expected,
        differences,
        machine: manifest.machine,
    })
}

/// The packer has let these files go to the receiver, but not to all who read the replay's results.
fn learn_secrets(manifest: &Manifest, host: &CopiedHost) {
    for path in manifest.included.iter().filter(|it| host.files.get(*it).is_some_and(|it| it.1)) {
        let contents = std::fs::read(host.within_root(path)).unwrap_or_default();
        let found = secrets_of(path, &contents);
        // Masks are no secrets.
        for secret in found.iter().filter(|it| it.bytes().any(|byte| byte != b'x')) {
            secrets::learn(|known| known.add_given("credential", secret));
        }
    }
}

struct Extracted {
    manifest: Manifest,
    repro: String,
    host: CopiedHost,
    images: Vec<Arc<Image>>,
}

fn extract(archive: &Path, folder: &Path) -> io::Result<Extracted> {
    let mut file = BufReader::new(File::open(archive)?);
    // Some browsers decompress what they download.
    let is_compressed = file.fill_buf()?.starts_with(GZIP_MAGIC);
    if !is_compressed && !is_start_of_tar(file.fill_buf()?) {
        return Err(io::Error::other("it is not an archive of 'quorate pack'"));
    }
    let stream: Box<dyn Read> =
        if is_compressed { Box::new(GzDecoder::new(file)) } else { Box::new(file) };
    let mut tar = tar::Archive::new(stream.chain(CutShort));
    let mut members = tar.entries()?;
    let mut bytes: u64 = 0;
    let mut next = |name: &Path| match members.next().transpose()? {
        Some(member) if member.size() > (MAX_GIB << 30) - bytes => {
            Err(io::Error::other(format!("it unpacks to more than the limit of {MAX_GIB} GiB")))
        }
        Some(member) if member.path()? == name => {
            bytes += member.size();
            Ok(member)
        }
        _ => Err(io::Error::other(format!("it lacks {}", name.display()))),
    };
    let mut text_of = |name: &str| match next(name.as_ref())? {
        member if member.size() > MAX_TEXT_MIB << 20 => {
            Err(io::Error::other(format!("its {name} exceeds the limit of {MAX_TEXT_MIB} MiB")))
        }
        member => io::read_to_string(member),
    };
    let (manifest, repro) = (parse(&text_of(MANIFEST)?)?, text_of(REPRO)?);
    let mut host = extract_host(&manifest, folder, &mut next)?;
    let mut images = Vec::new();
    for (position, packed) in manifest.images.iter().enumerate() {
        let image = packed.unpack(position, &host.folder, &mut next)?;
        host.unread.extend(packed.unread(&image));
        images.push(Arc::new(image));
    }
    for (position, path) in manifest.libraries.iter().enumerate() {
        let member = next(format!("{LIBRARIES}/{position}").as_ref())?;
        member
            .take(MAX_LIBRARY_BYTES)
            .read_to_end(host.libraries.entry(path.clone()).or_default())?;
    }
    // The members end at a block of zeros, and a second one follows.
    members.try_for_each(|member| member.map(drop))?;
    let mut rest = tar.into_inner();
    rest.read_exact(&mut [0; BLOCK_BYTES])?;
    // The checksum comes at the very end.
    io::copy(&mut rest.into_inner().0, &mut io::sink())?;
    Ok(Extracted { manifest, repro, host, images })
}

/// `next` gives the archive's next member, which has to have that name.
fn extract_host<R: Read>(
    manifest: &Manifest,
    folder: &Path,
    mut next: impl FnMut(&Path) -> io::Result<R>,
) -> io::Result<CopiedHost> {
    let mut host = CopiedHost {
        folder: folder.canonicalize()?,
        user: manifest.user,
        view: manifest.view.clone(),
        files: BTreeMap::new(),
        links: BTreeMap::new(),
        unread: BTreeSet::new(),
        libraries: BTreeMap::new(),
    };
    for entry in &manifest.files {
        let path = entry.path.path();
        let is_plain = path.is_absolute() && path.components().all(|it| it != Component::ParentDir);
        let is_folder = |it: &Path| host.files.get(it).is_some_and(|(it, _)| it.is_directory());
        let is_directory = entry.attributes.is_directory();
        if !is_plain
            || !path.parent().map_or(is_directory, is_folder)
            || is_directory && entry.link.is_some()
            || host.files.contains_key(&path)
        {
            return Err(io::Error::other(format!("its entry {} is not possible", path.display())));
        }
        let (copy, path) = (host.within_root(&path), PathBuf::from_iter(&path));
        match entry.link.as_ref().map(|it| it.path()) {
            Some(target) => drop(host.links.insert(path.clone(), target)),
            None if is_directory => std::fs::create_dir(copy)?,
            None => {
                let mut file =
                    File::options().write(true).create_new(true).mode(0o700).open(copy)?;
                if entry.has_contents {
                    let name = PathBuf::from_iter(
                        [CONTENTS.as_ref()].into_iter().chain(path.iter().skip(1)),
                    );
                    io::copy(&mut next(&name)?, &mut file)?;
                }
            }
        }
        host.files.insert(path, (entry.attributes, entry.has_contents));
    }
    for (path, target) in &host.links {
        symlink(host.locate(&path.with_file_name(target)), host.within_root(path))?;
    }
    Ok(host)
}

/// Follows an archive's bytes. The crate `tar` takes their end for that of the member that it reads.
struct CutShort;

impl Read for CutShort {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::ErrorKind::UnexpectedEof.into())
    }
}

/// Whether a file with these first bytes can be an archive without compression, or a part of one.
fn is_start_of_tar(head: &[u8]) -> bool {
    let is_cut_in_magic = GZIP_MAGIC.starts_with(head);
    is_cut_in_magic || head.iter().zip(MANIFEST.as_bytes()).all(|(one, other)| one == other)
}

fn parse(text: &str) -> io::Result<Manifest> {
    #[derive(Deserialize)]
    struct Head {
        format: u32,
    }
    match serde_json::from_str::<Head>(text)?.format {
        FORMAT | FORMAT_WITH_IMAGES => Ok(serde_json::from_str(text)?),
        other => {
            let what =
                format!("it has format {other}, and this program reads up to {FORMAT_WITH_IMAGES}");
            Err(io::Error::new(io::ErrorKind::Unsupported, what))
        }
    }
}
