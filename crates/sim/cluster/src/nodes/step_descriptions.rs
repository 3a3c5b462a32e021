//! Describes messages and members' steps in words, for the explanation of a failure.
//!
//! This runs only while a trace is recorded. Each description names its topic and the values that it
//! is about, since an explanation follows those from the violation back.

use quorate_auth::Request as AuthRequest;
use quorate_engine::NodeId;
use quorate_history::{Op, OpResult};
use quorate_member::{
    EntryKind, Error, FirstStartMessage, LeaseMessage, LeaseRequest, LeaseResponse, LogMessage,
    Member, MembersRequest, PeerMessage, RenewalVerdict, RepairMessage, Request, Response,
    ResponseBody, StoreMessage, StreamRequest, StreamResponse,
};
use quorate_mvcc::{LeaseId, WatchNews, WatchRequest};
use quorate_oracle::mention::{self, About};
use quorate_page::Wording;
use quorate_page::trace::Entity;
use quorate_raft::{
    AppendOutcome, Body, Change, LogIndex, MembershipChange, NodeId as RaftId, Role, Term,
    Transition,
};

use super::message::Io;
use super::request_translation::{
    is_beyond_histories, to_operation, to_result, to_watch, to_watch_response,
};
use super::{Frame, MemberNode, Message, to_node};
use crate::chronicle::{entries, with_names};

/// A step names at most this many of the entries that it applies, the last ones.
const MAX_ENTRIES_NAMED: u64 = 8;

/// A message, a request or a part of a step.
pub(crate) struct Description {
    pub(crate) text: String,
    pub(crate) about: Vec<Entity>,
    /// The text without the request that it quotes.
    short: Option<String>,
}

impl Description {
    /// The same description in other words, and with another topic besides its own.
    fn within(mut self, topic: &str, text: impl Fn(&str) -> String) -> Description {
        self.about.insert(0, Entity::topic(topic));
        Description {
            text: text(&self.text),
            about: self.about,
            short: self.short.as_deref().map(text),
        }
    }

    fn note(self, io: &mut Io<'_>) {
        if let Some(step) = io.traced_step() {
            step.note(self.text, self.about).short = self.short;
        }
    }
}

/// `topic` names the kind of the message or of the step, as the cases of the invariants do.
fn say(topic: &str, about: About<'_>, text: impl Into<String>) -> Description {
    let about = [Entity::topic(topic)].into_iter().chain(mention::entities(about)).collect();
    Description { text: text.into(), about, short: None }
}

pub(crate) fn of_message(message: &Message) -> Description {
    if let Message::Peer(message) = message
        && let Some(first_start) = FirstStartMessage::of(message)
    {
        return of_first_start(first_start);
    }
    if let Message::Peer(message) = message
        && let Some(about_logs) = LogMessage::of(message)
    {
        return match about_logs {
            LogMessage::Question(_) => say("logs", &[], "what is in your log?"),
            LogMessage::Answer(_) => say("logs", &[], "this is in my log"),
        };
    }
    if let Message::Peer(message) = message
        && let Some(about_holes) = RepairMessage::of(message)
    {
        return match about_holes {
            RepairMessage::Wanted(_) => say("holes", &[], "which entries do I lack?"),
            RepairMessage::Found(found) => match found.count() {
                0 => say("holes", &[], "I have none that you lack"),
                count => say("holes", &[], format!("here are {count} that you lack")),
            },
        };
    }
    match message {
        Message::Peer(PeerMessage::Raft { message, .. }) => of_raft(&message.body, message.term),
        Message::Peer(PeerMessage::Propose { payload, .. } | PeerMessage::Ask { payload, .. }) => {
            let entry = quorate_member::Entry {
                term: Term(0),
                kind: EntryKind::Request,
                payload: payload.clone(),
            };
            match entry.request() {
                Some(request) => {
                    of_request(&request).within("propose", |it| format!("propose {it}"))
                }
                None => say("propose", &[], "a change of the group or the leader"),
            }
        }
        Message::Peer(PeerMessage::Refuse { error, .. }) => {
            say("refused", &[&error.to_string()], format!("refused: {error}"))
        }
        Message::Peer(PeerMessage::Lease { message, .. }) => of_lease(message),
        Message::Peer(PeerMessage::Store { message, .. }) => of_store(message),
        Message::Request { request, .. } => of_request(request),
        Message::Reply { result, .. } => of_reply(result),
        Message::Call { frame, .. } => say("call", &[], frame.in_words()),
        Message::Stream { frame, .. } => of_frame(frame),
    }
}

fn of_first_start(message: FirstStartMessage) -> Description {
    let text = match message {
        FirstStartMessage::Question => "have I run before?",
        FirstStartMessage::HasStarted => "you have run before",
        _ => "you have not run before",
    };
    say("first-start", &[], text)
}

fn of_raft(body: &Body, term: Term) -> Description {
    let or = |granted: &bool| if *granted { "granted" } else { "refused" };
    match body {
        Body::PreVote { last_index, .. } => {
            say("pre-vote", &[last_index], format!("pre-vote? log up to entry {last_index}"))
        }
        Body::PreVoteReply { granted, .. } => {
            say("pre-vote", &[&Entity::topic(or(granted))], format!("pre-vote {}", or(granted)))
        }
        Body::RequestVote { last_index, last_term, .. } => {
            let text =
                format!("vote in term {term}? log up to entry {last_index} of term {last_term}");
            say("vote", &[&term, last_index, last_term], text)
        }
        Body::RequestVoteReply { granted } => {
            let text = format!("vote {} in term {term}", or(granted));
            say("vote", &[&Entity::topic(or(granted)), &term], text)
        }
        Body::Append { previous_index, entries, .. } => match entries.len() as u64 {
            0 => say(
                "append-nothing",
                &[previous_index],
                format!("append nothing after entry {previous_index}"),
            ),
            count => of_entries(previous_index.0 + 1, previous_index.0 + count)
                .within("append", |it| format!("append {it}")),
        },
        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
            say("accepted", &[matched], format!("accepted up to entry {matched}"))
        }
        Body::AppendReply(AppendOutcome::Lost { committed, .. }) => {
            say("log-lost", &[committed], format!("lost its log after entry {committed}"))
        }
        Body::AppendReply(AppendOutcome::Rejected { previous_index, .. }) => {
            say("rejected", &[previous_index], format!("rejected after entry {previous_index}"))
        }
        Body::Commit { commit } => {
            say("commit", &[commit], format!("committed up to entry {commit}"))
        }
        Body::Snapshot(snapshot) => {
            say("snapshot", &[&snapshot.index], format!("snapshot of entry {}", snapshot.index))
        }
        Body::TimeoutNow => say("election-now", &[], "stand for election at once"),
        Body::Heartbeat { .. } => say("heartbeat", &[], "heartbeat"),
        Body::HeartbeatReply { .. } => say("heartbeat-reply", &[], "heartbeat reply"),
        Body::ReadIndex { .. } => say("read-index", &[], "read index?"),
        Body::ReadIndexReply { index, .. } => {
            say("read", &[index], format!("read at entry {index}"))
        }
    }
}

fn of_lease(message: &LeaseMessage) -> Description {
    match message {
        LeaseMessage::Ask { id, renews: true, .. } => {
            say("renew", &[id], format!("renew lease {}", LeaseId::to_wire(Some(*id))))
        }
        LeaseMessage::Ask { id, .. } => say(
            "time-to-live",
            &[id],
            format!("how long has lease {}?", LeaseId::to_wire(Some(*id))),
        ),
        LeaseMessage::Extend { ids, .. } => {
            say("extend", &[], format!("extend {} leases", ids.len()))
        }
        LeaseMessage::Tell { verdict: RenewalVerdict::Refused, .. } => {
            say("renewal-refused", &[], "the renewal is not permitted")
        }
        LeaseMessage::Tell { state: Some(state), .. } => {
            say("lease", &[], format!("the lease has {} s", state.remaining.0))
        }
        LeaseMessage::Tell { .. } => say("lease-missing", &[], "there is no such lease"),
    }
}

fn of_store(message: &StoreMessage) -> Description {
    match message {
        StoreMessage::Fetch { index, .. } => {
            say("snapshot-chunk", &[index], format!("a chunk of the snapshot of entry {index}?"))
        }
        StoreMessage::Chunk { index, .. } => {
            say("snapshot-chunk", &[index], format!("a chunk of the snapshot of entry {index}"))
        }
        StoreMessage::WantRecord { change } => say(
            "record",
            &[&change.revision],
            format!("the record of revision {}?", change.revision),
        ),
        StoreMessage::Record { change, record } => {
            let which = if record.is_some() { "the" } else { "no" };
            say(
                "record",
                &[&change.revision],
                format!("{which} record of revision {}", change.revision),
            )
        }
        StoreMessage::WantSnapshot { after } => {
            say("snapshot", &[after], format!("a snapshot after entry {after}?"))
        }
        StoreMessage::Offer { index, .. } => {
            say("snapshot-offer", &[index], format!("offer of the snapshot of entry {index}"))
        }
        StoreMessage::WantHash { revision, .. } => {
            say("hash", &[revision], format!("the hash at revision {revision}?"))
        }
        StoreMessage::Hash { revision, .. } => {
            say("hash", &[revision], format!("the hash at revision {revision}"))
        }
    }
}

/// A request as its client sent it.
fn of_request(request: &Request) -> Description {
    match request {
        Request::Auth(AuthRequest::Password { name }) => {
            say("password", &[name], format!("check the password of {name}"))
        }
        Request::Auth(AuthRequest::Authenticate { name, .. }) => {
            say("login", &[name], format!("log in as {name}"))
        }
        _ if is_beyond_histories(request) => {
            let text = format!("{request:?}");
            say("request", &[&text], &text)
        }
        Request::Lease(LeaseRequest::List) => say("list-leases", &[], "list the leases"),
        Request::Lease(LeaseRequest::Checkpoint(checkpoint)) => {
            let all = checkpoint.leases().iter().map(|it| {
                let left = it
                    .remaining
                    .map_or_else(|| "all its time".to_owned(), |left| format!("{} s", left.0));
                format!("lease {} has {left} left", LeaseId::to_wire(Some(it.id)))
            });
            let ids = Vec::from_iter(checkpoint.leases().iter().map(|it| it.id));
            say("checkpoint", &[&ids], all.collect::<Vec<_>>().join(", "))
        }
        Request::HashKv(_) | Request::Hash => say("hash", &[], "hash the store"),
        Request::Members(request) => of_members(request),
        Request::ChangeMembers(change) => of_change(change),
        Request::TransferLeadership(to) => {
            of_member("transfer-leadership", "transfer leadership to", *to)
        }
        _ => of_operation(&Op::Etcd(to_operation(request))),
    }
}

fn of_members(request: &MembersRequest) -> Description {
    match request {
        MembersRequest::List => say("list-members", &[], "list the members"),
        MembersRequest::Add { id, is_learner: true, .. } => {
            of_member("add-learner", "add learner", *id)
        }
        MembersRequest::Add { id, .. } => of_member("add-member", "add member", *id),
        MembersRequest::Remove(id) => of_member("remove-member", "remove member", *id),
        MembersRequest::Promote(id) => of_member("promote-learner", "promote learner", *id),
        MembersRequest::Update { id, .. } => of_member("update-member", "change the URLs of", *id),
        MembersRequest::Publish { id, .. } => of_member("publish", "publish the name of", *id),
        MembersRequest::Speak(version) => {
            say("cluster-version", &[], format!("set the cluster's version to {version}"))
        }
    }
}

fn of_change(change: &MembershipChange) -> Description {
    let parts = Vec::from_iter(change.changes.iter().map(|change| match *change {
        Change::AddVoter(id) => of_member("add-voter", "add voter", id),
        Change::AddLearner(id) => of_member("add-learner", "add learner", id),
        Change::Remove(id) => of_member("remove", "remove", id),
    }));
    let listed = Vec::from_iter(parts.iter().map(|part| part.text.as_str())).join(" ; ");
    let text = match change.transition {
        _ if change.is_leave() => "leave the joint configuration".to_owned(),
        Transition::Auto => listed,
        Transition::Joint => format!("{listed} (joint)"),
        Transition::JointExplicit => format!("{listed} (joint ; left explicitly)"),
    };
    let about = Vec::from_iter(parts.into_iter().flat_map(|part| part.about));
    say("change-group", &[&about], format!("change the group: {text}"))
}

/// A request about a Raft id, which need not be a node's.
fn of_member(topic: &str, words: &str, id: RaftId) -> Description {
    let node = u32::try_from(id.0).ok().and_then(|id| id.checked_sub(1)).map(NodeId);
    let name = node.map_or_else(|| id.0.to_string(), |node| node.to_string());
    say(topic, &[&node], format!("{words} {name}"))
}

fn of_operation(op: &Op) -> Description {
    Description { text: Wording::Plain.request(op), about: Entity::of_operation(op), short: None }
}

fn of_reply(result: &Result<Response, Error>) -> Description {
    let response = match result {
        Ok(response) => response,
        Err(error) => return of_error(error),
    };
    match &response.body {
        // These answers read alike whatever the request was.
        ResponseBody::Range(_)
        | ResponseBody::Lease(LeaseResponse::KeptAlive { .. } | LeaseResponse::TimeToLive { .. }) =>
        {
            let result: OpResult = to_result(&Request::Hash, response).into();
            say("ok", &[&Entity::of_operation(&result)], Wording::Plain.answer(&result))
        }
        body => say("ok", &[&body.revision()], format!("ok at revision {}", body.revision())),
    }
}

fn of_error(error: &Error) -> Description {
    say("error", &[&error.to_string()], format!("error: {error}"))
}

fn of_frame(frame: &Frame) -> Description {
    match frame {
        Frame::Ping => say("ping", &[], "ping"),
        Frame::Pong => say("pong", &[], "pong"),
        Frame::Ask(StreamRequest::Create(watch)) => of_operation(&to_watch(watch).into()),
        Frame::Ask(StreamRequest::Identify(_)) => say("token", &[], "its token"),
        Frame::Ask(StreamRequest::Cancel(watch)) => {
            say("cancel-watch", &[], format!("cancel watch {}", watch.0))
        }
        Frame::Ask(StreamRequest::Progress) => say("progress", &[], "progress?"),
        Frame::Ask(StreamRequest::Room(_)) => say("credit", &[], "credit for more events"),
        Frame::Ask(StreamRequest::Close) => say("close-stream", &[], "close the stream"),
        Frame::Tell(result) => match result.as_ref() {
            Err(error) => of_error(error),
            Ok(StreamResponse { response, .. }) => {
                let revision = response.revision;
                let news = match &response.news {
                    WatchNews::Created => {
                        say("created", &[&revision], format!("created at revision {revision}"))
                    }
                    WatchNews::Canceled(reason) => {
                        say("cancelled", &[&reason.to_string()], format!("cancelled: {reason}"))
                    }
                    _ => {
                        let told = to_watch_response(&WatchRequest::default(), response);
                        say(
                            "event",
                            &[&Entity::of_operation(&told)],
                            Wording::Plain.watch_response(&told),
                        )
                    }
                };
                news.within("watch", |news| format!("watch {}: {news}", response.watch.0))
            }
        },
    }
}

/// The state that is compared before and after a member's step.
#[derive(Clone, Debug)]
pub(crate) struct MemberState {
    term: Term,
    role: Role,
    vote: Option<RaftId>,
    leader: Option<RaftId>,
    base: u64,
    last: u64,
    durable: u64,
    commit: u64,
    applied: u64,
    snapshot: u64,
    configuration: String,
}

impl MemberState {
    pub(crate) fn of(member: &Member) -> MemberState {
        let view = member.view();
        MemberState {
            term: view.term,
            role: view.role,
            vote: view.vote,
            leader: view.leader,
            base: view.log.base().0,
            last: view.log.last_index().0,
            durable: view.durable_index.0,
            commit: view.commit.0,
            applied: member.applied().0,
            snapshot: view.snapshot.index.0,
            configuration: view.configuration.to_string(),
        }
    }
}

/// Notes the state with which a member starts.
pub(crate) fn note_start(member: &Member, io: &mut Io<'_>) {
    if !io.is_traced() {
        return;
    }
    let MemberState { term, vote, last, snapshot, .. } = MemberState::of(member);
    let vote = vote.map(to_node);
    let voted = vote.map_or_else(|| "no vote".to_owned(), |vote| format!("a vote for {vote}"));
    let mut text = format!("has term {term}, {voted}, a log up to entry {last}");
    let snapshot = Some(LogIndex(snapshot)).filter(|index| index.0 > 0);
    text.extend(snapshot.map(|index| format!(", a snapshot of entry {index}")));
    say("vote-and-log", &[&term, &vote, &LogIndex(last), &snapshot], text).note(io);
}

/// Notes why a member does not start.
pub(crate) fn note_refusal(reason: &str, io: &mut Io<'_>) {
    say("refusal", &[&Entity::text(reason)], format!("says “{reason}”")).note(io);
}

/// Notes what a step has changed at a member.
pub(crate) fn note_step(before: &MemberState, node: &MemberNode, io: &mut Io<'_>) {
    let now = MemberState::of(&node.member);
    let mut notes = Vec::from_iter(of_election(before, &now));
    let kept = node.activity.changed_from.map_or(now.last, |first| first.0.saturating_sub(1));
    let kept = kept.min(now.last).max(now.base);
    let entry = |index| of_entries(index, index);
    let appends = |entries: Description| entries.within("append", |it| format!("appends {it}"));
    let applies = |entries: Description| entries.within("apply", |it| format!("applies {it}"));
    if kept < before.last {
        notes.push(
            of_entries(kept + 1, before.last)
                .within("cut-log", |it| format!("cuts {it} off its log")),
        );
    }
    if kept + 1 == now.last {
        notes.push(appends(of_entry(&node.member, now.last)));
    } else if kept < now.last {
        notes.push(appends(of_entries(kept + 1, now.last)));
    }
    if now.configuration != before.configuration {
        let members =
            Vec::from_iter(node.member.view().configuration.members().into_iter().map(to_node));
        notes.push(say(
            "group",
            &[&members],
            format!("takes {} for the group", with_names(&now.configuration)),
        ));
    }
    if now.durable > before.durable {
        notes.push(entry(now.durable).within("durable", |it| format!("is durable up to {it}")));
    }
    if now.snapshot != before.snapshot {
        notes.push(entry(now.snapshot).within("snapshot", |it| format!("has a snapshot of {it}")));
    }
    if now.base != before.base {
        notes.push(entry(now.base).within("drop-log", |it| format!("drops its log up to {it}")));
    }
    if now.commit > before.commit && now.role == Role::Leader {
        notes.push(
            of_entries(before.commit + 1, now.commit)
                .within("commit", |it| format!("commits {it}")),
        );
    } else if now.commit != before.commit && now.commit != now.applied {
        notes.push(
            entry(now.commit).within("learn-commit", |it| format!("takes {it} for committed")),
        );
    }
    let unnamed = now.applied.saturating_sub(MAX_ENTRIES_NAMED).max(now.base).min(now.applied);
    if before.applied < unnamed {
        notes.push(applies(of_entries(before.applied + 1, unnamed)));
    }
    let named = before.applied.max(unnamed) + 1..=now.applied;
    notes.extend(named.map(|index| applies(of_entry(&node.member, index))));
    if let Some(reason) = &node.activity.halted {
        notes.push(say("stop", &[&reason.to_string()], format!("has to stop: {reason}")));
    }
    notes.into_iter().for_each(|note| note.note(io));
}

fn of_election(before: &MemberState, now: &MemberState) -> Option<Description> {
    let term = now.term;
    let is_new = (now.term, now.role) != (before.term, before.role);
    Some(match (now.role, now.vote.map(to_node), now.leader.map(to_node)) {
        (Role::Leader, ..) if is_new => {
            say("leader", &[&term], format!("becomes the leader of term {term}"))
        }
        (Role::Candidate, ..) if is_new => {
            say("election", &[&term], format!("stands for election in term {term}"))
        }
        (Role::PreCandidate, ..) if is_new => say("pre-vote", &[], "asks for pre-votes"),
        (Role::Follower, ..) if before.role == Role::Leader => {
            say("step-down", &[&term], format!("steps down in term {term}"))
        }
        (_, Some(vote), _) if (now.term, now.vote) != (before.term, before.vote) => {
            say("vote", &[&vote, &term], format!("votes for {vote} in term {term}"))
        }
        (_, _, Some(leader)) if is_new || now.leader != before.leader => {
            say("follow", &[&leader, &term], format!("follows {leader} in term {term}"))
        }
        _ if is_new => say("follow", &[&term], format!("is a follower in term {term}")),
        _ if now.vote != before.vote => {
            say("vote-lost", &[&term], format!("has no vote in term {term}"))
        }
        _ if now.leader != before.leader => say("leader-unknown", &[], "knows no leader"),
        _ => return None,
    })
}

fn of_entries(first: u64, last: u64) -> Description {
    Description {
        text: entries(first, last),
        about: vec![Entity::Entries(first, last)],
        short: None,
    }
}

/// An entry, with the request that it has.
fn of_entry(member: &Member, index: u64) -> Description {
    let bare = of_entries(index, index);
    let Some(request) = request_of_entry(member, index) else { return bare };
    let text = format!("{} “{}”", bare.text, request.text);
    Description { text, about: [bare.about, request.about].concat(), short: Some(bare.text) }
}

pub(super) fn request_of_entry(member: &Member, index: u64) -> Option<Description> {
    let entry = member.entry(LogIndex(index))?;
    match (entry.kind, entry.request()) {
        (_, Some(request)) => Some(of_request(&request)),
        (EntryKind::Change, _) => Some(say("change-group", &[], "change the group")),
        _ => None,
    }
}
