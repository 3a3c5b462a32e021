//! Bounds on the input, far above what people write, that keep time, memory and the stack small.

use crate::problem::{Place, Result};
use crate::tree::{Node, Value};

/// Of one file, and of one value with its variables.
pub(crate) const MAX_BYTES: usize = 4 << 20;
/// Of YAML, of variables in defaults, and of `extends` and `include`.
const MAX_DEPTH: usize = 64;
const MAX_ENTRIES: usize = 10_000;
const MAX_TOTAL_VALUES: usize = 500_000;
const MAX_TOTAL_BYTES: usize = 64 << 20;

pub(crate) fn check_depth(depth: usize, what: &str, place: &Place) -> Result<()> {
    if depth > MAX_DEPTH {
        let what = format!("{what} is nested more than {MAX_DEPTH} levels deep");
        return Err(place.problem(what, "use fewer levels"));
    }
    Ok(())
}

pub(crate) fn check_entries(count: usize, place: &Place) -> Result<()> {
    if count > MAX_ENTRIES {
        let what = format!("this has more than {MAX_ENTRIES} entries");
        return Err(place.problem(what, "use fewer"));
    }
    Ok(())
}

/// What a project has grown to. With aliases, a few lines can stand for billions of values.
#[derive(Clone, Copy, Default)]
pub(crate) struct Budget {
    values: usize,
    bytes: usize,
}

impl Budget {
    /// Counts one value.
    pub(crate) fn spend(&mut self, bytes: usize, place: &Place) -> Result<()> {
        self.values += 1;
        self.bytes += bytes;
        if self.values > MAX_TOTAL_VALUES || self.bytes > MAX_TOTAL_BYTES {
            let what = format!(
                "the project expands to more than {MAX_TOTAL_VALUES} values or {} MiB",
                MAX_TOTAL_BYTES >> 20
            );
            return Err(place.problem(what, "repeat less by aliases, variables and `extends`"));
        }
        Ok(())
    }

    /// Counts a copy of `node` that is put `depth` levels deep.
    pub(crate) fn spend_on_copy(&mut self, node: &Node, depth: usize, place: &Place) -> Result<()> {
        check_depth(depth, "the YAML", place)?;
        match &node.value {
            Value::String(text) => self.bytes += text.len(),
            Value::List(items) => {
                for item in items {
                    self.spend_on_copy(item, depth + 1, place)?;
                }
            }
            Value::Map(entries) => {
                for entry in entries {
                    self.bytes += entry.key.len();
                    self.spend_on_copy(&entry.node, depth + 1, place)?;
                }
            }
            _ => {}
        }
        self.spend(0, place)
    }
}
