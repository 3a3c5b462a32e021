//! Describes messages and members' steps in words, for the explanation of a failure.
//!
//! This runs only while a trace is recorded. It uses the words of the invariants' messages
//! (`entry 7`, `term 2`, `revision 9`, `lease 5`), since an explanation follows such words from the
//! violation back.

use quorate_auth::Request as AuthRequest;
use quorate_history::Op;
use quorate_member::{
    EntryKind, Error, LeaseMessage, LeaseRequest, LeaseResponse, Member, MembersRequest,
    PeerMessage, Request, Response, ResponseBody, StoreMessage, StreamRequest, StreamResponse,
};
use quorate_mvcc::{LeaseId, WatchNews, WatchRequest};
use quorate_page::Wording;
use quorate_raft::{AppendOutcome, Body, LogIndex, NodeId as RaftId, Role, Term};

use super::message::Io;
use super::request_translation::{
    is_beyond_histories, to_operation, to_result, to_watch, to_watch_response,
};
use super::{Frame, MemberNode, Message, to_node};
use crate::chronicle::{entries, with_names};

/// A step names at most this many of the entries that it applies, the last ones.
const MAX_ENTRIES_NAMED: u64 = 8;

pub(crate) fn of_message(message: &Message) -> String {
    match message {
        Message::Peer(PeerMessage::Raft { message, .. }) => of_raft(&message.body, message.term),
        Message::Peer(PeerMessage::Propose { payload, .. } | PeerMessage::Ask { payload, .. }) => {
            let (term, kind, payload) = (Term(0), EntryKind::Request, payload.clone());
            let request = quorate_member::Entry { term, kind, payload }.request();
            request.map_or_else(
                || "a proposal".to_owned(),
                |it| format!("propose {}", of_request(&it)),
            )
        }
        Message::Peer(PeerMessage::Refuse { error, .. }) => format!("refused: {error}"),
        Message::Peer(PeerMessage::Lease { message, .. }) => match message {
            LeaseMessage::Ask { id, renews: true } => {
                format!("renew lease {}", LeaseId::to_wire(Some(*id)))
            }
            LeaseMessage::Ask { id, .. } => {
                format!("how long has lease {}?", LeaseId::to_wire(Some(*id)))
            }
            LeaseMessage::Tell { state: Some(state), .. } => {
                format!("the lease has {} s", state.remaining.0)
            }
            LeaseMessage::Tell { .. } => "there is no such lease".to_owned(),
        },
        Message::Peer(PeerMessage::Store { message, .. }) => of_store(message),
        Message::Request { request, .. } => of_request(request),
        Message::Reply { result, .. } => of_reply(result),
        Message::Stream { frame, .. } => of_frame(frame),
    }
}

fn of_raft(body: &Body, term: Term) -> String {
    let (term, or) = (term.0, |granted: &bool| if *granted { "granted" } else { "refused" });
    match body {
        Body::PreVote { last_index, .. } => format!("pre-vote? log up to entry {}", last_index.0),
        Body::PreVoteReply { granted, .. } => format!("pre-vote {}", or(granted)),
        Body::RequestVote { last_index, last_term, .. } => {
            format!("vote in term {term}? log up to entry {} of term {}", last_index.0, last_term.0)
        }
        Body::RequestVoteReply { granted } => format!("vote {} in term {term}", or(granted)),
        Body::Append { previous_index: LogIndex(previous), entries: all, .. } => match all.len() {
            0 => format!("append nothing after entry {previous}"),
            count => format!("append {}", entries(previous + 1, previous + count as u64)),
        },
        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
            format!("accepted up to entry {}", matched.0)
        }
        Body::AppendReply(AppendOutcome::Lost { committed, .. }) => {
            format!("lost its log after entry {}", committed.0)
        }
        Body::AppendReply(AppendOutcome::Rejected { previous_index, .. }) => {
            format!("rejected after entry {}", previous_index.0)
        }
        Body::Commit { commit } => format!("committed up to entry {}", commit.0),
        Body::Snapshot(snapshot) => format!("snapshot of entry {}", snapshot.index.0),
        Body::TimeoutNow => "stand for election at once".to_owned(),
        Body::Heartbeat { .. } => "heartbeat".to_owned(),
        Body::HeartbeatReply { .. } => "heartbeat reply".to_owned(),
        Body::ReadIndex { .. } => "read index?".to_owned(),
        Body::ReadIndexReply { index, .. } => format!("read at entry {}", index.0),
    }
}

fn of_store(message: &StoreMessage) -> String {
    match message {
        StoreMessage::Fetch { index, .. } => {
            format!("a chunk of the snapshot of entry {}?", index.0)
        }
        StoreMessage::Chunk { index, .. } => {
            format!("a chunk of the snapshot of entry {}", index.0)
        }
        StoreMessage::WantRecord { change } => {
            format!("the record of revision {}?", change.revision)
        }
        StoreMessage::Record { change, record } => {
            let which = if record.is_some() { "the" } else { "no" };
            format!("{which} record of revision {}", change.revision)
        }
        StoreMessage::WantSnapshot { after } => format!("a snapshot after entry {}?", after.0),
        StoreMessage::Offer { index, .. } => format!("offer of the snapshot of entry {}", index.0),
        StoreMessage::WantHash { revision, .. } => format!("the hash at revision {revision}?"),
        StoreMessage::Hash { revision, .. } => format!("the hash at revision {revision}"),
    }
}

/// A request as its client sent it.
fn of_request(request: &Request) -> String {
    match request {
        Request::Auth(AuthRequest::Password { name }) => format!("check the password of {name}"),
        Request::Auth(AuthRequest::Authenticate { name, .. }) => format!("log in as {name}"),
        _ if is_beyond_histories(request) => format!("{request:?}"),
        Request::Lease(LeaseRequest::List) => "list the leases".to_owned(),
        Request::Lease(LeaseRequest::Checkpoint(checkpoint)) => {
            let all = checkpoint.leases().iter().map(|it| {
                let left = it
                    .remaining
                    .map_or_else(|| "all its time".to_owned(), |left| format!("{} s", left.0));
                format!("lease {} has {left} left", LeaseId::to_wire(Some(it.id)))
            });
            all.collect::<Vec<_>>().join(", ")
        }
        Request::HashKv(_) | Request::Hash => "hash the store".to_owned(),
        Request::Members(members) => match members {
            MembersRequest::List => "list the members".to_owned(),
            MembersRequest::Add { id, is_learner: true, .. } => {
                format!("add learner {}", name(*id))
            }
            MembersRequest::Add { id, .. } => format!("add member {}", name(*id)),
            MembersRequest::Remove(id) => format!("remove member {}", name(*id)),
            MembersRequest::Promote(id) => format!("promote learner {}", name(*id)),
            MembersRequest::Update { id, .. } => format!("change the URLs of {}", name(*id)),
            MembersRequest::Publish { id, .. } => format!("publish the name of {}", name(*id)),
            MembersRequest::Speak(version) => format!("set the cluster's version to {version}"),
        },
        Request::ChangeMembers(change) => {
            format!("change the group: {}", with_names(&change.to_string().replace(',', " ;")))
        }
        Request::TransferLeadership(to) => format!("transfer leadership to {}", name(*to)),
        _ => Wording::Plain.request(&Op::Etcd(to_operation(request))),
    }
}

fn of_reply(result: &Result<Response, Error>) -> String {
    let response = match result {
        Ok(response) => response,
        Err(error) => return format!("error: {error}"),
    };
    match &response.body {
        // These answers read alike whatever the request was.
        ResponseBody::Range(_)
        | ResponseBody::Lease(LeaseResponse::KeptAlive { .. } | LeaseResponse::TimeToLive { .. }) => {
            Wording::Plain.answer(&to_result(&Request::Hash, response).into())
        }
        body => format!("ok at revision {}", body.revision()),
    }
}

fn of_frame(frame: &Frame) -> String {
    match frame {
        Frame::Ping => "ping".to_owned(),
        Frame::Pong => "pong".to_owned(),
        Frame::Ask(StreamRequest::Create(watch)) => Wording::Plain.request(&to_watch(watch).into()),
        Frame::Ask(StreamRequest::Identify(_)) => "its token".to_owned(),
        Frame::Ask(StreamRequest::Cancel(watch)) => format!("cancel watch {}", watch.0),
        Frame::Ask(StreamRequest::Progress) => "progress?".to_owned(),
        Frame::Ask(StreamRequest::Room(_)) => "credit for more events".to_owned(),
        Frame::Ask(StreamRequest::Close) => "close the stream".to_owned(),
        Frame::Tell(result) => match result.as_ref() {
            Err(error) => format!("error: {error}"),
            Ok(StreamResponse { response, .. }) => {
                let news = match &response.news {
                    WatchNews::Created => format!("created at revision {}", response.revision),
                    WatchNews::Canceled(reason) => format!("cancelled: {reason}"),
                    _ => Wording::Plain
                        .watch_response(&to_watch_response(&WatchRequest::default(), response)),
                };
                format!("watch {}: {news}", response.watch.0)
            }
        },
    }
}

/// The node name for a Raft id, which need not be a member's.
fn name(id: RaftId) -> String {
    with_names(&id.0.to_string())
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

/// Describes the state with which a member starts.
pub(crate) fn of_start(member: &Member) -> String {
    let MemberState { term, vote, last, snapshot, .. } = MemberState::of(member);
    let vote =
        vote.map_or_else(|| "no vote".to_owned(), |vote| format!("a vote for {}", to_node(vote)));
    let mut text = format!("has term {}, {vote}, a log up to entry {last}", term.0);
    if snapshot > 0 {
        text += &format!(", a snapshot of entry {snapshot}");
    }
    text
}

/// Notes what a step has changed at a member.
pub(crate) fn note_step(before: &MemberState, node: &MemberNode, io: &mut Io<'_>) {
    let now = MemberState::of(&node.member);
    let mut notes = Vec::from_iter(of_election(before, &now));
    let kept = node.activity.changed_from.map_or(now.last, |first| first.0.saturating_sub(1));
    let kept = kept.min(now.last).max(now.base);
    if kept < before.last {
        notes.push(format!("cuts {} off its log", entries(kept + 1, before.last)));
    }
    if kept + 1 == now.last {
        notes.push(format!("appends {}", of_entry(&node.member, now.last)));
    } else if kept < now.last {
        notes.push(format!("appends {}", entries(kept + 1, now.last)));
    }
    if now.configuration != before.configuration {
        notes.push(format!("takes {} for the group", with_names(&now.configuration)));
    }
    if now.durable > before.durable {
        notes.push(format!("is durable up to entry {}", now.durable));
    }
    if now.snapshot != before.snapshot {
        notes.push(format!("has a snapshot of entry {}", now.snapshot));
    }
    if now.base != before.base {
        notes.push(format!("drops its log up to entry {}", now.base));
    }
    if now.commit > before.commit && now.role == Role::Leader {
        notes.push(format!("commits {}", entries(before.commit + 1, now.commit)));
    } else if now.commit != before.commit && now.commit != now.applied {
        notes.push(format!("takes entry {} for committed", now.commit));
    }
    let unnamed = now.applied.saturating_sub(MAX_ENTRIES_NAMED).max(now.base).min(now.applied);
    if before.applied < unnamed {
        notes.push(format!("applies {}", entries(before.applied + 1, unnamed)));
    }
    let named = before.applied.max(unnamed) + 1..=now.applied;
    notes.extend(named.map(|index| format!("applies {}", of_entry(&node.member, index))));
    notes.extend(node.activity.halted.as_ref().map(|reason| format!("has to stop: {reason}")));
    notes.into_iter().for_each(|note| io.note(|| note.into()));
}

fn of_election(before: &MemberState, now: &MemberState) -> Option<String> {
    let (term, is_new) = (now.term.0, (now.term, now.role) != (before.term, before.role));
    Some(match (now.role, now.vote, now.leader) {
        (Role::Leader, ..) if is_new => format!("becomes the leader of term {term}"),
        (Role::Candidate, ..) if is_new => format!("stands for election in term {term}"),
        (Role::PreCandidate, ..) if is_new => "asks for pre-votes".to_owned(),
        (Role::Follower, ..) if before.role == Role::Leader => format!("steps down in term {term}"),
        (_, Some(vote), _) if (now.term, now.vote) != (before.term, before.vote) => {
            format!("votes for {} in term {term}", to_node(vote))
        }
        (_, _, Some(leader)) if is_new || now.leader != before.leader => {
            format!("follows {} in term {term}", to_node(leader))
        }
        _ if is_new => format!("is a follower in term {term}"),
        _ if now.vote != before.vote => format!("has no vote in term {term}"),
        _ if now.leader != before.leader => "knows no leader".to_owned(),
        _ => return None,
    })
}

fn of_entry(member: &Member, index: u64) -> String {
    let entry = member.entry(LogIndex(index));
    match (entry.map(|entry| entry.kind), entry.and_then(|entry| entry.request())) {
        (_, Some(request)) => format!("entry {index} “{}”", of_request(&request)),
        (Some(EntryKind::Change), _) => format!("entry {index} “change the group”"),
        _ => format!("entry {index}"),
    }
}
