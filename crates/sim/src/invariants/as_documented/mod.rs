//! Users, roles, tokens, alarms and members are what etcd's rules make of the committed log. The answers
//! to clients that change them follow the same rules.
//!
//! Members that all make the same mistake agree with each other, and no client's history says what a role
//! allows or where a member is reached. So this module has a model of its own, written from how etcd
//! behaves: it takes entries apart by their protobuf and shares no code with the crates that it judges.
//! The model follows the committed log once, with the first member that applies an entry. It keeps the
//! state after each entry that changed it, since other members apply that entry later.
//!
//! | subject | file |
//! | --- | --- |
//! | users, roles and administrators | `auth` |
//! | keys that permissions cover | `permissions` |
//! | tokens that are good | `tokens` |
//! | how long a member honours tokens that clients show it | `token_lives` |
//! | alarms that are active | `alarms` |
//! | names, URLs and versions of members | `members` |
//! | clients that may go on watching | `watches` |
//! | writes that permissions and alarms forbid | `effects` |
//! | leases that a client may end | `revocations` |
//! | keys of a lease that a client is told | `lease_keys` |
//! | answers to changes | `answers` |
//! | answers to questions | `questions` |
//! | the state of a member beside the model's | `comparison` |

mod alarms;
mod answers;
mod auth;
mod comparison;
mod effects;
mod lease_keys;
mod members;
mod permissions;
mod questions;
mod revocations;
#[cfg(test)]
mod tests;
mod token_lives;
mod tokens;
mod watches;

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message as _;
use quorate_auth::{AuthStore, Error as AuthError};
use quorate_member::{EntryKind, Error, Member, MembersRequest, Request, ResponseBody};
use quorate_proto::etcdserverpb::InternalRaftRequest;
use quorate_proto::etcdserverpb::alarm_request::AlarmAction;
use quorate_raft::{LogIndex, Role};
use quorate_vfs::MemDisk;

use super::shadow::{Change, ShadowCluster, StoreState};
use super::{Checked, Context, Invariant, MemberStep, Violation, ensure};
use crate::consensus::slot_at;
use crate::nodes::Reply;

use alarms::Alarms;
use answers::{Expected, Success};
use auth::{Auth, Refusal, Sender};
use effects::Growth;
use members::Members;
use revocations::Revocation;
use token_lives::TokenLives;
use tokens::Tokens;
use watches::Streams;

pub(super) const NAME: &str = "AsDocumented";
pub(super) const STATEMENT: &str = "users, roles, tokens, alarms and members are what etcd's \
    rules make of the committed log, and so is what those are told who change them";

/// The first bytes of entries that may change what the model knows: an alarm, which is field 10 of the
/// message, or a header, which is field 100 and comes first where there is no field below it.
const ALARM: u8 = 10 << 3 | 2;
const HEADER: u8 = 0xa2;

/// The state that members replicate beside the keys.
#[derive(Clone, Debug)]
struct State {
    auth: Auth,
    alarms: Alarms,
    members: Members,
}

/// The state of the model from an entry on.
#[derive(Debug)]
struct Version {
    since: LogIndex,
    state: State,
    /// The digest of a member's state that was compared with this one and found equal.
    confirmed: Option<u64>,
}

/// The model, and the results that members had for the same entries.
#[derive(Debug)]
pub(crate) struct AsDocumented {
    /// The versions in the order of their entries; the first one is of the empty log.
    versions: Vec<Version>,
    tokens: Tokens,
    token_lives: TokenLives,
    streams: Streams,
    /// The keys at which permissions begin and end, or ever have.
    borders: BTreeSet<Bytes>,
    /// The last users and roles of the model and of a member that gave the same answers to all questions.
    questioned: Option<(Auth, AuthStore)>,
    expected: Vec<Expected>,
    /// The growth of the store's revision over the log up to each entry.
    growth: Vec<Growth>,
    /// The last request to end a lease.
    revocation: Option<Revocation>,
    /// Each member's store after its last step.
    stores: Vec<StoreState>,
}

impl Invariant for AsDocumented {
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        self.check(step.change, run.shadow, &step.node.member, step.disk)
    }
}

impl AsDocumented {
    /// `token_ttl`: the time for which members know a token that no client shows them, in nanoseconds.
    pub(super) fn new(members: usize, token_ttl: u64) -> AsDocumented {
        let (auth, alarms, members_known) = (Auth::new(), Alarms::default(), Members::default());
        let state = State { auth, alarms, members: members_known };
        AsDocumented {
            versions: vec![Version { since: LogIndex::ZERO, state, confirmed: None }],
            tokens: Tokens::default(),
            token_lives: TokenLives::new(members, token_ttl),
            streams: Streams::default(),
            borders: BTreeSet::new(),
            questioned: None,
            expected: Vec::new(),
            growth: vec![Growth::default()],
            revocation: None,
            stores: vec![StoreState::default(); members],
        }
    }

    pub(super) fn check(
        &mut self,
        change: &Change<'_>,
        shadow: &ShadowCluster,
        member: &Member,
        disk: &MemDisk,
    ) -> Result<(), Violation> {
        let (before, applied) = (change.before.applied, change.after.applied);
        for index in self.growth.len() as u64..=applied.0 {
            self.follow(LogIndex(index), change.member, shadow, member);
        }
        if applied != before || change.booted || change.restored() {
            self.check_state(change)?;
            self.check_effects(change)?;
            self.check_revocation(change, member, disk)?;
        }
        self.stores[change.member] = change.store;
        self.follow_tokens(change);
        self.check_watches(change, member)?;
        for reply in &change.activity.replies {
            self.check_lease_keys(reply, change, member, disk)?;
        }
        self.check_answers(change)
    }

    /// Follows an entry with the first member that has applied it, which still has it in its log.
    fn follow(&mut self, index: LogIndex, node: usize, shadow: &ShadowCluster, member: &Member) {
        let entry = member.entry(index).expect("who applies an entry first has it in its log");
        let latest = &self.versions.last().expect("there is the first one").state;
        let is_restricted = latest.is_restricted();
        let mut growth = Growth::default();
        if entry.kind == EntryKind::Change {
            let slot = slot_at(&shadow.members[node].log, index).expect("its log has the entry");
            let mut next = latest.clone();
            next.members.follow(shadow.groups.get(slot.group).group, &entry.payload);
            self.enter(index, next);
        } else if let Some(first) = entry.payload.first() {
            growth = Growth::PERHAPS;
            let concerns = matches!(*first, ALARM | HEADER);
            if concerns || is_restricted {
                let request = InternalRaftRequest::decode(entry.payload.clone());
                let request = request.expect("a member applied it");
                let sender = Sender::of(&request);
                growth = latest.growth(sender.as_ref(), &request);
                if let Some(last) = Revocation::of(index, &request, sender.as_ref()) {
                    self.revocation = Some(last);
                }
                if concerns {
                    self.apply(index, sender.as_ref(), request);
                }
            }
        }
        let all = *self.growth.last().expect("there is the first one");
        self.growth.push(all.plus(growth));
    }

    /// Applies a request, unless it is one to the store.
    fn apply(&mut self, index: LogIndex, sender: Option<&Sender>, request: InternalRaftRequest) {
        let mut next = self.versions.last().expect("there is the first one").state.clone();
        let Some(result) = next.apply(sender, &request) else { return };
        let result = result.map(|told| {
            let token = self.tokens.follow(index, next.auth.revision, &request);
            let granted = request.auth_role_grant_permission.as_ref();
            if let Some(permission) = granted.and_then(|granted| granted.perm.as_ref()) {
                let ends = [permission.key.clone(), permission.range_end.clone()];
                self.borders.extend(ends.into_iter().filter(|end| !matches!(end[..], [] | [0])));
            }
            self.enter(index, next);
            token.map_or(told, Success::Token)
        });
        let header = request.header.clone().unwrap_or_default();
        let requester = header.requester_member_id;
        self.expected.push(Expected { index, requester, request, result });
    }

    fn enter(&mut self, since: LogIndex, state: State) {
        self.versions.push(Version { since, state, confirmed: None });
    }

    /// The position of the version that is in force after an entry.
    fn version_at(&self, index: LogIndex) -> usize {
        self.versions.partition_point(|version| version.since <= index) - 1
    }

    fn check_state(&mut self, change: &Change<'_>) -> Result<(), Violation> {
        let applied = change.after.applied;
        let position = self.version_at(applied);
        let digest = change.cluster_digest();
        if self.versions[position].confirmed == Some(digest) {
            return Ok(());
        }
        let state = &self.versions[position].state;
        let auth = change.cluster.auth();
        let is_new = self
            .questioned
            .as_ref()
            .is_none_or(|(model, of_member)| *model != state.auth || of_member != auth);
        let mut difference = state.difference(change.cluster);
        if difference.is_none() && is_new {
            difference = (state.auth.difference_in_answers(auth))
                .or_else(|| state.auth.difference_in_access(auth, &self.borders));
            self.questioned = difference.is_none().then(|| (state.auth.clone(), auth.clone()));
        }
        let difference = difference.or_else(|| self.tokens.difference(auth, applied));
        ensure(difference.is_none(), NAME, || {
            let difference = difference.unwrap_or_default();
            format!("n{} has applied {applied}, and {difference}", change.member)
        })?;
        self.versions[position].confirmed = Some(digest);
        Ok(())
    }

    fn check_effects(&self, change: &Change<'_>) -> Result<(), Violation> {
        if change.booted || change.restored() {
            return Ok(());
        }
        let (before, applied) = (change.before.applied, change.after.applied);
        let growth = self.growth[applied.0 as usize].minus(self.growth[before.0 as usize]);
        let store = self.stores[change.member];
        let grown = change.store.revision.0 - store.revision.0;
        let expected = i64::from(growth.least)..=i64::from(growth.most);
        ensure(expected.contains(&grown), NAME, || {
            format!(
                "n{} has applied the entries after {before} up to {applied}, of which {} to {} may \
                 change keys, and {grown} did",
                change.member, growth.least, growth.most
            )
        })?;
        ensure(growth.touching > 0 || change.store.digest == store.digest, NAME, || {
            format!(
                "n{} has applied the entries after {before} up to {applied}, all of which are \
                 forbidden, and its store is another one",
                change.member
            )
        })
    }

    /// A member learns of a token when it applies the entry that makes it.
    fn follow_tokens(&mut self, change: &Change<'_>) {
        let (before, applied) = (change.before.applied, change.after.applied);
        if change.booted || change.restored() {
            self.token_lives.forget(change.member);
        } else if applied != before {
            let first = self.expected.partition_point(|expected| expected.index <= before);
            let made = self.expected[first..].iter().take_while(|made| made.index <= applied);
            for made in made {
                if let Ok(Success::Token(token)) = &made.result {
                    self.token_lives.note_new(change.member, token, change.activity.now);
                }
            }
        }
        self.token_lives.note_uses(change.member, change.activity);
    }

    fn check_answers(&mut self, change: &Change<'_>) -> Result<(), Violation> {
        if change.activity.replies.is_empty() {
            return Ok(());
        }
        let (before, applied) = (change.before.applied, change.after.applied);
        // No client waits for the entries that a member applies when it starts.
        let first = self.expected.partition_point(|expected| expected.index <= before);
        let own = |expected: &&Expected| {
            expected.requester == change.member as u64 + 1 && expected.index <= applied
        };
        for reply in &change.activity.replies {
            self.check_token(reply, change)?;
            check_addresses(reply, change.member)?;
            self.check_refusal(reply, change)?;
        }
        let mut expected = self.expected[first..].iter().filter(own);
        for reply in &change.activity.replies {
            if let Ok(ResponseBody::Members { members, .. }) = &reply.result {
                let (from, to) = (self.version_at(before), self.version_at(applied));
                let mut versions = self.versions[from..=to].iter();
                let is_told = versions.any(|version| version.state.members.is_same_as(members));
                ensure(is_told, NAME, || {
                    format!("n{} says that the members are {members:?}", change.member)
                })?;
            }
            let Some(asked) = reply.asked.as_ref().filter(|asked| answers::is_expected(asked))
            else {
                continue;
            };
            if !answers::is_of_entry(&reply.result) {
                continue;
            }
            // Answers come in the order of the entries. Of two equal requests, the client of the first
            // may have stopped waiting.
            let (mut rest, mut same) = (expected.clone(), expected.clone());
            let is_told =
                |entry: &&Expected| entry.is_asked_by(asked) && entry.is_answered_by(&reply.result);
            ensure(rest.any(|entry| is_told(&entry)), NAME, || {
                let entry = same.find(|entry| entry.is_asked_by(asked));
                let came_to = entry.map(|entry| (entry.index, &entry.result));
                format!(
                    "n{} answers {:?} to {asked:?}, which came to {came_to:?}",
                    change.member, reply.result
                )
            })?;
            expected = rest;
        }
        Ok(())
    }

    /// A leader that refuses a change of the membership at once has a reason.
    fn check_refusal(&self, reply: &Reply, change: &Change<'_>) -> Result<(), Violation> {
        let (Err(refusal), Some(Request::Members(asked))) = (&reply.result, &reply.asked) else {
            return Ok(());
        };
        if change.after.role != Role::Leader || reply.asked_when != change.activity.now {
            return Ok(());
        }
        let (before, applied) = (change.before.applied, change.after.applied);
        let mut versions = self.versions[self.version_at(before)..=self.version_at(applied)].iter();
        let justify = |version: &Version| {
            version.state.members.may_refuse(asked, *refusal, change.configuration)
        };
        ensure(versions.any(justify), NAME, || {
            let group = change.configuration;
            format!("n{} refuses {asked:?} for no reason, with {group}: {refusal}", change.member)
        })
    }

    /// A member serves no client whose token was already void at the entry that the member had applied
    /// when it was asked, unless authentication was off. It refuses no client whose token is good.
    fn check_token(&mut self, reply: &Reply, change: &Change<'_>) -> Result<(), Violation> {
        let Some(shown) = &reply.credential else { return Ok(()) };
        let (member, applied) = (change.member, change.after.applied);
        let (from, to) = (self.version_at(reply.asked_at), self.version_at(applied));
        let is_needed = self.versions[from..=to].iter().all(|version| version.state.auth.enabled);
        let token = self.tokens.get(shown);
        let is_void = token.is_none_or(|token| token.is_void_at(reply.asked_at));
        ensure(!(is_needed && is_void && reply.result.is_ok()), NAME, || {
            format!("n{member} serves who shows {shown}, which is no good token")
        })?;
        let names_user = matches!(reply.asked, Some(Request::Auth(_)));
        let is_unknown = match reply.result {
            Err(Error::Auth(AuthError::InvalidToken)) => true,
            Err(Error::Auth(AuthError::UserEmpty)) => !names_user,
            _ => false,
        };
        if is_unknown {
            // A member that does not know a token yet waits until it does. While a token is good, authentication
            // is on, so that the member has to look at it.
            let is_good = token.is_some_and(|token| !token.is_void_at(applied));
            let is_known = token.is_some_and(|token| token.is_made_after(applied))
                || self.token_lives.has_to_honour(member, shown, change.activity.now);
            ensure(!(is_good && is_known), NAME, || {
                format!("n{member} refuses who shows {shown}, which is a good token")
            })?;
        }
        let outlived = self.token_lives.note_answer(member, shown, reply, change.activity);
        ensure(!(is_needed && outlived), NAME, || {
            format!("n{member} serves who shows {shown}, which nobody had shown for too long")
        })
    }
}

/// A member refuses what is no address of a member, and takes every other one.
fn check_addresses(reply: &Reply, member: usize) -> Result<(), Violation> {
    let Some(Request::Members(
        MembersRequest::Add { peer_urls, .. } | MembersRequest::Update { peer_urls, .. },
    )) = &reply.asked
    else {
        return Ok(());
    };
    let are_sound = members::are_addresses(peer_urls);
    let is_wrong = match &reply.result {
        Ok(_) => !are_sound,
        Err(refusal) => *refusal == Error::BadUrls && are_sound,
    };
    ensure(!is_wrong, NAME, || {
        format!("n{member} answers {:?} to who gives a member the URLs {peer_urls:?}", reply.result)
    })
}

impl State {
    /// Applies an entry, and returns the result that its answer gives; `None` if it concerns keys alone.
    fn apply(
        &mut self,
        sender: Option<&Sender>,
        request: &InternalRaftRequest,
    ) -> Option<Result<Success, Refusal>> {
        if let Some(asked) = &request.alarm {
            // Every known user may look at the alarms.
            let permitted = match asked.action() {
                AlarmAction::Get => self.auth.check_user(sender),
                AlarmAction::Activate | AlarmAction::Deactivate => {
                    self.auth.check_administrator(sender)
                }
            };
            return Some(permitted.map(|()| Success::Alarms(self.alarms.apply(asked))));
        }
        let administrates = self.auth.check_administrator(sender);
        let result = if let Some(set) = &request.cluster_member_attr_set {
            administrates.and_then(|()| self.members.set(set))
        } else if let Some(set) = &request.cluster_version_set {
            administrates.map(|()| self.members.raise_cluster_version(&set.ver))
        } else {
            self.auth.apply(sender, request)?
        };
        Some(result.map(|()| Success::Done))
    }
}
