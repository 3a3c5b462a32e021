//! Chooses the answers to blame for a revision that no operation can have made.

use quorate_history::{Data, KeyValue};

use super::Replay;
use crate::etcd::report::findings::RevisionFault;

/// Limits the named answers that show a revision in the same way.
const MAX_EQUAL_ANSWERS: usize = 4;

/// An answer, by the number of its item, and a key that it shows as written by the revision.
type ObservedKey<'a> = (usize, &'a KeyValue);

impl<'a> Replay<'_, 'a> {
    /// Adds the answers that show what the revision wrote. An answer that no operation can have
    /// caused is wrong by itself. Otherwise several answers may contradict each other.
    pub(super) fn add_answers_about_gap(&self, fault: &mut RevisionFault<'a>) {
        let RevisionFault::NoWriter { revision, shown, .. } = fault else { return };
        let Some(answers) = self.facts.shown.get(revision) else { return };
        let op_ref = |(item, kv): &ObservedKey<'a>| (self.history.items[*item].op_ref(), *kv);
        if let Some(impossible) = answers.iter().find(|one| !self.has_author(&[**one])) {
            *shown = Some(op_ref(impossible));
            return;
        }
        *shown = answers.first().map(op_ref);
        let mut different: Vec<Vec<ObservedKey<'a>>> = Vec::new();
        for answer in answers {
            match different.iter_mut().find(|alike| is_alike(alike[0].1, answer.1)) {
                Some(alike) if alike.len() < MAX_EQUAL_ANSWERS => alike.push(*answer),
                Some(_) => {}
                None => different.push(vec![*answer]),
            }
        }
        let firsts: Vec<ObservedKey<'a>> = different.iter().map(|alike| alike[0]).collect();
        let is_contradictory = firsts.iter().enumerate().any(|(at, (_, kv))| {
            firsts[..at].iter().any(|(_, other)| kv.key == other.key && !is_alike(kv, other))
        });
        if is_contradictory || !self.has_author(&firsts) {
            let shown = different.iter().flatten().map(op_ref).collect();
            *fault = RevisionFault::ShownDifferently { revision: *revision, shown };
        }
    }

    /// Whether a single operation can have written all that these answers show, even one that was
    /// acknowledged with another revision.
    fn has_author(&self, shown: &[ObservedKey<'a>]) -> bool {
        let (history, items) = (self.history, &self.history.items);
        let first = shown.iter().map(|(item, _)| items[*item].completed).min();
        let mut authors = items.iter().enumerate().filter(|(index, item)| {
            let has_happened = item.response.is_some() || self.facts.class(*index).is_some();
            has_happened && first.is_some_and(|first| item.invoked <= first)
        });
        authors.any(|(_, author)| {
            shown.iter().all(|(_, kv)| {
                let mut has_written = false;
                author.call.puts(&mut |rank, put| {
                    let shows =
                        |value: &Data| put.ignore_value || is_hidden(value) || *value == put.value;
                    has_written |= *history.keys[rank as usize] == kv.key
                        && kv.value.as_ref().is_none_or(shows);
                });
                has_written
            })
        })
    }
}

/// A `keys_only` range returns empty values.
fn is_hidden(value: &[u8]) -> bool {
    value.is_empty()
}

/// Whether two answers agree in all fields that both have recorded.
fn is_alike(one: &KeyValue, other: &KeyValue) -> bool {
    fn agree<T: PartialEq>(one: Option<T>, other: Option<T>) -> bool {
        one.zip(other).is_none_or(|(one, other)| one == other)
    }
    let [value, other_value] =
        [one, other].map(|kv| kv.value.as_ref().filter(|value| !is_hidden(value)));
    one.key == other.key
        && agree(value, other_value)
        && agree(one.create, other.create)
        && agree(one.version, other.version)
        && agree(one.lease, other.lease)
}
