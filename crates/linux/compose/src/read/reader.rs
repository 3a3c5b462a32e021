//! What reading one service needs to know of the whole project.

use crate::files::Context;
use crate::interpolate::Variables;
use crate::keys;
use crate::problem::{Place, Result};
use crate::tree::{Entry, Node};

pub(crate) struct Reader<'a> {
    pub(crate) root: &'a Node,
    /// Its name.
    pub(crate) project: &'a str,
    pub(crate) variables: &'a Variables,
    pub(crate) context: &'a mut Context,
}

impl<'a> Reader<'a> {
    /// A network, volume, secret or config. Only the keys of those that are used get reported.
    pub(super) fn resource(&mut self, kind: &str, key: &str, place: &Place) -> Result<&'a Entry> {
        let definition = self.root.definition(kind, key, place)?;
        self.context.budget.spend_on_copy(&definition.node, 0, place)?;
        keys::report_unsimulated(kind, definition, self.context)?;
        Ok(definition)
    }

    /// What Docker calls a network or a volume.
    pub(super) fn real_name(&self, Entry { key, node, .. }: &Entry) -> Result<String> {
        Ok(match node.text_at("name")?.or(node.text_at("external.name")?) {
            Some(name) => name,
            None if node.flag_at("external")? => key.clone(),
            None => format!("{}_{key}", self.project),
        })
    }
}

/// Those variables of the mapping at `key` that have a value.
pub(super) fn variables_at(node: &Node, key: &str) -> Result<Variables> {
    let set = node.entries_at(key)?.iter().filter(|entry| !entry.node.is_null());
    set.map(|entry| Ok((entry.key.clone(), entry.node.text()?))).collect()
}
