//! Keeps a member stopped whose history is not that of its peers.
//!
//! A service manager would start it again and again, until the peers can no longer show the
//! contradiction. Their snapshot would then replace the only copy of its writes.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the member has ended, or has not begun"
)]

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use quorate_member::HaltReason;
use quorate_member::layout::MEMBER_DIR;

use crate::error::StartError;

fn marker(data_dir: &Path) -> PathBuf {
    data_dir.join(MEMBER_DIR).join("diverged")
}

pub(crate) fn write(data_dir: &Path, reason: &HaltReason) -> io::Result<()> {
    let mut file = File::create(marker(data_dir))?;
    writeln!(file, "{reason}")?;
    file.sync_all()?;
    File::open(data_dir.join(MEMBER_DIR))?.sync_all()
}

/// Refuses a start, unless the operator has chosen this history by forcing a new cluster.
pub(super) fn check(data_dir: &Path, is_forced: bool) -> Result<(), StartError> {
    let marker = marker(data_dir);
    match fs::read_to_string(&marker) {
        Ok(_) if is_forced => fs::remove_file(marker).map_err(StartError::System),
        Ok(reason) => Err(StartError::Diverged { marker, reason: reason.trim().to_owned() }),
        // The start itself reports a directory that cannot be read.
        Err(_) => Ok(()),
    }
}
