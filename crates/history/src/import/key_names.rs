//! The names that keys get in our models, whose keys have no types.
//!
//! A string loses its quotes, which only clutter a report. But to Jepsen `1` and `"1"` are two keys,
//! so in a history that has both, strings keep them.

use std::collections::BTreeSet;

use super::canonical_values::{canonical, key};
use super::edn::{Form, Kind};
use super::event_pairing::{ProcessEvent, invocations};
use super::micro_ops::MicroOp;
use crate::Data;

impl<'a> ProcessEvent<'a> {
    /// The name of its independent key.
    pub(super) fn key_name(&self) -> Option<Data> {
        self.key.map(|form| self.name_of_key(form))
    }

    pub(super) fn name_of_key(&self, form: Form<'_>) -> Data {
        if self.quotes_keys { canonical(form).as_ref().into() } else { key(form) }
    }

    /// Its independent key, and the keys of its transaction.
    pub(super) fn keys(&self) -> impl Iterator<Item = Form<'a>> + use<'a> {
        self.value.items().filter_map(MicroOp::of).map(|op| op.key).chain(self.key)
    }
}

/// Lets strings keep their quotes if one would otherwise get the name of another key.
pub(super) fn keep_distinct(events: &mut [ProcessEvent<'_>]) {
    let keys = || invocations(events).flat_map(ProcessEvent::keys);
    let strings = BTreeSet::from_iter(keys().filter(|it| it.kind == Kind::Text).map(key));
    if !strings.is_empty() && keys().any(|it| it.kind != Kind::Text && strings.contains(&key(it))) {
        events.iter_mut().for_each(|event| event.quotes_keys = true);
    }
}
