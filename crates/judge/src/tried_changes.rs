//! Finds out whether any change has taken effect. A store that refuses every write, such as a
//! read-only replica, breaks no rule of any model. But its test has shown nothing.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::log_calls::{self, LogCall};
use quorate_history::{
    ClientId, EtcdOp, EtcdResponse, Event, EventKind, Header, History, KvOp, KvResult, Op,
    OpResult, OperationId, RegisterOp, RegisterResult, Step, WorkloadKind,
};

/// What an operation changes. A granted lease does not make up for puts that have all failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    LeasesOrUsers,
    Data,
}

/// Follows a history's changes, up to the first change of data that is acknowledged.
#[derive(Debug, Default)]
pub(crate) struct TriedChanges {
    is_of_logs: bool,
    /// Whether the first client only gives registers their initial value.
    has_initial_writes: bool,
    first_client: Option<ClientId>,
    tried: Option<Subject>,
    acknowledged: Option<Subject>,
    open: BTreeMap<OperationId, Op>,
    ended_unknown: BTreeSet<OperationId>,
}

impl TriedChanges {
    pub(crate) fn new(header: &Header) -> TriedChanges {
        TriedChanges {
            is_of_logs: header.workload() == Some(WorkloadKind::Kafka),
            has_initial_writes: header.has_initial_writes(),
            ..TriedChanges::default()
        }
    }

    pub(crate) fn of(history: &History) -> TriedChanges {
        let mut changes = TriedChanges::new(history.header());
        history.events().iter().for_each(|event| changes.add(event));
        changes
    }

    pub(crate) fn add(&mut self, event: &Event) {
        let EventKind::Operation { client, id, step } = &event.kind else { return };
        if self.acknowledged == Some(Subject::Data)
            || self.has_initial_writes && self.first_client.get_or_insert(*client) == client
        {
            return;
        }
        match step {
            Step::Invoke(op) => {
                let subject = self.subject_of(op, None);
                self.tried = self.tried.max(subject);
                self.open.extend(subject.map(|_| (*id, op.clone())));
            }
            Step::Ok(answer) => {
                let subject =
                    self.open.remove(id).and_then(|op| self.subject_of(&op, Some(answer)));
                self.acknowledged = self.acknowledged.max(subject);
            }
            Step::Info(_) => self.ended_unknown.extend(self.open.remove(id).map(|_| *id)),
            Step::Fail(_) => _ = self.open.remove(id),
            Step::Watch(_) => {}
        }
    }

    /// Whether changes were tried, and none was acknowledged.
    pub(crate) fn are_unacknowledged(&self) -> bool {
        self.acknowledged < self.tried
    }

    /// Whether the outcome of any change is unknown.
    pub(crate) fn has_unknown(&self) -> bool {
        !self.open.is_empty() || !self.ended_unknown.is_empty()
    }

    /// The history without those changes. It is invalid if an answer has shown one of them.
    pub(crate) fn without_unknown(&self, history: &History) -> History {
        let is_unknown = |id| self.open.contains_key(&id) || self.ended_unknown.contains(&id);
        let mut events = history.events().to_vec();
        events.retain(|it| !matches!(it.kind, EventKind::Operation { id, .. } if is_unknown(id)));
        History::new(history.header().clone(), events).expect("whole operations were removed")
    }

    /// What an operation has changed by its answer, or may change without one.
    fn subject_of(&self, op: &Op, answer: Option<&OpResult>) -> Option<Subject> {
        let changes_data = match (op, answer) {
            (Op::Etcd(op), Some(OpResult::Etcd(answer))) => {
                return of_etcd(op, Some(&answer.response));
            }
            (Op::Etcd(op), _) => return of_etcd(op, None),
            (_, Some(OpResult::Register(RegisterResult::Cas { succeeded: Some(false) }))) => false,
            (Op::Register(RegisterOp::Cas { old, new, .. }), _) => old != new,
            (Op::Register(RegisterOp::Add { value, .. }), _) => *value != 0,
            (Op::Register(op), _) => !matches!(op, RegisterOp::Read { .. }),
            _ if self.is_of_logs => {
                log_calls::decode(op, None)?.iter().any(|call| matches!(call, LogCall::Send(_)))
            }
            (Op::Kv(op), _) => writes(op),
        };
        changes_data.then_some(Subject::Data)
    }
}

/// Whether two reads of one bank differ. Its rules do not match balances to transfers, so its
/// history stays valid without a transfer that was seen.
pub(crate) fn have_balances_changed(history: &History) -> bool {
    use WorkloadKind::{Bank, BankAllowNegative};
    let mut banks = BTreeMap::new();
    let mut first_balances = BTreeMap::new();
    let is_bank = matches!(history.header().workload(), Some(Bank | BankAllowNegative));
    is_bank
        && history.events().iter().any(|event| match &event.kind {
            EventKind::Operation { id, step: Step::Invoke(Op::Kv(op)), .. } => {
                banks.insert(id, op.key());
                false
            }
            EventKind::Operation {
                id,
                step: Step::Ok(OpResult::Kv(KvResult::Get { value: Some(balances) })),
                ..
            } => *first_balances.entry(banks[id]).or_insert(balances) != balances,
            _ => false,
        })
}

fn writes(op: &KvOp) -> bool {
    match op {
        KvOp::Get { .. } => false,
        KvOp::Put { .. } | KvOp::Append { .. } => true,
        KvOp::Txn { ops } => ops.iter().any(writes),
    }
}

fn of_etcd(op: &EtcdOp, answer: Option<&EtcdResponse>) -> Option<Subject> {
    match (op, answer) {
        (_, Some(EtcdResponse::DeleteRange(answer))) if answer.deleted == Some(0) => None,
        (EtcdOp::Put(_) | EtcdOp::DeleteRange(_) | EtcdOp::Lock { .. }, _) => Some(Subject::Data),
        (EtcdOp::Txn(txn), Some(EtcdResponse::Txn(answer))) if answer.succeeded.is_some() => {
            let branch = if answer.succeeded == Some(true) { &txn.then } else { &txn.or_else };
            let mut answers = answer.responses.iter().flatten();
            branch.iter().filter_map(|op| of_etcd(op, answers.next())).max()
        }
        (EtcdOp::Txn(txn), _) => {
            txn.then.iter().chain(&txn.or_else).filter_map(|op| of_etcd(op, None)).max()
        }
        (EtcdOp::LeaseGrant { .. } | EtcdOp::Auth(_), _) => Some(Subject::LeasesOrUsers),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use quorate_history::{History, Value};

    use crate::Judge;

    /// A change, a read that does not show it, and one that does.
    const WORKLOADS: [[&str; 3]; 7] = [
        [":write 1", ":read nil", ":read 1"],
        [":write 1", ":read 0", ":read 1"],
        [":cas [nil 1]", ":read nil", ":read 1"],
        [":add 1", ":read 0", ":read 1"],
        [":add 1", ":read #{}", ":read #{1}"],
        [":txn [[:append :x 1]]", ":txn [[:r :x []]]", ":txn [[:r :x [1]]]"],
        [":txn [[:w :x 1]]", ":txn [[:r :x nil]]", ":txn [[:r :x 1]]"],
    ];

    fn text(change: &str, outcome: &str, read: &str) -> String {
        // A compare-and-set that fails without an error has found another value.
        let error = if outcome == ":fail" { " :read-only" } else { "" };
        format!("0 :invoke {change}\n0 {outcome} {change}{error}\n1 :invoke {read}\n1 :ok {read}\n")
    }

    #[test]
    fn a_history_is_valid_only_if_a_change_was_acknowledged_or_seen() {
        for [change, unseen, seen] in WORKLOADS {
            for (outcome, read, verdict) in [
                (":fail", unseen, "unknown"),
                (":info", unseen, "unknown"),
                (":info", seen, "valid"),
                (":ok", seen, "valid"),
                (":fail", seen, "invalid"),
            ] {
                let text = text(change, outcome, read);
                let mut converted = Vec::new();
                History::read_any(text.as_bytes(), None, "")
                    .unwrap()
                    .write(&mut converted)
                    .unwrap();
                for bytes in [text.as_bytes(), &converted] {
                    let judged = Judge::new().text("a", bytes).unwrap();
                    assert_eq!(judged.verdict().name(), verdict, "{text}{judged}");
                }
            }
        }
    }

    #[test]
    fn a_transfer_is_seen_by_balances_that_differ() {
        for (balances, verdict) in [("{0 5, 1 5}", "unknown"), ("{0 3, 1 7}", "valid")] {
            let rest = text(
                ":transfer {:from 0, :to 1, :amount 2}",
                ":info",
                &format!(":read {balances}"),
            );
            let text = "1 :invoke :read nil\n1 :ok :read {0 5, 1 5}\n".to_owned() + &rest;
            assert_eq!(Judge::new().text("a", text.as_bytes()).unwrap().verdict().name(), verdict);
        }
    }

    #[test]
    fn the_report_counts_the_outcomes_and_not_the_initial_value() {
        let text = text(":write 1", ":fail", ":read 5") + "2 :invoke :write 2\n";
        let judged = Judge::new().initial(Value::from(5)).text("a", text.as_bytes()).unwrap();
        let report = judged.to_string();
        assert!(report.starts_with("unknown"), "{report}");
        assert!(report.ends_with("read 1 ok; write 0 ok, 1 failed, 1 unknown"), "{report}");
    }

    #[test]
    fn in_etcd_neither_a_lease_nor_an_empty_delete_makes_up_for_a_failed_compare() {
        let events = r#"
{"time":1,"client":0,"id":1,"type":"invoke","op":{"f":"lease_grant","id":7,"ttl":60}}
{"time":2,"client":0,"id":1,"type":"ok","result":{"revision":1,"id":7,"ttl":60}}
{"time":3,"client":0,"id":2,"type":"invoke","op":{"f":"txn","compare":[{"key":"a","op":"=","target":"version","value":1}],"then":[{"f":"put","key":"a","value":"1"}],"else":[{"f":"delete_range","key":"a"}]}}
{"time":4,"client":0,"id":2,"type":"ok","result":{"revision":1,"succeeded":false,"responses":[{"deleted":0}]}}
"#;
        let text = format!(r#"{{"format":"quorate-history","version":1,"model":"etcd"}}{events}"#);
        let report = Judge::new().text("a", text.as_bytes()).unwrap().to_string();
        assert!(report.contains("no change took effect"), "{report}");
    }
}
