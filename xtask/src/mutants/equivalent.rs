//! Reads `tests/canaries/equivalent.toml`: mutants that no check could notice, each with the
//! reason.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize;

use super::mutation_operators::mutant_name;
use crate::Error;

/// The file, below the root of the project.
const FILE: &str = "tests/canaries/equivalent.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EquivalentsFile {
    #[serde(default)]
    mutant: Vec<Equivalent>,
}

/// A mutant in the words of the table of survivors, and the reason why it is equivalent.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Equivalent {
    file: String,
    function: String,
    change: String,
    /// Only readers of the file use the reason.
    #[expect(dead_code, reason = "it has to be there")]
    reason: String,
}

/// The [names](super::mutation_operators::Mutant::name) of all of them.
pub(crate) fn names(root: &Path) -> Result<BTreeSet<String>, Error> {
    let path = root.join(FILE);
    let text = std::fs::read_to_string(&path).map_err(Error::io("read", &path))?;
    parse(&text)
}

pub(crate) fn parse(text: &str) -> Result<BTreeSet<String>, Error> {
    let page: EquivalentsFile =
        toml::from_str(text).map_err(|error| Error::Equivalent(error.to_string()))?;
    Ok(page.mutant.iter().map(|it| mutant_name(&it.file, &it.function, &it.change)).collect())
}
