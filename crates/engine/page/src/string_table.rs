//! Interns strings, so that a page stores each one once.

use std::collections::BTreeMap;

use serde::Serialize;

#[derive(Debug, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct StringTable {
    pub(crate) all: Vec<String>,
    #[serde(skip)]
    indexes: BTreeMap<String, u32>,
}

impl StringTable {
    pub(crate) fn intern(&mut self, text: &str) -> u32 {
        if let Some(index) = self.indexes.get(text) {
            return *index;
        }
        let index = self.all.len() as u32;
        self.all.push(text.to_owned());
        self.indexes.insert(text.to_owned(), index);
        index
    }
}
