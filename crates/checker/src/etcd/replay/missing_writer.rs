//! Which answers to blame for a revision that no operation can have made, if some answers show what it wrote.

use quorate_history::{Data, KeyValue};

use super::Filling;
use crate::etcd::report::findings::RevisionFault;

/// So many answers are named that show a revision in the same way.
const MOST_ALIKE: usize = 4;

/// An answer, by the number of its item, and a key that it shows as written by the revision.
type Shown<'a> = (usize, &'a KeyValue);

impl<'a> Filling<'_, 'a> {
    /// Adds the answers that show what the revision wrote. An answer that no operation at all can have led to
    /// is wrong by itself, whatever the others say. Else several answers may contradict each other.
    pub(super) fn show_unowned(&self, fault: &mut RevisionFault<'a>) {
        let RevisionFault::NoOwner { revision, shown, .. } = fault else { return };
        let Some(answers) = self.clues.shown.get(revision) else { return };
        let named = |(item, kv): &Shown<'a>| (self.plan.items[*item].named(), *kv);
        if let Some(impossible) = answers.iter().find(|one| !self.has_author(&[**one])) {
            *shown = Some(named(impossible));
            return;
        }
        *shown = answers.first().map(named);
        let mut different: Vec<Vec<Shown<'a>>> = Vec::new();
        for answer in answers {
            match different.iter_mut().find(|alike| is_alike(alike[0].1, answer.1)) {
                Some(alike) if alike.len() < MOST_ALIKE => alike.push(*answer),
                Some(_) => {}
                None => different.push(vec![*answer]),
            }
        }
        let firsts: Vec<Shown<'a>> = different.iter().map(|alike| alike[0]).collect();
        let is_contradictory = firsts.iter().enumerate().any(|(at, (_, kv))| {
            firsts[..at].iter().any(|(_, other)| kv.key == other.key && !is_alike(kv, other))
        });
        if is_contradictory || !self.has_author(&firsts) {
            let shown = different.iter().flatten().map(named).collect();
            *fault = RevisionFault::ShownDifferently { revision: *revision, shown };
        }
    }

    /// Whether a single operation can have written all that these answers show, be it one that says that it
    /// made another revision.
    fn has_author(&self, shown: &[Shown<'a>]) -> bool {
        let (plan, items) = (self.plan, &self.plan.items);
        let first = shown.iter().map(|(item, _)| items[*item].completed).min();
        let mut authors = items.iter().enumerate().filter(|(index, item)| {
            let has_happened = item.response.is_some() || self.clues.class(*index).is_some();
            has_happened && first.is_some_and(|first| item.invoked <= first)
        });
        authors.any(|(_, author)| {
            shown.iter().all(|(_, kv)| {
                let mut has_written = false;
                author.call.puts(&mut |rank, put| {
                    let shows =
                        |value: &Data| put.ignore_value || is_hidden(value) || *value == put.value;
                    has_written |=
                        *plan.keys[rank as usize] == kv.key && kv.value.as_ref().is_none_or(shows);
                });
                has_written
            })
        })
    }
}

/// Where only keys were asked for, the value shows as empty.
fn is_hidden(value: &[u8]) -> bool {
    value.is_empty()
}

/// Whether two answers show the same, as far as both show anything.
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
