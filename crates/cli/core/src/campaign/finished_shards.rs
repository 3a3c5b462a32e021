//! Finds the shards of a shared directory for `--merge`, and waits until they have ended.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use quorate_base::Error;
use quorate_base::stopwatch::Stopwatch;
use quorate_engine::campaign::Record;

use super::shared_directory::ShardFolder;
use crate::output::Output;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The shards below a path, unless it is a campaign itself.
pub(super) fn below(path: &Path) -> Vec<ShardFolder> {
    if Record::find(path).is_ok() { Vec::new() } else { ShardFolder::all(path) }
}

/// Waits until all shards in these directories have ended, or none has saved anything for
/// `max_idle`. The directories need not exist yet.
#[expect(clippy::disallowed_methods, reason = "other machines take real time")]
pub(super) fn wait(
    paths: &[PathBuf],
    launch: Option<&str>,
    max_idle: Duration,
    output: &Output,
) -> Result<(), Error> {
    if let Some(path) = paths.iter().find(|path| Record::find(path).is_ok()) {
        let what = format!("{}: --wait cannot wait for a single campaign", path.display());
        return Err(Error::with_remedy(what, "name the --shared directory of the shards"));
    }
    let mut idle = Stopwatch::start();
    let mut last_saves = Vec::new();
    while !paths.iter().all(|path| have_all_ended(path, launch)) {
        // These times are only compared with each other, since the machines' clocks may differ.
        let folders = paths.iter().flat_map(|path| ShardFolder::all(path));
        let saves = Vec::from_iter(folders.map(|it| it.record().metadata().ok()?.modified().ok()));
        if saves != last_saves {
            last_saves = saves;
            idle = Stopwatch::start();
        }
        if idle.elapsed() >= max_idle {
            output.message("no shard has made progress within --wait: see their logs");
            break;
        }
        thread::sleep(POLL_INTERVAL.min(max_idle));
    }
    Ok(())
}

fn have_all_ended(shared: &Path, launch: Option<&str>) -> bool {
    let ending = |number| ShardFolder::new(shared, number).ending(launch);
    ending(1).is_some_and(|first| (2..=first.shard.count()).all(|number| ending(number).is_some()))
}
