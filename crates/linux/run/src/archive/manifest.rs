//! What an archive says of the host on which it was packed.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;

use quorate_linux::host_files::{Attributes, HostView};
use serde::{Deserialize, Serialize};

use super::machine::Machine;
use super::packed_image::PackedImage;

pub(super) const FORMAT: u32 = 1;
/// Only an archive with images has it, so that earlier releases still read the others.
pub(super) const FORMAT_WITH_IMAGES: u32 = 2;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) format: u32,
    pub(super) machine: Machine,
    /// The id of the user who has packed it.
    pub(super) user: u32,
    /// Where the commands start.
    pub(super) directory: PathBuf,
    pub(super) view: HostView,
    /// Each comes after its folder, and no path leads through a link.
    pub(super) files: Vec<Entry>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) images: Vec<PackedImage>,
    /// The paths of those of quorate's own libraries that the run has used.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) libraries: Vec<PathBuf>,
    /// The files that the packer has allowed to keep their credentials.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) included: Vec<PathBuf>,
}

/// A file, folder or link that the run has read, or has only looked at.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) path: Name,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) link: Option<Name>,
    pub(super) has_contents: bool,
    pub(super) attributes: Attributes,
}

/// A path, as text if it is UTF-8.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Name {
    Text(String),
    Bytes(Vec<u8>),
}

impl From<PathBuf> for Name {
    fn from(path: PathBuf) -> Name {
        path.into_os_string().into_string().map_or_else(|it| Name::Bytes(it.into_vec()), Name::Text)
    }
}

impl Name {
    pub(super) fn path(&self) -> PathBuf {
        match self {
            Name::Text(text) => text.into(),
            Name::Bytes(bytes) => OsString::from_vec(bytes.clone()).into(),
        }
    }
}
