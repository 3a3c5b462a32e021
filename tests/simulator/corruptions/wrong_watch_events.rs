//! Corruptions of watch responses.

use quorate_history::{EtcdOp, Revision, WatchEventKind, WatchFilter};

use super::Corruption;
use super::editable_history::EditableHistory;

pub(crate) const ALL: &[(&str, Corruption)] = &[
    ("a watch that is not told of a revision", |it, at| {
        // The watch receives a later revision, so no earlier one may be missing.
        let (first, _) = two_with_events(it, at)?;
        it.received(first).events.clear();
        Some(())
    }),
    ("a watch that is told half of a transaction", |it, at| {
        with_events(it, at).into_iter().find_map(|event| {
            let events = &mut it.received(event).events;
            let twin =
                events.windows(2).position(|pair| pair[0].kv.modified == pair[1].kv.modified);
            events.remove(twin?);
            Some(())
        })
    }),
    ("a watch that is told in the wrong order", |it, at| {
        let (first, second) = two_with_events(it, at)?;
        let received = it.received(first).clone();
        let received = std::mem::replace(it.received(second), received);
        *it.received(first) = received;
        Some(())
    }),
    ("a watch that is told twice", |it, at| {
        let (first, second) = two_with_events(it, at)?;
        let again = it.received(first).events.clone();
        it.received(second).events.splice(0..0, again);
        Some(())
    }),
    ("a watch that is told of another value", |it, at| {
        let put = received_put(it, at)?;
        let event = &mut it.received(put.0).events[put.1];
        event.kv.value = Some("never".into());
        Some(())
    }),
    ("a watch that is told of a deletion that was a put", |it, at| {
        let EtcdOp::Watch(watch) = &it.calls[at].op else { return None };
        (!watch.filters.contains(&WatchFilter::NoDelete)).then_some(())?;
        let put = received_put(it, at)?;
        it.received(put.0).events[put.1].kind = WatchEventKind::Delete;
        Some(())
    }),
    ("a watch that is told of another key", |it, at| {
        let put = received_put(it, at)?;
        it.received(put.0).events[put.1].kv.key = "~another".into();
        Some(())
    }),
    ("a watch that is told another previous value", |it, at| {
        with_events(it, at).into_iter().find_map(|event| {
            let mut events = it.received(event).events.iter_mut();
            let before = events.find_map(|event| event.prev_kv.as_mut()?.as_mut())?;
            before.value = Some("never".into());
            Some(())
        })
    }),
    ("a watch that is told of what its store has not reached", |it, at| {
        let event = *with_events(it, at).first()?;
        let received = it.received(event);
        let newest = received.events.last()?.kv.modified?;
        received.revision = Some(Revision(newest.0 - 1));
        Some(())
    }),
    ("a watch that is said to be further than it is", |it, at| {
        // The notification claims a revision whose events arrive only later.
        let all = it.calls[at].received.clone();
        let progress = all.iter().position(|&event| it.received(event).progress)?;
        let later = all[progress..].iter().find(|&&event| !it.received(event).events.is_empty())?;
        let revision = it.received(*later).events.first()?.kv.modified;
        it.received(all[progress]).revision = revision;
        Some(())
    }),
    ("a watch that is told before the write was asked for", |it, at| {
        // The last response arrives just after the watch was opened.
        let last = *with_events(it, at).last()?;
        let revision = it.received(last).events.first()?.kv.modified?;
        let start = it.calls[at].invoked;
        let mut writers = (0..it.calls.len()).filter(|&index| {
            matches!(it.calls[index].op, EtcdOp::Put(_)) && it.revision(index) == Some(revision.0)
        });
        let writer = writers.next()?;
        (it.calls[writer].invoked > start).then_some(())?;
        // All other responses are removed, so that the order stays right.
        let mut event = it.events[last].clone();
        event.time.0 = start;
        for received in it.calls[at].received.clone().into_iter().rev() {
            it.events.remove(received);
        }
        let id = it.calls[at].id;
        let begun = it.events.iter().position(|event| event.is_of(id))?;
        it.events.insert(begun + 1, event);
        Some(())
    }),
];

/// The events in which a watch received changes; none if any response is a fragment.
fn with_events(it: &mut EditableHistory, at: usize) -> Vec<usize> {
    let received = it.calls[at].received.clone();
    if received.iter().any(|&event| it.received(event).fragment) {
        return Vec::new();
    }
    received.into_iter().filter(|&event| !it.received(event).events.is_empty()).collect()
}

fn two_with_events(it: &mut EditableHistory, at: usize) -> Option<(usize, usize)> {
    match with_events(it, at)[..] {
        [first, second, ..] => Some((first, second)),
        _ => None,
    }
}

/// An acknowledged put that a watch received: the event, and the index of the change in it.
fn received_put(it: &mut EditableHistory, at: usize) -> Option<(usize, usize)> {
    with_events(it, at).into_iter().find_map(|event| {
        let puts = &it.received(event).events;
        let put = puts.iter().position(|event| event.kind == WatchEventKind::Put)?;
        Some((event, put))
    })
}

trait Of {
    fn is_of(&self, id: quorate_history::OperationId) -> bool;
}

impl Of for quorate_history::Event {
    fn is_of(&self, asked: quorate_history::OperationId) -> bool {
        matches!(self.kind, quorate_history::EventKind::Operation { id, .. } if id == asked)
    }
}
