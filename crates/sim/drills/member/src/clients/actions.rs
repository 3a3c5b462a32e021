//! The steps of a drill: what clients ask, and what goes wrong meanwhile.

use std::time::Duration;

use quorate_auth::vouched;
use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Error, Input, MembersRequest, Privilege, Request, StreamRequest, Timer};
use quorate_mvcc::{StreamId, WatchId};
use quorate_vfs::{Disk, ReadDisk};

use super::facts::{TICK, is_issued_after};
use super::judged_cluster::{Fault, JudgedCluster};
use super::requests;
use super::streams::MIN_WAITING_PER_STREAM;
use crate::harness::Traffic;
use crate::harness::{Judged, compact, describe, id_of, node_of, revoke, sender};

/// More credit than a stream's responses ever take.
const WINDOW_BYTES: u64 = 1 << 40;
const MAX_FAULTS: usize = 2;

/// What a drill has besides plain requests. Most of these can also come with snapshots.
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
    Revoke,
    QueryLease,
    Watch,
    LogIn,
    ChangeAuth,
    ToggleAlarm,
    Compact,
    Transfer,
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
        // The model's tokens are valid everywhere, but a member lacks those from before it caught up.
        if let Some((made, login)) = credential.as_ref().and_then(|token| model.tokens.get(token))
            && (*made <= judged.judges[*node].caught_up_at
                || !judged.cluster.member(*node).is_caught_up())
        {
            credential = Some(vouched(&login.user, Some(login.revision)));
        }
        if matches!(action, Action::ChangeAuth | Action::ToggleAlarm) {
            credential = requests::root();
        }
        let lease = drill.pick(&judged.lease_ids);
        let request = match action {
            Action::Write => requests::write(drill, model),
            Action::Read => requests::read(drill, model),
            Action::Grant => requests::any_grant(drill, lease),
            Action::Revoke => revoke(lease),
            Action::QueryLease => requests::lease_query(drill, model, lease),
            // A member that catches up by a snapshot does not learn the tokens in it.
            Action::LogIn if judged.cluster.nodes[0].config.snapshot_keep == 0 => {
                return self.take(Action::ChangeAuth);
            }
            Action::LogIn => requests::login(drill, model),
            Action::ChangeAuth => requests::auth_change(drill, model),
            Action::ToggleAlarm => requests::toggle_alarm(model),
            Action::Compact => compact(model.present().revision),
            Action::Transfer => {
                Request::TransferLeadership(id_of(drill.below(judged.judges.len() as u64) as usize))
            }
            Action::Watch => return self.use_stream(credential),
            _ => return self.disturb(action),
        };
        self.check_authorization(credential.as_deref())?;
        self.ask(credential, request)
    }

    pub(super) fn ask(&mut self, credential: Option<String>, request: Request) -> Checked {
        let node = self.node;
        self.note(|| {
            format!("n{node} gets {}{}", describe(&request), sender(credential.as_deref()))
        });
        self.judged.request(node, credential, request)
    }

    pub(super) fn note(&mut self, text: impl FnOnce() -> String) {
        self.judged.cluster.note(self.drill, text);
    }

    /// A driver's own requests need the rights of a list of members, or of a hash.
    fn check_authorization(&mut self, credential: Option<&str>) -> Checked {
        let JudgedCluster { cluster, log, .. } = self.judged;
        let needs_root = self.drill.one_in(2);
        let like = if needs_root { Request::Hash } else { Request::Members(MembersRequest::List) };
        let at = cluster.member(self.node).applied();
        let is_known = !(log.has_auth(at) && is_issued_after(credential, at));
        let expected = match cluster.member(self.node).is_caught_up() {
            true => is_known.then(|| log.admit(at, credential, &like)),
            false => Some(Err(Error::NotCaughtUp)),
        };
        let needs = if needs_root { Privilege::Root } else { Privilege::Login };
        let actual =
            cluster.with_member(self.node, |member, _| member.authorize(credential, needs));
        same("authorization", actual, expected)
    }

    fn use_stream(&mut self, credential: Option<String>) -> Checked {
        let Turn { drill, judged, node } = self;
        let id = StreamId(drill.pick(&[1, 1, 1, 2, 1 + (1 << 32)]));
        let known = judged.cluster.member(*node).store().revision();
        let create = StreamRequest::Create(requests::watch(drill, known));
        let mut sent = Vec::from_iter(credential.map(StreamRequest::Identify));
        match (judged.judges[*node].streams.open.get(&id), drill.within(0..=7)) {
            (None, _) => sent.extend([StreamRequest::Room(WINDOW_BYTES), create]),
            (Some(stream), 2..) if stream.has_ended => sent = vec![StreamRequest::Close],
            (_, 7) => sent = vec![StreamRequest::Close],
            (Some(stream), 0 | 1 | 6) if !stream.waiting.is_empty() => {
                drill.mark("requests-drill:stream-flooded");
                let count = drill.magnitude(MIN_WAITING_PER_STREAM as u64..=1_100);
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
        judged.cluster.note(drill, || match &sent[..] {
            [.., StreamRequest::Create(it)] => format!(
                "stream {} watches '{}'..'{}' at n{node}",
                id.0,
                it.key.escape_ascii(),
                it.range_end.escape_ascii()
            ),
            _ => format!("stream {} sends n{node} {} of {:?}", id.0, sent.len(), sent[0]),
        });
        sent.into_iter()
            .try_for_each(|request| judged.input(*node, Input::Watch { stream: id, request }))
    }

    fn disturb(&mut self, action: Action) -> Checked {
        let node = self.node;
        // Whole ticks make timers meet deadlines exactly.
        let short = TICK * self.drill.pick(&[1, 1, 2, 3, 4, 5, 8]);
        match action {
            Action::Wait => return self.judged.advance(short),
            Action::Pause => {
                let long = TICK * self.drill.magnitude(1..=1 << 28);
                let duration = self.drill.pick(&[short, long]);
                self.note(|| format!("all members pause for {:?}", Duration::from_nanos(duration)));
                self.judged.pause(duration);
            }
            Action::Strike => self.strike(),
            Action::Heal => {
                self.note(|| "all faults end".to_owned());
                self.judged.faults.clear();
                if self.drill.one_in(2) {
                    return self.judged.recover();
                }
            }
            Action::Reorder => return self.reorder(),
            Action::WorkOneStep => {
                self.note(|| format!("n{node} takes a step of long work"));
                return self.judged.fire_early(node, Timer::Compaction);
            }
            Action::Restart => {
                self.note(|| format!("n{node} restarts"));
                return self.judged.restart(node);
            }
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
        let node = self.node;
        self.note(|| format!("n{node} gets the fault {fault:?}"));
        self.judged.faults.push((node, fault));
        if self.judged.faults.len() > MAX_FAULTS {
            let (node, fault) = self.judged.faults.remove(0);
            self.note(|| format!("{fault:?} ends at n{node}"));
        }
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
        let to = node_of(message.to());
        self.note(|| format!("n{to} gets a message about a request out of turn"));
        self.judged.deliver(message)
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
        self.note(|| format!("a record rots at n{node}"));
    }
}
