//! What becomes of a failing plan elsewhere: on another file system, host or build.

pub(crate) mod ext4_reruns;
pub mod recording;
pub(crate) mod variants;
