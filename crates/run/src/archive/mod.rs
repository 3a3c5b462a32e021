//! A run with all that it has read of the host, as one file that replays on another machine.
//!
//! An archive is a `tar.gz` with a manifest, the repro file, and the contents of the files below
//! `root`.

mod machine;
mod manifest;
mod pack;
mod unpack;

use std::io::Read as _;
use std::path::Path;

pub use self::machine::Difference;
pub(crate) use self::machine::{MAX_OPEN_FILES, STACK_BYTES};
pub use self::pack::{Packed, pack};
pub use self::unpack::{Unpacked, unpack};

const MANIFEST: &str = "manifest.json";
const REPRO: &str = "repro.toml";
const CONTENTS: &str = "root";

/// Whether a file begins as archives do.
#[must_use]
pub fn is_archive(path: &Path) -> bool {
    let mut head = [0; 2];
    let read = |head| std::fs::File::open(path).and_then(|mut file| file.read_exact(head));
    path.is_file() && read(&mut head).is_ok() && head == [0x1f, 0x8b]
}
