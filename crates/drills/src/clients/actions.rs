//! The steps of a drill: what clients ask, and what goes wrong meanwhile.

use quorate_drill::Checked;
use quorate_member::{Input, MembersRequest, Request, StreamRequest, Timer};
use quorate_mvcc::{CompactRequest, StreamId, WatchId};
use quorate_oracle::etcd_model::Kind;
use quorate_vfs::{Disk, ReadDisk};

use super::judged_cluster::{Fault, JudgedCluster, Traffic};
use super::lease_times::TICK;
use super::step::is_issued_after;
use super::streams::MAX_WAITING_PER_STREAM;
use super::{limits, requests};
use crate::member_harness::{SECOND, id_of, node_of};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// More credit than a stream's responses ever take.
const WINDOW_BYTES: u64 = 1 << 40;
const MAX_FAULTS: usize = 2;

/// A drill has one of these, since each makes a member forget what the checks of another rely on:
/// tokens, events, or the peers' copies of a record.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Feature {
    Auth,
    Alarms,
    Snapshots,
    Compaction,
    Rot,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Write,
    Read,
    Grant,
    QueryLease,
    Watch,
    LogIn,
    ChangeAuth,
    ToggleAlarm,
    Compact,
    Transfer,
    ProbeLimit,
    Wait,
    Pause,
    Strike,
    Heal,
    Reorder,
    WorkOneStep,
    Restart,
    Rot,
}

/// One step of a drill, which concerns one member.
pub(super) struct Turn<'a> {
    pub(super) drill: &'a mut Drill,
    pub(super) judged: &'a mut JudgedCluster,
    pub(super) node: usize,
}

impl Turn<'_> {
    pub(super) fn take(&mut self, action: Action) -> Checked {
        let Turn { drill, judged, node } = self;
        let model = &judged.log.model;
        let mut credential = requests::credential(drill, model);
        if matches!(action, Action::ChangeAuth | Action::ToggleAlarm) {
            credential = requests::root();
        }
        let request = match action {
            Action::Write => requests::write(drill, model),
            Action::Read => requests::read(drill, model),
            Action::Grant => requests::grant(drill),
            Action::QueryLease => requests::lease_query(drill, model),
            Action::LogIn => requests::login(drill, model),
            Action::ChangeAuth => requests::auth_change(drill, model),
            Action::ToggleAlarm => requests::toggle_alarm(model),
            Action::Compact => {
                Request::Compact(CompactRequest { revision: requests::present(model).revision })
            }
            Action::Transfer => {
                Request::TransferLeadership(id_of(drill.below(judged.judges.len() as u64) as usize))
            }
            Action::Watch => return self.use_stream(credential),
            Action::ProbeLimit => return limits::probe(drill, judged, *node),
            _ => return self.disturb(action),
        };
        self.check_authorization(credential.as_deref())?;
        self.ask(credential, request)
    }

    pub(super) fn ask(&mut self, credential: Option<String>, request: Request) -> Checked {
        let node = self.node;
        self.drill.note(|| match &request {
            Request::Lease(_) | Request::Auth(_) | Request::TransferLeadership(_) => {
                format!("{credential:?} asks n{node}: {request:?}")
            }
            _ => format!("{credential:?} asks n{node}: {:?}", Kind::of(&request)),
        });
        self.judged.request(node, credential, request).map(drop)
    }

    /// A driver's own requests need the rights of a list of members, or of a hash.
    fn check_authorization(&mut self, credential: Option<&str>) -> Checked {
        let JudgedCluster { cluster, log, .. } = self.judged;
        let needs_root = self.drill.one_in(2);
        let like = if needs_root { Request::Hash } else { Request::Members(MembersRequest::List) };
        let at = cluster.member(self.node).applied();
        let is_known = !(log.has_auth(at) && is_issued_after(credential, at));
        let expected = is_known.then(|| log.admit(at, credential, &like));
        let actual =
            cluster.with_member(self.node, |member, _| member.authorize(credential, needs_root));
        require(actual == expected, "authorization", || {
            format!(
                "n{} authorizes {credential:?} with {actual:?}, and not {expected:?}",
                self.node
            )
        })
    }

    fn use_stream(&mut self, credential: Option<String>) -> Checked {
        let Turn { drill, judged, node } = self;
        let id = StreamId(drill.within(1..=3));
        let known = judged.cluster.member(*node).store().revision();
        let create = StreamRequest::Create(requests::watch(drill, known));
        let mut sent = Vec::from_iter(credential.map(StreamRequest::Identify));
        match (judged.judges[*node].streams.open.get(&id), drill.within(0..=7)) {
            (None, _) => sent.extend([StreamRequest::Room(WINDOW_BYTES), create]),
            (Some(stream), 2..) if stream.has_ended => sent = vec![StreamRequest::Close],
            (_, 7) => sent = vec![StreamRequest::Close],
            (Some(stream), 6) if !stream.waiting.is_empty() => {
                drill.mark("requests-drill:stream-flooded");
                let count = drill.around((MAX_WAITING_PER_STREAM - stream.waiting.len()) as u64);
                sent = vec![StreamRequest::Progress; count as usize];
            }
            (_, 5) => sent = vec![StreamRequest::Progress],
            (Some(stream), 4) => {
                let watch = drill.any(stream.watches.keys().copied()).unwrap_or(WatchId(0));
                sent = vec![StreamRequest::Cancel(watch)];
            }
            (_, 3) => sent = vec![create],
            _ => sent.push(create),
        }
        drill.note(|| {
            format!("{id:?} sends n{node} {} requests: {:.300}", sent.len(), format!("{sent:?}"))
        });
        sent.into_iter()
            .try_for_each(|request| judged.input(*node, Input::Watch { stream: id, request }))
    }

    fn disturb(&mut self, action: Action) -> Checked {
        let node = self.node;
        let Turn { drill, judged, .. } = self;
        // Whole ticks make timers meet deadlines exactly.
        let duration = TICK * drill.pick(&[1, 1, 2, 3, 4, 5, 8]);
        drill.note(|| match action {
            Action::Wait | Action::Pause => {
                format!("{action:?} for {} ms", duration * 1_000 / SECOND)
            }
            _ => format!("{action:?} at n{node}"),
        });
        match action {
            Action::Wait => judged.advance(duration)?,
            Action::Pause => judged.pause(duration),
            Action::Strike => self.strike(),
            Action::Heal if drill.one_in(2) => judged.recover()?,
            Action::Heal => judged.faults.clear(),
            Action::Reorder => self.reorder()?,
            Action::WorkOneStep => judged.fire(node, Timer::Compaction)?,
            Action::Restart => judged.restart(node)?,
            Action::Rot => self.rot(),
            _ => unreachable!("the other actions are those of clients"),
        }
        Ok(())
    }

    fn strike(&mut self) {
        let traffic = self.drill.pick(&[
            Traffic::All,
            Traffic::Entries,
            Traffic::RequestsOut,
            Traffic::RequestsIn,
        ]);
        let fault = self.drill.weighted(&[
            (1, Fault::HeldDisk),
            (2, Fault::HeldWork),
            (3, Fault::Delay(traffic)),
            (2, Fault::Loss(traffic)),
        ]);
        let faults = &mut self.judged.faults;
        faults.insert(0, (self.node, fault));
        faults.truncate(MAX_FAULTS);
        self.drill.note(|| format!("the faults are now {faults:?}"));
    }

    /// Delivers one of the member's messages about requests out of turn, and maybe again later.
    fn reorder(&mut self) -> Checked {
        let messages = &mut self.judged.cluster.messages;
        let is_own = |at: &usize| {
            [Traffic::RequestsOut, Traffic::RequestsIn]
                .iter()
                .any(|it| it.includes(self.node, &messages[*at]))
        };
        let Some(position) = self.drill.any((0..messages.len()).filter(is_own)) else {
            return Ok(());
        };
        let message = messages[position].clone();
        if self.drill.one_in(2) {
            messages.remove(position);
        }
        self.judged.input(node_of(message.to()), Input::Peer(message))
    }

    /// Overwrites a byte of a record, always at the same member, so that the others can repair it.
    fn rot(&mut self) {
        let node = *self.judged.rotten.get_or_insert(self.node);
        let disk = &mut self.judged.cluster.nodes[node].disk;
        let records = disk.files().filter(|file| file.to_string().ends_with(".data"));
        let Some(file) = self.drill.any(records.cloned()) else { return };
        let Ok(end @ 1..) = disk.len(&file) else { return };
        // The later records are those that clients still read.
        let offset = self.drill.within(end / 2..=end - 1);
        disk.write(&file, offset, &[0xa5]).expect("the file exists");
    }
}
