//! Invariant 26: Each watch was sent exactly the matching events, in order, up to the revision that
//! its member reports for it.
//!
//! The reference model says what each revision changed.

use std::collections::{BTreeMap, VecDeque};

use quorate_member::StreamRequest;
use quorate_mvcc::{
    CancelReason, ChangeEvent, EventKind, Revision, StreamId, WatchId, WatchNews, WatchRequest,
    WatchResponse, Watches,
};
use quorate_oracle::etcd_model::{Model, contains};
use quorate_raft::LogIndex;

use crate::invariants::{Checked, MemberStep, ensure};

pub(super) const NAME: &str = "WatchPrefix";
pub(super) const STATEMENT: &str =
    "each watcher was told exactly the changes that it asked for, in order, up to where it is";

/// The streams of one member since its start.
#[derive(Debug, Default)]
pub(crate) struct WatchPrefix {
    /// Each stream's create requests that have no response yet.
    requested: BTreeMap<StreamId, VecDeque<WatchRequest>>,
    watches: BTreeMap<(StreamId, WatchId), WatchState>,
}

#[derive(Debug)]
struct WatchState {
    request: WatchRequest,
    /// The watch was sent all events before this revision.
    next: Revision,
    /// The events of a fragmented response so far.
    part: Vec<ChangeEvent>,
}

impl WatchPrefix {
    pub(super) fn check(&mut self, step: &MemberStep<'_>, model: &Model) -> Checked {
        let MemberStep { change, node, .. } = *step;
        let (member, all_events) = (change.member, &model.events);
        if change.booted {
            *self = WatchPrefix::default();
        }
        let activity = &node.activity;
        for (stream, request) in &activity.watch_requests {
            match request {
                StreamRequest::Create(watch) => {
                    self.requested.entry(*stream).or_default().push_back(watch.clone());
                }
                StreamRequest::Close => {
                    self.requested.remove(stream);
                    self.watches.retain(|(of, _), _| of != stream);
                }
                _ => {}
            }
        }
        let applied = change.before.applied.0..=change.after.applied.0;
        for (stream, response) in &activity.watch_responses {
            // A step may apply several compactions, and answer between them.
            let compacted = applied.clone().map(|at| model.state(LogIndex(at)).compacted);
            self.check_response(member, *stream, response, all_events, &Vec::from_iter(compacted))?;
        }
        if activity.watch_responses.is_empty() && applied.start() == applied.end() {
            return Ok(());
        }
        self.check_positions(member, node.member.watches(), all_events)
    }

    fn check_response(
        &mut self,
        member: usize,
        stream: StreamId,
        response: &WatchResponse,
        all_events: &[ChangeEvent],
        compacted: &[Revision],
    ) -> Checked {
        if response.news == WatchNews::Created {
            let requested = self.requested.get_mut(&stream).and_then(VecDeque::pop_front);
            let request = requested.expect("a watch is confirmed that was asked for");
            let next = request.start.unwrap_or(response.revision.next());
            let watched = WatchState { request, next, part: Vec::new() };
            self.watches.insert((stream, response.watch), watched);
            return Ok(());
        }
        let is_for_all = response.watch == WatchId::ALL && response.news == WatchNews::Progress;
        let is_meant = |of, watch| of == stream && (is_for_all || watch == response.watch);
        for ((_, watch), watched) in self.watches.iter_mut().filter(|(it, _)| is_meant(it.0, it.1))
        {
            let who = || format!("n{member} told watch {} of stream {}", watch.0, stream.0);
            watched.take_response(response, all_events, compacted, &who)?;
        }
        if matches!(response.news, WatchNews::Canceled(_)) {
            if response.watch == WatchId::ALL {
                // The member refused the watch.
                self.requested.get_mut(&stream).and_then(VecDeque::pop_front);
            }
            self.watches.remove(&(stream, response.watch));
        }
        Ok(())
    }

    /// No watch's position is past an event that it was not sent.
    fn check_positions(
        &mut self,
        member: usize,
        open: &Watches,
        all_events: &[ChangeEvent],
    ) -> Checked {
        for ((stream, watch), watched) in &mut self.watches {
            let Some(position) = open.position(*stream, *watch) else { continue };
            let through = Revision(position.0 - 1);
            let missing = watched.expected(all_events, through).next().is_some();
            ensure(!missing, NAME, "position-ahead", &[&member, &position, &watched.next], || {
                format!(
                    "n{member} skips events of a watch\n  it takes watch {} of stream {} to be at \
                     revision {position}, but has sent only the events before revision {}, and \
                     more of them match",
                    watch.0, stream.0, watched.next
                )
            })?;
            watched.next = watched.next.max(position);
        }
        Ok(())
    }
}

impl WatchState {
    fn wants(&self, event: &ChangeEvent) -> bool {
        let WatchRequest { key, range_end, no_put, no_delete, .. } = &self.request;
        contains((key, range_end), &event.kv.key)
            && !(if event.kind == EventKind::Put { *no_put } else { *no_delete })
    }

    /// The events up to a revision that the watch has yet to receive.
    fn expected<'a>(
        &self,
        all_events: &'a [ChangeEvent],
        through: Revision,
    ) -> impl Iterator<Item = &'a ChangeEvent> {
        let unsent =
            &all_events[all_events.partition_point(|event| event.kv.mod_revision < self.next)..];
        let due = unsent.iter().take_while(move |event| event.kv.mod_revision <= through);
        due.filter(|event| self.wants(event))
    }

    fn take_response(
        &mut self,
        response: &WatchResponse,
        all_events: &[ChangeEvent],
        compacted: &[Revision],
        who: &dyn Fn() -> String,
    ) -> Checked {
        match &response.news {
            WatchNews::Created => unreachable!("it was seen to"),
            WatchNews::Events { events, is_fragment } => {
                self.part.extend(events.iter().map(|event| ChangeEvent::clone(event)));
                if *is_fragment {
                    return Ok(());
                }
                let sent = std::mem::take(&mut self.part);
                let revisions: Vec<_> = sent.iter().map(|event| event.kv.mod_revision.0).collect();
                let last = Revision(revisions.last().copied().unwrap_or_default());
                ensure(
                    revisions.is_sorted() && last >= self.next,
                    NAME,
                    "events-out-of-order",
                    &[&last, &self.next],
                    || {
                        format!(
                            "{} of revisions {revisions:?}, where revision {} was next",
                            who(),
                            self.next
                        )
                    },
                )?;
                let mut expected: Vec<_> = self.expected(all_events, last).cloned().collect();
                let keeps = self.request.prev_kv;
                for (sent, expected) in sent.iter().zip(&mut expected) {
                    let may_lack =
                        Some(&sent.kv.mod_revision) <= compacted.last() && sent.prev_kv.is_none();
                    if !keeps || may_lack {
                        expected.prev_kv = None;
                    }
                }
                ensure(sent == expected, NAME, "wrong-events", &[&self.next, &last], || {
                    format!("{} of {}, not of {}", who(), list(&sent), list(&expected))
                })?;
                self.next = last.next();
            }
            WatchNews::Progress => {
                let through = response.revision;
                let early = self.request.start.filter(|start| *start > through);
                ensure(
                    early.is_none(),
                    NAME,
                    "progress-before-start",
                    &[&through, &early],
                    || {
                        let start = early.unwrap_or_default();
                        format!(
                            "{} that it is at revision {through}, and asked from {start} on",
                            who()
                        )
                    },
                )?;
                let left: Vec<_> = self.expected(all_events, through).cloned().collect();
                ensure(left.is_empty(), NAME, "progress-ahead", &[&through, &self.next], || {
                    let left = list(&left);
                    format!(
                        "{} that it is at revision {through}, and was not told of {left}",
                        who()
                    )
                })?;
                self.next = self.next.max(through.next());
            }
            WatchNews::Canceled(CancelReason::Compacted(oldest)) => {
                ensure(
                    self.next < *oldest && compacted.contains(oldest),
                    NAME,
                    "needless-cancel",
                    &[&oldest, &self.next],
                    || {
                        format!(
                            "{} that revision {oldest} is the oldest, where it needs revision {} and \
                         {} was compacted",
                            who(),
                            self.next,
                            compacted.last().copied().unwrap_or_default()
                        )
                    },
                )?;
            }
            WatchNews::Canceled(_) => {}
        }
        Ok(())
    }
}

fn list(events: &[ChangeEvent]) -> String {
    let names = events.iter().map(|event| {
        let sign = if event.kind == EventKind::Put { '+' } else { '-' };
        let key = String::from_utf8_lossy(&event.kv.key);
        let previous = event.prev_kv.as_ref().map(|kv| format!(" after {}", kv.mod_revision));
        format!("{}:{key}{sign}{}", event.kv.mod_revision, previous.unwrap_or_default())
    });
    format!("[{}]", names.collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_mvcc::KeyValue;

    use super::*;

    const STREAM: StreamId = StreamId(4);

    fn put(revision: i64, key: &'static str, before: i64) -> ChangeEvent {
        let kv = |revision| KeyValue {
            key: key.into(),
            mod_revision: Revision(revision),
            ..KeyValue::default()
        };
        let prev_kv = (before > 0).then(|| kv(before));
        ChangeEvent { kind: EventKind::Put, kv: kv(revision), prev_kv }
    }

    /// Revisions 2 to 5: a, then a and b at once, then c, then a.
    fn all_events() -> Vec<ChangeEvent> {
        vec![put(2, "a", 0), put(3, "a", 2), put(3, "b", 0), put(4, "c", 0), put(5, "a", 3)]
    }

    fn events(events: &[ChangeEvent]) -> WatchNews {
        let events = events.iter().cloned().map(Arc::new).collect();
        WatchNews::Events { events, is_fragment: false }
    }

    /// The verdict when a watch of a and b, from revision 2 on, hears all this at revision 5.
    fn judge(news: impl IntoIterator<Item = WatchNews>) -> Result<(), String> {
        let mut watches = WatchPrefix::default();
        let request = WatchRequest {
            key: "a".into(),
            range_end: "c".into(),
            start: Some(Revision(2)),
            prev_kv: true,
            ..WatchRequest::default()
        };
        watches.requested.entry(STREAM).or_default().push_back(request);
        for news in [WatchNews::Created].into_iter().chain(news) {
            let response = WatchResponse { watch: WatchId(1), revision: Revision(5), news };
            let heard = watches.check_response(0, STREAM, &response, &all_events(), &[Revision(2)]);
            heard.map_err(|violation| violation.symptom.text)?;
        }
        Ok(())
    }

    #[test]
    fn watch_events_may_come_in_any_batches_of_whole_revisions() {
        let [two, three, five] =
            [vec![put(2, "a", 0)], vec![put(3, "a", 2), put(3, "b", 0)], vec![put(5, "a", 3)]];
        let all = [two.clone(), three.clone(), five.clone()];
        let portions = all.iter().map(|portion| events(portion)).chain([WatchNews::Progress]);
        assert_eq!(judge(portions), Ok(()));
        assert_eq!(judge([events(&all.concat())]), Ok(()));
        let canceled = WatchNews::Canceled(CancelReason::Compacted(Revision(2)));
        assert!(judge([canceled]).is_err(), "it needs nothing that was compacted");
        let canceled = WatchNews::Canceled(CancelReason::Compacted(Revision(3)));
        assert!(judge([canceled]).is_err(), "there was no such compaction");
    }

    #[test]
    fn watch_prefix_reports_missing_repeated_torn_and_different_events() {
        let wrong = [
            ("left out", vec![events(&[put(2, "a", 0), put(5, "a", 3)])]),
            ("torn", vec![events(&[put(2, "a", 0), put(3, "a", 2)])]),
            ("twice", vec![events(&[put(2, "a", 0)]), events(&[put(2, "a", 0)])]),
            ("not asked for", vec![events(&[put(2, "a", 0)]), events(&[put(4, "c", 0)])]),
            ("another before", vec![events(&[put(2, "a", 1)])]),
            ("nothing before", vec![events(&[put(2, "a", 0), put(3, "a", 0), put(3, "b", 0)])]),
            ("not so far", vec![events(&[put(2, "a", 0)]), WatchNews::Progress]),
        ];
        for (what, news) in wrong {
            assert!(judge(news).is_err(), "{what}");
        }
    }
}
