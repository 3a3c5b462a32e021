//! Interns strings, so that a page stores each one once.

use std::collections::BTreeMap;

use serde::{Serialize, Serializer};

/// It serializes as the list of its strings.
#[derive(Debug, Default)]
pub(crate) struct StringTable {
    indexes: BTreeMap<String, u32>,
}

impl StringTable {
    pub(crate) fn intern(&mut self, text: &str) -> u32 {
        if let Some(index) = self.indexes.get(text) {
            return *index;
        }
        let index = self.indexes.len() as u32;
        self.indexes.insert(text.to_owned(), index);
        index
    }

    pub(crate) fn into_list(self) -> Vec<String> {
        by_index(self.indexes.into_iter())
    }
}

impl Serialize for StringTable {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        by_index(self.indexes.iter().map(|(text, index)| (text, *index))).serialize(serializer)
    }
}

fn by_index<T>(texts: impl Iterator<Item = (T, u32)>) -> Vec<T> {
    let mut texts = Vec::from_iter(texts);
    texts.sort_unstable_by_key(|(_, index)| *index);
    texts.into_iter().map(|(text, _)| text).collect()
}
