//! The watch streams of one member: which watches are created, refused or canceled, which events
//! and notifications they get, and why a stream ends.
//!
//! A stream's requests wait, in their order, until the member has caught up and can know the stream's
//! token. Existing watches belong to the user, and outlive the token.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use quorate_auth::{Error as AuthError, Identity};
use quorate_drill_kit::Checked;
use quorate_member::{Error, Input, Output, Request, StreamRequest};
use quorate_mvcc::{
    CancelReason, KeyValue, RangeRequest, Revision, StreamId, WatchId, WatchNews, WatchRequest,
    WatchResponse,
};
use quorate_oracle::etcd_model::{Kind, Model, contains};
use quorate_raft::LogIndex;

use super::facts::{ClientDrillStep, TICK, is_issued_after};
use crate::harness::State;

/// A member may limit the waiting requests of one stream, but a client needs room for some watches.
pub(super) const MIN_WAITING_PER_STREAM: usize = 16;

#[derive(Default)]
pub(super) struct Streams {
    pub(super) open: BTreeMap<StreamId, Stream>,
}

#[derive(Default)]
pub(super) struct Stream {
    token: Option<String>,
    user: Option<Identity>,
    pub(super) waiting: VecDeque<StreamRequest>,
    waits_since: u64,
    pub(super) watches: BTreeMap<WatchId, Watch>,
    awaits_progress: bool,
    /// Requests for progress that overlap may get one answer, or one each.
    has_repeated_progress: bool,
    pub(super) has_ended: bool,
    /// The responses that the present step owes, without events and progress.
    due: VecDeque<(WatchId, WatchNews)>,
    due_error: Option<Error>,
}

pub(super) struct Watch {
    request: WatchRequest,
    /// The watch has all events before this revision.
    next: Revision,
    notified_at: Option<u64>,
    /// When it last had a response, or a cause to get no notification of progress.
    idle_since: u64,
}

impl Streams {
    pub(super) fn check(&mut self, step: &ClientDrillStep<'_>) -> Checked {
        if let Some(Input::Watch { stream, request }) = step.input {
            self.note_request(*stream, request, step);
        }
        let is_full = self.waiting() > step.config.max_waiting_requests;
        self.open.iter_mut().for_each(|(id, stream)| stream.follow(*id, is_full, step));
        for output in &step.record.outputs {
            let Output::Watch { stream, result } = output else { continue };
            let result = result.as_ref().map(|it| &it.response);
            let is_due = self.open.get_mut(stream).is_some_and(|it| it.take(result, step));
            step.require(is_due, "wrong-watch-response", || {
                format!("sends stream {} a wrong response\n{result:?}", stream.0)
            })?;
        }
        self.open.iter().try_for_each(|(id, stream)| stream.check_nothing_due(*id, step))?;
        step.require(
            self.waiting() <= step.config.max_waiting_requests,
            "streams-overfull",
            || "lets too many requests of streams wait".to_owned(),
        )?;
        let watches: usize = self.open.values().map(|stream| stream.watches.len()).sum();
        let kept = step.member.watches();
        let is_right = kept.len() == watches && kept.stream_count() <= self.open.len();
        step.require(is_right, "watches-left", || {
            "keeps other watches or streams than its clients have".to_owned()
        })
    }

    /// Whether a stream lacks an event of the model, or the answer to a request for progress.
    pub(super) fn lag(&self, model: &Model) -> bool {
        let lacks_event = |watch: &Watch| watch.unsent(model).next().is_some();
        self.open.values().any(|it| it.awaits_progress || it.watches.values().any(lacks_event))
    }

    fn waiting(&self) -> usize {
        self.open.values().map(|stream| stream.waiting.len()).sum()
    }

    fn note_request(&mut self, id: StreamId, request: &StreamRequest, step: &ClientDrillStep<'_>) {
        let stream = self.open.entry(id).or_default();
        match request {
            StreamRequest::Close => drop(self.open.remove(&id)),
            StreamRequest::Room(_) => {}
            _ if stream.has_ended => {}
            _ => {
                if stream.waiting.is_empty() {
                    stream.waits_since = step.now;
                }
                stream.waiting.push_back(request.clone());
                stream.serve(&step.before, step);
            }
        }
    }
}

impl Watch {
    fn unsent<'a>(&self, model: &'a Model) -> impl Iterator<Item = &'a KeyValue> {
        let first = model.events.partition_point(|it| it.kv.mod_revision < self.next);
        let changes = model.events[first..].iter().map(|it| &it.kv);
        changes.filter(|kv| contains((&self.request.key, &self.request.range_end), &kv.key))
    }
}

impl Stream {
    fn follow(&mut self, id: StreamId, is_full: bool, step: &ClientDrillStep<'_>) {
        let error = step.record.outputs.iter().find_map(|output| match output {
            Output::Watch { stream, result: Err(error) } if *stream == id => Some(*error),
            _ => None,
        });
        let is_due = step.now - self.waits_since >= step.config.request_timeout_ns;
        let is_long = self.waiting.len() > MIN_WAITING_PER_STREAM;
        match error.filter(|_| !self.waiting.is_empty()) {
            Some(error @ Error::TimedOut) if is_due => self.end(error),
            Some(error @ Error::TooManyRequests) if is_full || is_long => self.end(error),
            _ => {}
        }
        // A member never has the states that a snapshot skips.
        let restored = step.has_restored().then(|| step.member.view().snapshot.index);
        let applied = step.applied().iter().filter(|it| {
            Some(it.index) > restored
                && matches!(it.request, Request::Auth(_) | Request::Alarm(_))
                && Kind::of(&it.request) != Kind::Authenticate
        });
        let mut changes = restored.into_iter().chain(applied.map(|it| it.index)).peekable();
        // It serves the requests that have waited as soon as it has applied what it can without a read.
        for pause in &step.record.applied_at_reads {
            while let Some(index) = changes.next_if(|index| index <= pause) {
                self.recheck(index, &step.facts.log.model);
            }
            self.serve_at(*pause, step);
        }
        changes.for_each(|index| self.recheck(index, &step.facts.log.model));
        self.serve(step.after, step);
        if step.after.has_watch_behind || step.facts.has_rot || step.now == step.facts.resumed_at {
            self.watches.values_mut().for_each(|watch| watch.idle_since = step.now);
        }
    }

    fn serve(&mut self, member: &State, step: &ClientDrillStep<'_>) {
        if member.is_caught_up {
            self.serve_at(member.applied, step);
        }
    }

    fn serve_at(&mut self, at: LogIndex, step: &ClientDrillStep<'_>) {
        while !(step.facts.log.has_auth(at) && is_issued_after(self.token.as_deref(), at))
            && let Some(request) = self.waiting.pop_front()
        {
            match request {
                StreamRequest::Identify(token) => self.token = Some(token),
                StreamRequest::Create(request) => self.create(request, at, step),
                StreamRequest::Cancel(id) => self.cancel(id, CancelReason::Asked),
                _ if self.awaits_progress => self.has_repeated_progress = true,
                _ => self.awaits_progress = true,
            }
        }
    }

    fn create(&mut self, request: WatchRequest, at: LogIndex, step: &ClientDrillStep<'_>) {
        let model = &step.facts.log.model;
        let id = request.id.expect("the drill names its watches");
        let reason = match self
            .identify(at, model)
            .and_then(|user| model.admit(at, user.as_ref(), &read_of(&request)))
        {
            Ok(()) => {
                let next = request.start.unwrap_or(model.state(at).revision.next());
                self.watches
                    .insert(id, Watch { request, next, notified_at: None, idle_since: step.now });
                return self.due.push_back((id, WatchNews::Created));
            }
            Err(Error::Auth(AuthError::InvalidToken)) => CancelReason::InvalidToken,
            Err(Error::Auth(AuthError::UserEmpty)) => CancelReason::NoToken,
            Err(Error::Auth(_)) => CancelReason::NotPermitted,
            Err(error) => return self.end(error),
        };
        self.due.push_back((WatchId::ALL, WatchNews::Canceled(reason)));
    }

    fn recheck(&mut self, at: LogIndex, model: &Model) {
        let auth = &model.state(at).auth;
        for (id, read) in
            Vec::from_iter(self.watches.iter().map(|(id, it)| (*id, read_of(&it.request))))
        {
            let user = match self.user.clone().filter(|user| auth.keeps_watches_of(user)) {
                Some(user) => Ok(Some(Identity { revision: auth.revision(), ..user })),
                None => self.identify(at, model),
            };
            match user.and_then(|user| model.admit(at, user.as_ref(), &read)) {
                Ok(()) => {}
                Err(Error::Auth(AuthError::PermissionDenied)) => {
                    self.cancel(id, CancelReason::NotPermitted)
                }
                Err(error) => return self.end(error),
            }
        }
    }

    fn identify(&mut self, at: LogIndex, model: &Model) -> Result<Option<Identity>, Error> {
        let user = model.identify(at, self.token.as_deref())?;
        self.user = user.clone().or(self.user.take());
        Ok(user)
    }

    fn cancel(&mut self, id: WatchId, reason: CancelReason) {
        if self.watches.remove(&id).is_some() {
            self.due.push_back((id, WatchNews::Canceled(reason)));
        }
    }

    fn end(&mut self, error: Error) {
        *self = Stream { has_ended: true, due_error: Some(error), ..Stream::default() };
    }

    /// Whether the stream expects a response.
    fn take(&mut self, result: Result<&WatchResponse, &Error>, step: &ClientDrillStep<'_>) -> bool {
        let WatchResponse { watch: id, news, revision } = match result {
            Err(error) => return self.due_error.take() == Some(*error),
            // The end of a stream may overtake the other responses of its step.
            Ok(_) if self.has_ended => return self.due_error.is_some(),
            Ok(response) => response,
        };
        let is_complete =
            |it: &Watch| it.unsent(&step.facts.log.model).all(|kv| kv.mod_revision > *revision);
        match (news, self.watches.get_mut(id)) {
            (WatchNews::Canceled(CancelReason::Compacted(first)), _) => {
                self.due.retain(|(canceled, _)| canceled != id);
                *first <= step.member.store().compact_revision()
                    && self.watches.remove(id).is_none_or(|watch| watch.next <= *first)
            }
            (WatchNews::Created | WatchNews::Canceled(_), _) => {
                self.due.pop_front() == Some((*id, news.clone()))
            }
            (WatchNews::Progress, _) if *id == WatchId::ALL => {
                let is_asked =
                    std::mem::take(&mut self.awaits_progress) || self.has_repeated_progress;
                // A watch whose creation is not confirmed yet may be younger than this answer.
                is_asked && (!self.due.is_empty() || self.watches.values().all(is_complete))
            }
            (_, None) => self.due.iter().any(|(canceled, _)| canceled == id),
            (WatchNews::Progress, Some(watch)) => {
                watch.idle_since = step.now;
                let last =
                    watch.notified_at.replace(step.now).filter(|it| *it > step.facts.resumed_at);
                let is_paced =
                    last.is_none_or(|it| step.now - it >= step.config.watch_progress_ns / 2);
                watch.request.progress && is_paced && is_complete(watch)
            }
            (WatchNews::Events { events, .. }, Some(watch)) => events.last().is_some_and(|last| {
                let due = watch
                    .unsent(&step.facts.log.model)
                    .take_while(|kv| kv.mod_revision <= last.kv.mod_revision);
                let is_right = due.eq(events.iter().map(|it| &it.kv));
                watch.next = last.kv.mod_revision.next();
                watch.idle_since = step.now;
                is_right
            }),
        }
    }

    fn check_nothing_due(&self, StreamId(id): StreamId, step: &ClientDrillStep<'_>) -> Checked {
        step.require(
            self.due.is_empty() && self.due_error.is_none(),
            "missing-watch-response",
            || {
                format!(
                    "owes stream {id} a response\n{:?}",
                    self.due_error.map_or(Ok(&self.due), Err)
                )
            },
        )?;
        let is_overdue = step.is_well_past(self.waits_since, step.config.request_timeout_ns);
        step.require(self.waiting.is_empty() || !is_overdue, "late-timeout", || {
            format!("does not time out stream {id}")
        })?;
        // As in etcd, a watch gets no notification for the interval in which it has had an event.
        let wait = step.config.watch_progress_ns.saturating_add(TICK).saturating_mul(2);
        let is_late = |it: &Watch| it.request.progress && step.is_well_past(it.idle_since, wait);
        step.require(!self.watches.values().any(is_late), "late-progress", || {
            format!("does not notify an idle watch of stream {id}")
        })
    }
}

/// The read whose permission a watch needs. The empty key means the smallest possible one.
fn read_of(watch: &WatchRequest) -> Request {
    let key = watch.key.clone().max(Bytes::from_static(&[0]));
    Request::Range(RangeRequest {
        key,
        range_end: watch.range_end.clone(),
        ..RangeRequest::default()
    })
}
