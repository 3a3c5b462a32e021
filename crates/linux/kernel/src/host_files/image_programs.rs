//! [Stand-ins](super::stand_in) for the programs of a container that has an image.
//!
//! They lie beside the image's root, where any number of runs use them at once. So each file has a
//! name that follows from what it holds, appears as a whole, and never changes.

use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::hash::{DefaultHasher, Hash, Hasher as _};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use quorate_image::Image;
use tempfile::NamedTempFile;

use super::copied_host::PROGRAMS;
use super::stand_in::{LAUNCH, LOADER, Loader, StandIn};

/// The copies of programs that are not the image's own, and of loaders that a run has written.
const OTHER_PROGRAMS: &str = "other-programs";
/// The name of the link to a program. No argument is mistaken for a path with it.
const PROGRAM: u8 = 2;

/// The stand-in for the path `shown`, given the real paths of the program and of its loader. A
/// program that is executed by a descriptor needs none.
pub(crate) fn stand_in(
    image: &Image,
    program: Option<&Path>,
    loader: Option<(&Loader, &Path)>,
    shown: &[u8],
) -> io::Result<StandIn> {
    let folder = image.folder.join(LAUNCH).join(name_for((program, loader.map(|it| it.1))));
    let path = match shown.len() {
        len @ ..3 => vec![PROGRAM; len],
        len => [vec![b'.'], vec![b'/'; len - 2], vec![PROGRAM]].concat(),
    };
    let name = Path::new(OsStr::from_bytes(&path)).file_name().unwrap_or_default();
    for (name, target) in [(name, program), (LOADER.as_ref(), loader.map(|it| it.1))] {
        if let Some(target) = target.filter(|_| !folder.join(name).is_symlink()) {
            std::fs::create_dir_all(&folder)?;
            unless_it_exists(symlink(target, folder.join(name)))?;
        }
    }
    let loader = loader.map(|(it, _)| (it.from_entry, it.name.clone()));
    Ok(StandIn { folder, path, shown: shown.to_owned(), arguments: Vec::new(), loader })
}

/// A copy of a program that looks for its loader in the folder of its stand-in.
pub(crate) fn changed_copy(image: &Image, program: &Path, loader: &Loader) -> io::Result<PathBuf> {
    let copy = match program.strip_prefix(image.root()) {
        Ok(within) => image.folder.join(PROGRAMS).join(within),
        Err(_) => folder_for_other(image, program)?.join(program.file_name().unwrap_or_default()),
    };
    create_once(copy, |file| {
        io::copy(&mut File::open(program)?, file)?;
        loader.rename_in(file)
    })
}

/// A bound program changes with each build, and the copies of the earlier ones must not pile up.
fn folder_for_other(image: &Image, program: &Path) -> io::Result<PathBuf> {
    let file = program.metadata()?;
    let versions = image.folder.join(OTHER_PROGRAMS).join(name_for(program));
    let folder = versions.join(name_for((file.ino(), file.len(), file.ctime(), file.ctime_nsec())));
    if !folder.exists() {
        let all = versions.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        all.filter(|it| *it != folder).for_each(|old| _ = std::fs::remove_dir_all(old));
    }
    Ok(folder)
}

/// An executable file with these bytes.
pub(crate) fn store(image: &Image, bytes: &[u8]) -> io::Result<PathBuf> {
    let path = image.folder.join(OTHER_PROGRAMS).join(name_for(bytes)).join("ld.so");
    create_once(path, |file| file.write_all(bytes))
}

fn create_once(path: PathBuf, fill: impl Fn(&mut File) -> io::Result<()>) -> io::Result<PathBuf> {
    if let Some(folder) = path.parent().filter(|_| !path.exists()) {
        std::fs::create_dir_all(folder)?;
        let mut new = NamedTempFile::new_in(folder)?;
        fill(new.as_file_mut())?;
        new.as_file().set_permissions(Permissions::from_mode(0o555))?;
        new.as_file().sync_data()?;
        // Linux would report a program that was replaced while it runs as deleted.
        unless_it_exists(new.into_temp_path().persist_noclobber(&path).map_err(|it| it.error))?;
    }
    Ok(path)
}

fn unless_it_exists(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|it| if it.kind() == io::ErrorKind::AlreadyExists { Ok(()) } else { Err(it) })
}

fn name_for(value: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}
