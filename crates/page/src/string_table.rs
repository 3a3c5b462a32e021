//! Interns strings, so that a page stores each one once.

use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Texts {
    pub(crate) all: Vec<String>,
    places: BTreeMap<String, u32>,
}

impl Texts {
    pub(crate) fn place_of(&mut self, text: &str) -> u32 {
        if let Some(place) = self.places.get(text) {
            return *place;
        }
        let place = self.all.len() as u32;
        self.all.push(text.to_owned());
        self.places.insert(text.to_owned(), place);
        place
    }
}
