//! Promises to watch streams that have flow control credit. `WatchPrefix` checks the events.

use std::collections::BTreeMap;

use quorate_member::{Input, Member, StreamRequest, StreamResponse};
use quorate_mvcc::{StreamId, WatchId, WatchNews};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};

#[derive(Debug, Default)]
pub(super) struct Watches(BTreeMap<StreamId, Stream>);

#[derive(Debug, Default)]
struct Stream {
    /// The flow control window in bytes, and since when it is open.
    window: i64,
    open_since: Instant,
    /// The sum of the positions of the lagging watches, and when it last changed.
    behind: (i64, Instant),
    /// When each watch last got a response, and whether that was other than `Created`.
    responses: BTreeMap<WatchId, (Instant, bool)>,
}

impl Watches {
    pub(super) fn note_input(&mut self, input: &Input, now: Instant) {
        match input {
            Input::Watch { stream, request: StreamRequest::Room(bytes) } => {
                let stream = self.0.entry(*stream).or_default();
                if stream.window <= 0 {
                    stream.open_since = now;
                }
                stream.window = stream.window.saturating_add_unsigned(*bytes);
            }
            Input::Watch { stream, request: StreamRequest::Close } => drop(self.0.remove(stream)),
            _ => {}
        }
    }

    /// `None` ends the stream.
    pub(super) fn note_response(
        &mut self,
        id: StreamId,
        sent: Option<&StreamResponse>,
        clock: &mut Clock,
    ) {
        let (Some(stream), Some(StreamResponse { response, .. })) = (self.0.get_mut(&id), sent)
        else {
            return drop(self.0.remove(&id));
        };
        stream.window -= response.size() as i64;
        let is_news = !matches!(response.news, WatchNews::Created);
        if let Some((since, true)) = stream.responses.insert(response.watch, (clock.now, is_news))
            && matches!(response.news, WatchNews::Progress)
            && response.watch != WatchId::ALL
        {
            clock.check_not_early(Promise::NotifyProgress, since);
        }
    }

    pub(super) fn check(&mut self, member: &Member, blocked_at: Instant, clock: &mut Clock) {
        let (watches, head) = (member.watches(), member.store().revision());
        for (id, stream) in self.0.iter_mut().filter(|(_, stream)| stream.window > 0) {
            let progress = |watch: &WatchId| {
                let next = watches.position(*id, *watch).filter(|next| *next <= head)?;
                Some((next.0 << 32) + i64::from(watches.passed_changes(*id, *watch)))
            };
            let behind = stream.responses.keys().filter_map(progress).sum();
            if stream.behind.0 != behind {
                stream.behind = (behind, clock.now);
            }
            let since = stream.open_since.max(stream.behind.1).max(blocked_at);
            if behind > 0 {
                clock.check_not_late(Promise::DeliverEvents, since);
                continue;
            }
            for (_, watch, request) in watches.requests().filter(|it| it.0 == *id && it.2.progress)
            {
                let (last, is_news) = stream.responses.entry(watch).or_default();
                // A watch of future revisions gets no notifications.
                if request.start > Some(head) {
                    (*last, *is_news) = (clock.now, false);
                }
                clock.check_not_late(Promise::NotifyProgress, since.max(*last));
            }
        }
    }
}
