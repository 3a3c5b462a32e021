//! Reads `canaries/equivalent.toml`: mutants that no check could notice, each with the reason.

use std::path::Path;

use serde::Deserialize;

use super::mutation_operators::Mutant;
use crate::Error;

/// The file, below the root of the project.
const FILE: &str = "canaries/equivalent.toml";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EquivalentsFile {
    #[serde(default)]
    mutant: Vec<Equivalent>,
}

/// A mutant in the words of the table of survivors, and the reason why it is equivalent.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Equivalent {
    pub(crate) file: String,
    pub(crate) function: String,
    pub(crate) change: String,
    /// Only readers of the file use the reason.
    #[expect(dead_code, reason = "it has to be there")]
    reason: String,
}

impl Equivalent {
    pub(crate) fn is(&self, mutant: &Mutant) -> bool {
        self.file == mutant.file && self.function == mutant.function && self.change == mutant.change
    }
}

/// Loads all of them.
pub(crate) fn load(root: &Path) -> Result<Vec<Equivalent>, Error> {
    let path = root.join(FILE);
    let text = std::fs::read_to_string(&path).map_err(Error::io("read", &path))?;
    parse(&text)
}

pub(crate) fn parse(text: &str) -> Result<Vec<Equivalent>, Error> {
    let page: EquivalentsFile =
        toml::from_str(text).map_err(|error| Error::Equivalent(error.to_string()))?;
    Ok(page.mutant)
}
