//! The watch streams of one member: in which step each watch is created, refused or canceled, and
//! when a stream ends.
//!
//! A stream's requests wait, in their order, until the member has caught up and can know the stream's
//! token. Existing watches belong to the user, and outlive the token.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use quorate_auth::{Error as AuthError, Identity};
use quorate_drill::Checked;
use quorate_member::{Error, Input, Output, Request, StreamRequest, Timer};
use quorate_mvcc::{
    CancelReason, RangeRequest, Revision, StreamId, WatchId, WatchNews, WatchRequest, WatchResponse,
};
use quorate_oracle::etcd_model::{Kind, Model, contains};
use quorate_raft::LogIndex;

use super::step::{Condition, Step, is_issued_after};

/// How many requests of one stream may wait.
pub(super) const MAX_WAITING_PER_STREAM: usize = 256;

#[derive(Default)]
pub(super) struct Streams {
    pub(super) open: BTreeMap<StreamId, Stream>,
    is_timer_set: bool,
}

#[derive(Default)]
pub(super) struct Stream {
    token: Option<String>,
    user: Option<Identity>,
    pub(super) waiting: VecDeque<StreamRequest>,
    deadline: u64,
    pub(super) watches: BTreeMap<WatchId, Watch>,
    awaits_progress: bool,
    pub(super) has_ended: bool,
    /// The responses that the present step owes, without events and progress.
    due: VecDeque<(WatchId, WatchNews)>,
    due_error: Option<Error>,
}

pub(super) struct Watch {
    request: WatchRequest,
    /// The watch has all events before this revision.
    next: Revision,
    /// The time of its last progress notification, if it has been idle since.
    notified_at: Option<u64>,
}

impl Streams {
    pub(super) fn check(&mut self, step: &Step<'_>) -> Checked {
        if let Some(Input::Watch { stream, request }) = step.input {
            self.note_request(*stream, request, step);
            // With room for all of the drill's history, one turn is enough.
            let may_lag = step.has_rot
                || step.before.has_watch_behind
                || step.config.watches != Default::default();
            step.require(may_lag || !step.after.has_watch_behind, "watch-not-begun", || {
                "does not begin to send a new watch its events at once".to_owned()
            })?;
        }
        self.open.values_mut().for_each(|stream| stream.follow(step));
        self.is_timer_set &= !step.began_with(Timer::Watches);
        for output in step.outputs {
            match output {
                Output::Watch { stream, result } => {
                    let result = result.as_ref().map(|it| &it.response);
                    let is_due = self.open.get_mut(stream).is_some_and(|it| it.take(result, step));
                    step.require(is_due, "wrong-watch-response", || {
                        format!("sends {stream:?} {result:?}")
                    })?;
                }
                Output::SetTimer(Timer::Watches) => {
                    let was_set = std::mem::replace(&mut self.is_timer_set, true);
                    step.require(!was_set, "watches-put-off", || {
                        "restarts the timer of its lagging watches".to_owned()
                    })?;
                }
                _ => {}
            }
        }
        self.open.iter().try_for_each(|(id, stream)| stream.check_nothing_due(*id, step))?;
        let watches: usize = self.open.values().map(|stream| stream.watches.len()).sum();
        let kept = step.member.watches();
        step.require(
            kept.len() == watches && kept.stream_count() <= self.open.len(),
            "watches-left",
            || {
                format!(
                    "keeps {} watches of {} streams, where clients have {watches}",
                    kept.len(),
                    kept.stream_count()
                )
            },
        )
    }

    /// A stream that lacks an event of the model, or the answer to a request for progress.
    pub(super) fn lagging(&self, model: &Model) -> Option<StreamId> {
        let lacks_event = |watch: &Watch| {
            let mut unsent =
                model.events.iter().rev().take_while(|it| it.kv.mod_revision >= watch.next);
            unsent.any(|it| contains((&watch.request.key, &watch.request.range_end), &it.kv.key))
        };
        let lags =
            |stream: &Stream| stream.awaits_progress || stream.watches.values().any(lacks_event);
        self.open.iter().find(|(_, stream)| lags(stream)).map(|(id, _)| *id)
    }

    fn note_request(&mut self, id: StreamId, request: &StreamRequest, step: &Step<'_>) {
        let waiting: usize = self.open.values().map(|stream| stream.waiting.len()).sum();
        let stream = self.open.entry(id).or_default();
        match request {
            StreamRequest::Close => drop(self.open.remove(&id)),
            StreamRequest::Room(_) => {}
            _ if stream.has_ended => {}
            _ => {
                if stream.waiting.is_empty() {
                    stream.deadline = step.now + step.config.request_timeout_ns;
                }
                stream.waiting.push_back(request.clone());
                stream.serve(&step.before, step);
                let is_full = waiting >= step.config.max_waiting_requests
                    || stream.waiting.len() > MAX_WAITING_PER_STREAM;
                if is_full && !stream.waiting.is_empty() {
                    stream.end(Error::TooManyRequests);
                }
            }
        }
    }
}

impl Stream {
    fn follow(&mut self, step: &Step<'_>) {
        if step.began_with(Timer::Upkeep) && !self.waiting.is_empty() && self.deadline <= step.now {
            self.end(Error::TimedOut);
        }
        for entry in step.applied() {
            if matches!(entry.request, Request::Auth(_) | Request::Alarm(_))
                && Kind::of(&entry.request) != Kind::Authenticate
            {
                self.recheck(entry.index, &step.log.model);
            }
        }
        self.serve(&step.after, step);
        if step.after.has_watch_behind || step.after.applied != step.before.applied {
            self.watches.values_mut().for_each(|watch| watch.notified_at = None);
        }
    }

    fn serve(&mut self, member: &Condition, step: &Step<'_>) {
        let at = member.applied;
        while member.is_caught_up
            && !(step.log.has_auth(at) && is_issued_after(self.token.as_deref(), at))
            && let Some(request) = self.waiting.pop_front()
        {
            match request {
                StreamRequest::Identify(token) => self.token = Some(token),
                StreamRequest::Create(request) => self.create(request, at, &step.log.model),
                StreamRequest::Cancel(id) => self.cancel(id, CancelReason::Asked),
                _ => self.awaits_progress = true,
            }
        }
    }

    fn create(&mut self, request: WatchRequest, at: LogIndex, model: &Model) {
        let id = request.id.expect("the drill names its watches");
        let reason = match self
            .identify(at, model)
            .and_then(|user| model.admit(at, user.as_ref(), &read_of(&request)))
        {
            Ok(()) => {
                let next = request.start.unwrap_or(model.state(at).revision.next());
                self.watches.insert(id, Watch { request, next, notified_at: None });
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
    fn take(&mut self, result: Result<&WatchResponse, &Error>, step: &Step<'_>) -> bool {
        let WatchResponse { watch: id, news, .. } = match result {
            Err(error) => return self.due_error.take() == Some(*error),
            // The end of a stream may overtake the other responses of its step.
            Ok(_) if self.has_ended => return self.due_error.is_some(),
            Ok(response) => response,
        };
        match (news, self.watches.get_mut(id)) {
            (WatchNews::Created | WatchNews::Canceled(_), _) => {
                self.due.pop_front() == Some((*id, news.clone()))
            }
            (WatchNews::Progress, _) if *id == WatchId::ALL => {
                std::mem::take(&mut self.awaits_progress)
            }
            (_, None) => self.due.iter().any(|(canceled, _)| canceled == id),
            (WatchNews::Progress, Some(watch)) => {
                let last = watch.notified_at.replace(step.now);
                last.is_none_or(|last| step.now >= last + step.config.watch_progress_ns)
            }
            (WatchNews::Events { events, .. }, Some(watch)) => events.last().is_some_and(|last| {
                watch.notified_at = None;
                std::mem::replace(&mut watch.next, last.kv.mod_revision.next()) < watch.next
            }),
        }
    }

    fn check_nothing_due(&self, id: StreamId, step: &Step<'_>) -> Checked {
        step.require(
            self.due.is_empty() && self.due_error.is_none(),
            "missing-watch-response",
            || format!("owes {id:?} {:?}, and the error {:?}", self.due, self.due_error),
        )?;
        let mut notified = self.watches.values().filter_map(|watch| watch.notified_at);
        let is_late = step.began_with(Timer::Upkeep)
            && notified.any(|last| step.now >= last + step.config.watch_progress_ns);
        step.require(!is_late, "late-progress", || {
            format!("does not notify an idle watch of {id:?}")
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
