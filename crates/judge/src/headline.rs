//! One short sentence that says what is wrong with a history, from the class of its violation.
//!
//! A headline has to hold for every violation of its class, so it claims little. The checker's
//! message follows it, with the operations, values and times.

use quorate_checker::isolation::{Anomaly, AnomalyKind, Dependency, DependencyKind};
use quorate_checker::{AnomalyClass as Class, Guarantee, Violation};
use quorate_history::{Data, EtcdOp, EventKind, History, Model, Op, Step};
use quorate_page::Wording;

/// A message of the checker with no more words than these is a headline as it stands.
const MAX_WORDS: usize = 15;
const NO_ORDER: &str = "no order of the operations explains their answers";

/// The message of a failed run whose history has this violation: a headline, and the particulars.
#[doc(hidden)]
pub fn failure_message(history: &History, violation: &Violation, class: Option<Class>) -> String {
    with_details(&of_violation(history, violation, class), &violation.message)
}

pub(crate) fn with_details(headline: &str, details: &str) -> String {
    if headline == details { headline.to_owned() } else { format!("{headline}\n  {details}") }
}

pub(crate) fn of_violation(
    history: &History,
    violation: &Violation,
    class: Option<Class>,
) -> String {
    let is_short = violation.message.split_whitespace().count() <= MAX_WORDS;
    let headline = class.and_then(|class| match history.model() {
        Model::Etcd => of_etcd(class, violation.guarantee, &etcd_request(history, violation)),
        _ if is_short => None,
        _ => of_workload(class, violation.guarantee).map(str::to_owned),
    });
    headline.unwrap_or_else(|| violation.message.clone())
}

/// What follows the name of an operation on a key: ` of k0`.
pub(crate) fn of_key(key: &Data) -> String {
    format!(" of {}", key_name(key))
}

/// A number alone would read as a value, and a letter as a word.
fn key_name(key: &Data) -> String {
    let word = if key.len() == 1 || key.iter().all(u8::is_ascii_digit) { "key " } else { "" };
    format!("{word}{}", Wording::bare_key(key))
}

fn of_workload(class: Class, guarantee: Guarantee) -> Option<&'static str> {
    Some(match (class, guarantee) {
        (_, Guarantee::Echo) => "an echo differed from what had been sent",
        (_, Guarantee::UniqueIds) => "two requests got the same id",
        (Class::WrongTotal, Guarantee::ConstantTotal) => {
            "two reads of all accounts gave different totals"
        }
        (Class::WrongTotal, _) => "a final read of the counter was not the sum of the adds",
        (Class::SurplusKey, _) => "a read showed an account that nobody had used",
        (Class::NegativeBalance, _) => "a read showed an account with a negative balance",
        (Class::NoOrder, _) => NO_ORDER,
        (Class::GarbageRead, _) => "a client got a value that nobody had written",
        (Class::GarbageCompared, _) => "a comparison found a value that nobody had written",
        (Class::AbortedRead, _) => "a client saw a value whose write had failed",
        (Class::FutureRead, _) => "a client got a value that was written only later",
        (Class::IncompatibleOrder, _) => "two reads contradict each other about the writes",
        (Class::Duplicate, _) => "an element was returned twice",
        (Class::LostElement, _) => "a read lacked an element that had been added",
        (Class::CounterTooLow, _) => "a counter was lower than what had been added to it",
        (Class::CounterTooHigh, _) => "a counter was higher than all that had been added to it",
        (Class::FalselyEmpty, _) => "a queue seemed empty while it held an element",
        (Class::Reordered, _) => "an element left the queue before an older one",
        (Class::LongFork, _) => "two reads saw two writes in opposite orders",
        (Class::Log(name), _) => return of_log(name),
        _ => return None,
    })
}

/// By the anomaly's name in `jepsen.tests.kafka`.
fn of_log(name: &str) -> Option<&'static str> {
    Some(match name {
        "unexpected-value" => "a poll returned a message that nobody had sent",
        "G1a" => "a poll returned a message whose send had failed",
        "inconsistent-offsets" => "two different messages had the same offset in a log",
        "duplicate" => "one message had two offsets in a log",
        "precommitted-read" => "a transaction polled its own message before it had committed",
        "G1c" => "transactions polled each other's messages, so none can have been first",
        "G1c-realtime" => "a poll returned a message that can only have been committed later",
        "lost-write" => "no poll returned a message that had been sent, though polls got past it",
        "unseen" => "no poll returned a message that had been sent",
        "nonmonotonic-poll" | "int-nonmonotonic-poll" => "a client's polls went back in a log",
        "poll-skip" | "int-poll-skip" => "a client's polls skipped a message of a log",
        "nonmonotonic-send" | "int-nonmonotonic-send" => {
            "a client's later message did not get a later offset"
        }
        _ => return None,
    })
}

/// The request that is at fault: `a read of k0`.
fn etcd_request(history: &History, violation: &Violation) -> String {
    let op = history.events().iter().find_map(|event| match &event.kind {
        EventKind::Operation { id, step: Step::Invoke(Op::Etcd(op)), .. } => {
            (violation.operations.first() == Some(id)).then_some(op)
        }
        _ => None,
    });
    let on = |name: &str, key: &Data, end: Option<&[u8]>| match end {
        None | Some([]) => format!("a {name}{}", of_key(key)),
        Some(_) => format!("a {name} of a range"),
    };
    match op {
        Some(EtcdOp::Range(it)) => on("read", &it.key, it.range_end.as_deref()),
        Some(EtcdOp::Put(it)) => on("put", &it.key, None),
        Some(EtcdOp::DeleteRange(it)) => on("delete", &it.key, it.range_end.as_deref()),
        Some(EtcdOp::Watch(it)) => on("watch", &it.key, it.range_end.as_deref()),
        Some(EtcdOp::Txn(_)) => "a transaction".to_owned(),
        Some(EtcdOp::Compact { .. }) => "a compaction".to_owned(),
        _ => "a request".to_owned(),
    }
}

fn of_etcd(class: Class, guarantee: Guarantee, request: &str) -> Option<String> {
    let wrong = match class {
        Class::WrongField("mod revision") => "gave a key with the wrong revision",
        Class::WrongField("value") => "gave the wrong value",
        Class::WrongField(field) => return Some(format!("{request} got a wrong `{field}`")),
        Class::ImpossibleRevision => "was answered with an impossible revision",
        Class::FutureRevision => "succeeded at a revision that did not exist yet",
        Class::NoWriterOfValue => "showed a change that no request can have made",
        Class::WrittenTwice => "succeeded, although it changes a key twice",
        Class::WronglyRefused => "was refused for a reason that was not true",
        Class::LoginDemanded => "needed a login, although authentication was off",
        Class::WronglyAccepted => "was carried out without permission",
        Class::StaleRead => "saw an older revision than a client had seen before",
        Class::StaleWrite => "made a revision that the store had reached before",
        Class::NotAsWritten => "gave something other than what had been written",
        Class::SurplusKey => "gave a key that did not exist, or was not asked for",
        Class::MissingKey if guarantee == Guarantee::Watches => "missed a key's previous value",
        Class::MissingKey => "left out a key that existed",
        Class::KeysOutOfOrder => "gave its keys in the wrong order",
        Class::WronglyFailed => "said that its comparisons failed, but they held",
        Class::WronglySucceeded => "said that its comparisons held, but one did not",
        Class::AnswerOfAnotherKind => "got the answer to another kind of request",
        Class::KeptNothing => "kept the value or lease of a key that did not exist",
        Class::RevisionWithoutChange => "made a revision without changing anything",
        Class::ChangeWithoutRevision => "changed something without making a revision",
        Class::ReadOfCompacted => "was answered from a revision that had been compacted",
        Class::LeaseNeverGranted => "succeeded with a lease that nobody had asked for",
        Class::UsedAfterRevoke => "succeeded with a lease that had been revoked",
        Class::Reordered if guarantee == Guarantee::Watches => "got its events out of order",
        Class::Reordered => "went back behind what its client had seen before",
        Class::MissingEvent => "missed a change",
        Class::Duplicate => "was told of one change twice",
        Class::SpuriousEvent => "got a change that never happened, or was not asked for",
        Class::StaleEvent => "got a change from before its position",
        Class::FilteredEvent => "got a change that it had filtered out",
        Class::EventAheadOfHeader => "got a change from beyond its response's revision",
        Class::CreationNotFlagged => "was not told that a put had created its key",
        Class::ProgressWentBack => "went back to an earlier revision",
        Class::ProgressBeforeStart => "reported progress from before its start",
        _ => return of_etcd_store(class).map(str::to_owned),
    };
    Some(format!("{request} {wrong}"))
}

/// The classes in which the first of the violation's operations need not be the wrong one.
fn of_etcd_store(class: Class) -> Option<&'static str> {
    Some(match class {
        Class::NoOrder => NO_ORDER,
        Class::FutureRead => "a client saw a revision before the store had reached it",
        Class::TwoWriters => "two writes made the same revision",
        Class::NoWriter => "the store reached a revision that no request can have made",
        Class::ShownDifferently => "answers contradict each other about what one revision wrote",
        Class::LeaseEndedEarly => "a lease was gone before its time was over",
        Class::KeyExpiredEarly => "a key was gone before the time of its lease was over",
        Class::PartialExpiry => "a lease ended, and left one of its keys behind",
        Class::HeldTwice => "a lock was given out while it was still held",
        Class::WrongHolder => "a client was told that it held a lock, but another key did",
        Class::NoHolder => "a client was told that it held a lock, but nobody did",
        Class::CompactedTwice => "two compactions at the same revision both succeeded",
        Class::CompactedEarly => "a compaction succeeded before its revision existed",
        _ => return None,
    })
}

/// Plain words first, and then the name under which the literature has the anomaly.
pub(crate) fn of_anomaly(anomaly: &Anomaly) -> String {
    let what = match anomaly.kind {
        AnomalyKind::GarbageRead => "a transaction read a value that nobody had written",
        AnomalyKind::DuplicateElements => "a list had an element twice that was appended once",
        AnomalyKind::IncompatibleOrder => "the reads of a list fit no single order of its appends",
        AnomalyKind::G1a => "a transaction read a write of one that failed",
        AnomalyKind::G1b => "a transaction read an intermediate write of another",
        AnomalyKind::FutureRead => "a transaction read what it wrote only later",
        AnomalyKind::Internal => "a read contradicted its own transaction's earlier operations",
        AnomalyKind::LostUpdate => "two transactions read the same version, and both changed it",
        _ if anomaly.cycle.is_empty() => "no order of the transactions explains their answers",
        _ => &of_cycle(&anomaly.cycle),
    };
    format!("{what} ({})", anomaly.name())
}

fn of_cycle(cycle: &[Dependency]) -> String {
    use DependencyKind::{Process, ReadWrite, RealTime, WriteRead};
    let edges = cycle.iter().map(|edge| (edge.kind, edge.key.as_ref().map(key_name)));
    let mut edges = Vec::from_iter(edges);
    edges.sort();
    match &edges[..] {
        [(ReadWrite, Some(key)), (RealTime, _)] => {
            format!("a read of {key} missed a write that had been committed before")
        }
        [(ReadWrite, Some(key)), (Process, _)] => {
            format!("a read of {key} missed an earlier write of the same client")
        }
        [(WriteRead, Some(key)), (Process | RealTime, _)] => {
            format!("a read of {key} gave what was written only later")
        }
        [(WriteRead, Some(seen)), (ReadWrite, Some(missed))] if seen != missed => {
            format!("a transaction saw another's write of {seen}, but not that of {missed}")
        }
        [(ReadWrite, _), (ReadWrite, _)] => {
            "two transactions each missed a write of the other".to_owned()
        }
        [(WriteRead, _), (WriteRead, _)] => {
            "two transactions each read a write of the other".to_owned()
        }
        [_, _] => "each of two transactions has to come before the other".to_owned(),
        _ => {
            format!("each of {} transactions has to come before the next, in a cycle", edges.len())
        }
    }
}
