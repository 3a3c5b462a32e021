//! Serves clients' watch streams.
//!
//! A client never sees an event that a restart could take back: applied entries are committed and
//! on this member's disk, and the member serves streams only once it has caught up (see
//! [`Member`](crate::Member)). The store's [`Watches`](quorate_mvcc::Watches) track the watched
//! keys and each watch's position.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use quorate_auth::{Error as AuthError, Identity, Tokens};
use quorate_mvcc::{CancelReason, Damage, RangeRequest, Revision, StreamId, WatchRequest, Watches};
use quorate_raft::LogIndex;
use quorate_vfs::Disk;

use crate::action_queue::Actions;
use crate::api::disk_reads::Reader;
use crate::api::error::Error;
use crate::api::inputs_and_outputs::{Output, StreamRequest, StreamResponse, Timer};
use crate::api::request::Request;
use crate::core::Core;
use crate::requests::authentication::{identify, issued_at};
use crate::time::Time;

/// How many requests of one stream may wait, so that one stream cannot use up the shared limit.
const MAX_DEFERRED_PER_STREAM: usize = 256;

#[derive(Debug)]
pub(crate) struct WatchStreams {
    pub(crate) watches: Watches,
    /// The requests of streams that have to wait, until the member has caught up and knows their
    /// users.
    deferred: BTreeMap<StreamId, DeferredRequests>,
    /// The lowest applied index at which a deferred stream can be served.
    ready_at: LogIndex,
    /// The users of the streams that have sent a token.
    users: BTreeMap<StreamId, StreamUser>,
    /// The streams that an error has ended, until the driver closes them. Requests that were
    /// already on their way must not open them again.
    ended: BTreeSet<StreamId>,
    /// A read that an earlier part of the present long write has lacked.
    lacked_by_part: Option<Damage>,
    /// Whether [`Timer::Watches`] is set.
    timer_runs: bool,
    /// When idle watches last got a progress notification.
    progress_sent_at: Time,
}

/// The requests of a stream that has to wait.
#[derive(Debug)]
struct DeferredRequests {
    requests: VecDeque<StreamRequest>,
    /// When the stream times out.
    deadline: Time,
}

/// The user of a stream.
#[derive(Debug)]
struct StreamUser {
    /// Each new watch needs this token to be valid, as in etcd.
    token: String,
    /// The user for whom the token last stood. Existing watches outlive the token, until this user
    /// is deleted or gets a new password.
    identity: Option<Identity>,
}

impl WatchStreams {
    pub(crate) fn new(watches: Watches) -> WatchStreams {
        WatchStreams {
            watches,
            deferred: BTreeMap::new(),
            ready_at: LogIndex::ZERO,
            users: BTreeMap::new(),
            ended: BTreeSet::new(),
            lacked_by_part: None,
            timer_runs: false,
            progress_sent_at: Time(0),
        }
    }

    /// Handles a request on a stream.
    pub(crate) fn handle(
        &mut self,
        (stream, request): (StreamId, StreamRequest),
        core: &Core,
        tokens: &mut Tokens,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        match request {
            StreamRequest::Close => self.close(stream),
            _ if self.ended.contains(&stream) => {}
            StreamRequest::Room(bytes) => self.watches.add_credit(stream, bytes),
            // A stream's requests are served in their order.
            request if self.deferred.contains_key(&stream) || self.must_wait(stream, core) => {
                self.defer(stream, request, core, actions);
            }
            request => self.serve(stream, request, core, tokens, actions),
        }
        // A stream that waited for credit may have it now, and goes first.
        self.catch_up(core, actions, disk);
    }

    /// Whether a stream has to wait: for the member to catch up, or to learn whose token it has
    /// brought.
    fn must_wait(&self, stream: StreamId, core: &Core) -> bool {
        !core.state.is_caught_up() || self.known_at(stream, core) > core.state.applied
    }

    /// The index that has to be applied before a stream's user is known: the client may have logged
    /// in at a member that is ahead of this one. Zero while authentication is off.
    fn known_at(&self, stream: StreamId, core: &Core) -> LogIndex {
        match self.users.get(&stream) {
            Some(user) if core.state.cluster.auth.is_enabled() => issued_at(Some(&user.token)),
            _ => LogIndex::ZERO,
        }
    }

    fn defer(
        &mut self,
        stream: StreamId,
        request: StreamRequest,
        core: &Core,
        actions: &mut Actions,
    ) {
        let known_at = self.known_at(stream, core);
        let WatchStreams { deferred, ready_at, .. } = self;
        let waiting: usize = deferred.values().map(|deferred| deferred.requests.len()).sum();
        *ready_at = if deferred.is_empty() { known_at } else { known_at.min(*ready_at) };
        let deadline = core.now.after(core.config.request_timeout_ns);
        let of_stream = deferred
            .entry(stream)
            .or_insert_with(|| DeferredRequests { requests: VecDeque::new(), deadline });
        of_stream.requests.push_back(request);
        if waiting >= core.config.max_waiting_requests
            || of_stream.requests.len() > MAX_DEFERRED_PER_STREAM
        {
            self.end(stream, Error::TooManyRequests, actions);
        }
    }

    /// Serves the deferred streams that no longer have to wait.
    pub(crate) fn serve_deferred(
        &mut self,
        core: &Core,
        tokens: &mut Tokens,
        actions: &mut Actions,
    ) {
        let waiting: Vec<_> = self.deferred.keys().copied().collect();
        for stream in waiting {
            // A request may end the stream, or name a user who is not known yet.
            while !self.must_wait(stream, core)
                && let Some(deferred) = self.deferred.get_mut(&stream)
                && let Some(request) = deferred.requests.pop_front()
            {
                self.serve(stream, request, core, tokens, actions);
            }
        }
        self.deferred.retain(|_, deferred| !deferred.requests.is_empty());
        let left = self.deferred.keys().map(|stream| self.known_at(*stream, core));
        self.ready_at = left.min().unwrap_or_default();
    }

    /// Ends the streams that have waited for too long.
    fn expire_deferred(&mut self, core: &Core, actions: &mut Actions) {
        let is_over = |deferred: &DeferredRequests| deferred.deadline <= core.now;
        let deferred = self.deferred.iter().filter(|(_, deferred)| is_over(deferred));
        for stream in deferred.map(|(stream, _)| *stream).collect::<Vec<_>>() {
            self.end(stream, Error::TimedOut, actions);
        }
    }

    fn serve(
        &mut self,
        stream: StreamId,
        request: StreamRequest,
        core: &Core,
        tokens: &mut Tokens,
        actions: &mut Actions,
    ) {
        match request {
            StreamRequest::Identify(token) => {
                let identity = self.users.remove(&stream).and_then(|user| user.identity);
                self.users.insert(stream, StreamUser { token, identity });
            }
            StreamRequest::Create(watch) => {
                match permit(self.identify(stream, core, tokens), &watch, core) {
                    Ok(()) => self.watches.create(stream, watch, &core.state.store),
                    Err(Error::Auth(error)) => self.watches.refuse(stream, refusal(error)),
                    Err(error) => self.end(stream, error, actions),
                }
            }
            StreamRequest::Cancel(watch) => self.watches.cancel(stream, watch, CancelReason::Asked),
            StreamRequest::Progress => self.watches.request_progress(stream),
            StreamRequest::Room(_) | StreamRequest::Close => {
                unreachable!("`handle` serves these requests at once")
            }
        }
    }

    /// The user for whom a stream's token stands now; `None` while authentication is off.
    fn identify(
        &mut self,
        stream: StreamId,
        core: &Core,
        tokens: &mut Tokens,
    ) -> Result<Option<Identity>, Error> {
        let Some(user) = self.users.get_mut(&stream) else { return Ok(None) };
        let identity = identify(tokens, Some(&user.token), core)?;
        if identity.is_some() {
            user.identity.clone_from(&identity);
        }
        Ok(identity)
    }

    /// The user of a stream's existing watches.
    fn watching_user(
        &mut self,
        stream: StreamId,
        core: &Core,
        tokens: &mut Tokens,
    ) -> Result<Option<Identity>, Error> {
        let auth = &core.state.cluster.auth;
        match self.users.get(&stream).and_then(|user| user.identity.as_ref()) {
            Some(known) if auth.is_unchanged_since(&known.user, known.revision) => {
                Ok(Some(Identity { user: known.user.clone(), revision: auth.revision() }))
            }
            _ => self.identify(stream, core, tokens),
        }
    }

    /// Rechecks all watches after a change of users, roles or alarms. Cancels a watch whose user
    /// may no longer read its keys (etcd lets it go on). Ends a stream whose user is deleted or has
    /// a new password, unless a certificate names the user.
    pub(crate) fn recheck(&mut self, core: &Core, tokens: &mut Tokens, actions: &mut Actions) {
        // A deferred stream may be ready now.
        self.ready_at = LogIndex::ZERO;
        let watches = self.watches.requests();
        let watches: Vec<_> =
            watches.map(|(stream, id, watch)| (stream, id, watch.clone())).collect();
        let mut ended = None;
        for (stream, id, watch) in watches {
            if ended == Some(stream) {
                continue;
            }
            match permit(self.watching_user(stream, core, tokens), &watch, core) {
                Ok(()) => {}
                Err(Error::Auth(AuthError::PermissionDenied)) => {
                    self.watches.cancel(stream, id, CancelReason::NotPermitted);
                }
                Err(error) => {
                    self.end(stream, error, actions);
                    ended = Some(stream);
                }
            }
        }
    }

    fn close(&mut self, stream: StreamId) {
        self.deferred.remove(&stream);
        self.users.remove(&stream);
        self.ended.remove(&stream);
        self.watches.close(stream);
    }

    fn end(&mut self, stream: StreamId, error: Error, actions: &mut Actions) {
        self.close(stream);
        self.ended.insert(stream);
        actions.output(Output::Watch { stream, result: Err(error) });
    }

    /// Sends the events of the last transaction, or follows a snapshot that has replaced the store.
    pub(crate) fn follow_store(&mut self, core: &Core, actions: &mut Actions, disk: &dyn Disk) {
        // A watch whose previous value is not cached falls behind, and reads it in its own turn.
        let cached = core.disk_reads.cached(disk);
        let follow = |watches: &mut Watches| {
            let mut damage = watches.follow(&core.state.store, &cached);
            // During a long write, it falls behind only with the last part.
            damage.extend(self.lacked_by_part.take());
            if core.state.store.is_in_long_write() {
                self.lacked_by_part = damage.iter().find(|it| it.is_not_ready()).cloned();
            }
            damage
        };
        for damage in self.watches.retrying_unless_at(None, follow) {
            actions.report_damage(damage);
        }
        // The events go out before any response with a later revision.
        self.send_events(core, actions);
    }

    /// One turn of the watches that are behind.
    fn catch_up(&mut self, core: &Core, actions: &mut Actions, disk: &dyn Disk) {
        if self.watches.is_behind() {
            for damage in self.attempt_turn(core, disk) {
                actions.report_damage(damage);
            }
        }
    }

    /// Watches that lack a read are blocked, as by damage. The reads belong to the position at
    /// which the turn began, so those that have got further ask for theirs in another turn.
    fn attempt_turn(&mut self, core: &Core, disk: &dyn Disk) -> Vec<Damage> {
        let store = &core.state.store;
        let Some(position) = self.watches.prepare_turn(store) else {
            // This only drops the turns of cohorts that are gone.
            return self.watches.take_turn(store, disk);
        };
        let reader = Reader::Watches(position);
        let are_others_reading = core.disk_reads.is_waiting(reader);
        let attempt = core.disk_reads.attempt(reader, disk);
        let turn = |watches: &mut Watches| watches.take_turn(store, &attempt);
        let damage = self.watches.retrying_unless_at(Some(position), turn);
        if damage.iter().any(|damage| !damage.is_not_ready()) {
            attempt.0.note_damage();
        }
        let has_lacked = core.disk_reads.finish(attempt);
        if has_lacked && !self.watches.is_blocked_at(position) {
            core.disk_reads.abandon(reader);
        } else if are_others_reading && !core.disk_reads.is_waiting(reader) {
            // The end of this attempt has dropped their reads, so they have to ask again.
            self.watches.retry_at(position);
        }
        if core.disk_reads.has_waited(reader, core.config.election_timeout_ns) {
            // The read may hang, and other watches of these streams may need none.
            self.watches.release_credit_at(position);
        }
        damage
    }

    /// Lets the watches go on whose reads are done.
    pub(crate) fn resume(
        &mut self,
        position: Revision,
        core: &Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        self.watches.retry_at(position);
        self.catch_up(core, actions, disk);
    }

    pub(crate) fn timer_fired(&mut self, core: &Core, actions: &mut Actions, disk: &dyn Disk) {
        self.timer_runs = false;
        self.catch_up(core, actions, disk);
    }

    /// Times out deferred streams, retries watches that damage blocks, and sends progress
    /// notifications.
    pub(crate) fn run_periodic_tasks(&mut self, core: &Core, actions: &mut Actions) {
        self.expire_deferred(core, actions);
        self.watches.retry();
        if self.progress_sent_at.after(core.config.watch_progress_ns) <= core.now {
            self.progress_sent_at = core.now;
            self.watches.notify_progress();
        }
    }

    fn send_events(&mut self, core: &Core, actions: &mut Actions) {
        let (member, term) = (core.config.id, core.consensus.raft.view().durable.term);
        while let Some((stream, response)) = self.watches.poll() {
            let result = Ok(StreamResponse { member, term, response });
            actions.output(Output::Watch { stream, result });
        }
    }

    /// After each input: serves the streams that had to wait and no longer do, and sends the
    /// responses that are ready.
    pub(crate) fn finish(&mut self, core: &Core, tokens: &mut Tokens, actions: &mut Actions) {
        let is_due = core.state.is_caught_up() && core.state.applied >= self.ready_at;
        if is_due && !self.deferred.is_empty() {
            self.serve_deferred(core, tokens, actions);
        }
        self.send_events(core, actions);
        if self.watches.is_behind() && !self.timer_runs {
            self.timer_runs = true;
            actions.set_timer(Timer::Watches);
        }
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self, open: usize) -> [(&'static str, usize); 4] {
        let WatchStreams {
            watches,
            deferred,
            users,
            ended,
            lacked_by_part,
            ready_at: _,
            timer_runs: _,
            progress_sent_at: _,
        } = self;
        [
            (
                "closed streams of watches",
                (watches.stream_count() + ended.len()).saturating_sub(open),
            ),
            ("users of closed streams", users.len().saturating_sub(open)),
            ("deferred streams", deferred.len()),
            ("reads that a long write lacks", lacked_by_part.iter().count()),
        ]
    }
}

/// Checks that a user may read the watched keys.
fn permit(
    identity: Result<Option<Identity>, Error>,
    watch: &WatchRequest,
    core: &Core,
) -> Result<(), Error> {
    // A watch of the empty key begins with the first one that can exist.
    let first = Bytes::from_static(&[0]);
    let key = if watch.key.is_empty() { first } else { watch.key.clone() };
    let range_end = watch.range_end.clone();
    let read = RangeRequest { key, range_end, ..RangeRequest::default() };
    core.state.caught_up()?.check_request(identity?.as_ref(), &Request::Range(read))
}

fn refusal(error: AuthError) -> CancelReason {
    match error {
        AuthError::InvalidToken => CancelReason::InvalidToken,
        AuthError::UserEmpty => CancelReason::NoToken,
        _ => CancelReason::NotPermitted,
    }
}
