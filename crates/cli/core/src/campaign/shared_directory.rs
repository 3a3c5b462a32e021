//! The directory that all shards of a campaign see: `--shared`.
//!
//! Shard K writes only below `DIR/K`, and replaces each file atomically. So shards need no locks,
//! and one that is killed leaves nothing half written for the others.

use std::io;
use std::path::{Path, PathBuf};

use quorate_base::files;
use quorate_engine::campaign::Shard;
use quorate_engine::campaign::from_saved_json;
use serde::{Deserialize, Serialize};

const ENDING_FILE: &str = "ended.json";
const LAUNCH_FILE: &str = "launch.json";

/// The output directory of one shard.
pub(super) struct ShardFolder(PathBuf);

/// Says that nobody should wait for a shard any more. One that was interrupted leaves none, since
/// its scheduler may start it again.
#[derive(Serialize, Deserialize)]
pub(super) struct Ending {
    pub(super) shard: Shard,
    pub(super) launch: Option<String>,
    /// Why it could not go on.
    pub(super) error: Option<String>,
}

impl ShardFolder {
    pub(super) fn new(shared: &Path, number: u64) -> ShardFolder {
        ShardFolder(shared.join(number.to_string()))
    }

    /// Those of the shards that have begun, in the order of their numbers.
    pub(super) fn all(shared: &Path) -> Vec<ShardFolder> {
        let names = files::names(shared).unwrap_or_default();
        let mut numbers = Vec::from_iter(names.iter().filter_map(|name| name.parse().ok()));
        numbers.sort_unstable();
        let folders = numbers.into_iter().map(|number| ShardFolder::new(shared, number));
        folders.filter(|folder| folder.record().exists()).collect()
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn record(&self) -> PathBuf {
        self.0.join("campaign.json")
    }

    /// The file of what the shard knew of the scenario with this index, after so many runs.
    pub(super) fn round(&self, scenario: usize, runs: u64) -> PathBuf {
        self.0.join(format!("rounds/{scenario}-{runs}.json"))
    }

    /// The `--launch` under which the shard last ran.
    pub(super) fn launch(&self) -> Option<String> {
        from_saved_json(&files::read(&self.0.join(LAUNCH_FILE)).ok()?).ok()
    }

    pub(super) fn write_launch(&self, launch: Option<&str>) -> io::Result<()> {
        files::replace(&self.0.join(LAUNCH_FILE), &serde_json::to_vec(&launch)?)
    }

    /// How the shard has ended in this launch, or in any if none is named.
    pub(super) fn ending(&self, launch: Option<&str>) -> Option<Ending> {
        let text = files::read(&self.0.join(ENDING_FILE)).ok()?;
        let ending: Ending = from_saved_json(&text).ok()?;
        (launch.is_none() || ending.launch.as_deref() == launch).then_some(ending)
    }

    pub(super) fn write_ending(&self, ending: &Ending) -> io::Result<()> {
        files::replace(&self.0.join(ENDING_FILE), &serde_json::to_vec(ending)?)
    }

    pub(super) fn remove_ending(&self) -> io::Result<()> {
        match files::remove(&self.0.join(ENDING_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}
