//! A run with all that it has read of the host, as one file that replays on another machine.
//!
//! An archive is a `tar.gz` with a manifest, the repro file, and the contents of the files below
//! `root`. Those of images follow below `images`, and quorate's own libraries below `libraries`.

mod audience;
mod credentials;
mod halving;
pub(crate) mod machine;
mod manifest;
mod masked_files;
mod masked_variables;
mod pack;
mod packed_image;
mod unpack;

use std::path::Path;

use quorate_linux::host_files::head_of;

pub use self::machine::Difference;
pub use self::pack::{Allowed, Packed, pack};
pub use self::unpack::{Unpacked, unpack};

const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
const MANIFEST: &str = "manifest.json";
const REPRO: &str = "repro.toml";
const CONTENTS: &str = "root";
const LIBRARIES: &str = "libraries";

/// Whether a file begins as archives do, or has the name of one. It may be cut short, or empty.
#[must_use]
pub fn is_archive(path: &Path) -> bool {
    let head = head_of(path, 512);
    let first_name = [MANIFEST.as_bytes(), &[0]].concat();
    let begins_as = |magic: &[u8]| head.starts_with(magic) || magic.starts_with(&head);
    let has_name = path.extension().is_some_and(|it| it == "gz" || it == "tgz" || it == "tar");
    !head.is_empty() && (begins_as(GZIP_MAGIC) || begins_as(&first_name))
        || has_name && path.is_file()
}

/// Whether a repro file was taken out of an archive, with the files around it.
#[must_use]
pub fn is_extracted(repro: &Path) -> bool {
    repro.with_file_name(MANIFEST).is_file() && repro.with_file_name(CONTENTS).is_dir()
}
