//! The day from which a campaign counts its dates, as its record has it.

use std::path::{Path, PathBuf};

use quorate_base::Error;
use quorate_engine::campaign::Record;

use super::shared_directory::ShardFolder;

/// Its key among the diagnoses, which are the command's own part of a record. No signature is like it.
pub(super) const KEY: &str = "--today";

/// That of the campaign which is `resumed`, or of the first shard that has begun in `shared`.
pub fn recorded_day(
    resumed: Option<&Path>,
    shared: Option<&Path>,
) -> Result<Option<String>, Error> {
    let own = resumed.map(Record::find).transpose()?;
    let Some(file) = own.or_else(|| record_of_first_shard(shared?)) else { return Ok(None) };
    Ok(Record::read(&file)?.diagnoses.get(KEY).and_then(|it| it.as_str()).map(str::to_owned))
}

fn record_of_first_shard(shared: &Path) -> Option<PathBuf> {
    ShardFolder::all(shared).first().map(ShardFolder::record)
}
