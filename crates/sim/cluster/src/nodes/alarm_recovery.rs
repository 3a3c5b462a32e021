//! The steps by which a client clears an alarm that blocks its requests. For NOSPACE it deletes,
//! compacts and disarms, as an operator would. CORRUPT is a violation unless it is a false alarm,
//! which the client just disarms.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_engine::Nanos;
use quorate_member::{Alarm, AlarmKind, AlarmRequest, Error, Request, Response, ResponseBody};
use quorate_mvcc::{CompactRequest, DeleteRangeRequest, Revision};

use super::knowledge::Knowledge;
use super::request_translation::KEY_RANGES;

/// The time until a compaction has removed deleted keys from the disks.
const SWEEP_TIME: Nanos = Nanos::from_millis(500);
/// How long the client waits before it repeats a step.
const BACKOFF: Nanos = Nanos::from_millis(50);
/// After this many steps without an answer the client leaves the alarm to others.
const MAX_FAILURES: u32 = 8;

/// The steps that are left to do.
#[derive(Debug, Default)]
pub(crate) struct AlarmRecovery {
    steps: VecDeque<RecoveryStep>,
    failures: u32,
    /// Whether the client is root, as probers are, and so may delete the binary keys too.
    is_root: bool,
}

#[derive(Clone, Copy, Debug)]
enum RecoveryStep {
    /// Deletes one of the [`KEY_RANGES`].
    Delete(usize),
    Compact,
    /// Lists the active alarms of this kind to disarm them, or all to find out their kind.
    List(Option<AlarmKind>),
    Disarm(Alarm),
}

impl AlarmRecovery {
    pub(crate) fn new(is_root: bool) -> AlarmRecovery {
        AlarmRecovery { is_root, ..AlarmRecovery::default() }
    }

    /// Begins to clear an active alarm of this kind, or to check whether any is active.
    pub(crate) fn begin(&mut self, kind: Option<AlarmKind>) {
        if self.steps.is_empty() {
            if kind == Some(AlarmKind::NoSpace) {
                let ranges = if self.is_root { KEY_RANGES.len() } else { 1 };
                self.steps
                    .extend((0..ranges).map(RecoveryStep::Delete).chain([RecoveryStep::Compact]));
            }
            self.steps.push_back(RecoveryStep::List(kind));
            self.failures = 0;
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.steps.is_empty()
    }

    /// The next request; `None` if all is done.
    pub(crate) fn request(&self, knowledge: &Knowledge) -> Option<Request> {
        Some(match self.steps.front()? {
            RecoveryStep::Delete(range) => {
                let (key, range_end) = KEY_RANGES[*range];
                let (key, range_end) = (Bytes::from_static(key), Bytes::from_static(range_end));
                Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
            }
            RecoveryStep::Compact => {
                let revision = Revision(knowledge.revision.max(1));
                Request::Compact(CompactRequest { revision })
            }
            RecoveryStep::List(kind) => Request::Alarm(AlarmRequest::List(*kind)),
            RecoveryStep::Disarm(alarm) => Request::Alarm(AlarmRequest::Disarm(*alarm)),
        })
    }

    /// Takes the last request's answer (`None`: a timeout). Returns the delay before the next step.
    pub(crate) fn note(&mut self, answer: Option<&Result<Response, Error>>) -> Nanos {
        let body = match answer {
            Some(Ok(answer)) => Some(&answer.body),
            // Another client has compacted already.
            Some(Err(Error::Store(_))) => None,
            // Two alarms are active, and this one refuses everything.
            Some(Err(Error::Corrupt)) => {
                self.steps = VecDeque::from([RecoveryStep::List(Some(AlarmKind::Corrupt))]);
                return Nanos::ZERO;
            }
            _ => {
                self.failures += 1;
                if self.failures >= MAX_FAILURES {
                    self.steps.clear();
                }
                return BACKOFF;
            }
        };
        match (self.steps.pop_front(), body) {
            (Some(RecoveryStep::Compact), _) => SWEEP_TIME,
            (Some(RecoveryStep::List(None)), Some(ResponseBody::Alarm { alarms, .. })) => {
                if let Some(alarm) = alarms.first() {
                    self.begin(Some(alarm.kind));
                }
                Nanos::ZERO
            }
            (Some(RecoveryStep::List(_)), Some(ResponseBody::Alarm { alarms, .. })) => {
                self.steps.extend(alarms.iter().map(|alarm| RecoveryStep::Disarm(*alarm)));
                Nanos::ZERO
            }
            _ => Nanos::ZERO,
        }
    }

    /// The number of failed steps. The client tries another member after each one.
    pub(crate) fn failures(&self) -> u32 {
        self.failures
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::Key;

    #[test]
    fn root_makes_room_by_deleting_every_key_that_a_client_can_write() {
        let (mut recovery, mut ranges) = (AlarmRecovery::new(true), Vec::new());
        recovery.begin(Some(AlarmKind::NoSpace));
        while let Some(Request::DeleteRange(delete)) = recovery.request(&Knowledge::default()) {
            ranges.push((delete.key, delete.range_end));
            recovery.steps.pop_front();
        }
        for key in (0..100).flat_map(|key| [Key(key), Key(Key::ODD + key)]).map(Key::bytes) {
            let holds =
                |(first, end): &(Bytes, Bytes)| *first <= key && (key < *end || end[..] == [0]);
            assert!(ranges.iter().any(holds), "{key:?}");
        }
    }

    #[test]
    fn the_corruption_alarm_is_ended_before_the_space_alarm() {
        let mut recovery = AlarmRecovery::default();
        let knowledge = Knowledge::default();
        recovery.begin(Some(AlarmKind::NoSpace));
        assert!(matches!(recovery.request(&knowledge), Some(Request::DeleteRange(_))));
        assert_eq!(recovery.note(Some(&Err(Error::Corrupt))), Nanos::ZERO);
        let next = recovery.request(&knowledge);
        assert!(
            matches!(next, Some(Request::Alarm(AlarmRequest::List(Some(AlarmKind::Corrupt))))),
            "{next:?}"
        );
    }
}
