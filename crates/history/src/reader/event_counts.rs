//! Counts of the events that were not judged, or that stand out of order, by reason.

use serde::Serialize;

/// The events of a file that one reason applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct EventCount {
    /// Why they are counted.
    pub reason: Reason,
    /// How many there are.
    pub events: u64,
    /// The line of the first one, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
}

/// Why an event was not judged, or what its place in the file contradicts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Reason {
    /// The event is one of Jepsen's nemesis.
    Nemesis,
    /// Its process has a name, and performs no operation of a workload.
    NoClient,
    /// It is a fault or a note of our own format.
    FaultOrNote,
    /// A line of a log looks like an operation, and cannot be parsed.
    UnreadLine,
    /// An answer has no observed field.
    Unobserved,
    /// The answer to a transaction lacks the value of a read.
    ReadWithoutValue,
    /// The completion of an update has another value than its invocation.
    OtherValue,
    /// A dequeue or a drain failed, perhaps because the queue was empty.
    FailedDequeue,
    /// The workload judges only the last read of a set.
    EarlierRead,
    /// The workload judges only transactions that do not write.
    ReadBesideWrite,
    /// The workload judges only the reads of a bank.
    Transfer,
    /// The request defragments an etcd store, or compacts it at a negative revision.
    NoEffect,
    /// Its time is less than an earlier line's, and the events were sorted by time.
    SortedByTime,
    /// Its index is less than an earlier line's, and the events were sorted by index.
    SortedByIndex,
    /// Its time is less than an earlier event's, and the times were not used.
    TimeIgnored,
    /// Its index is not above an earlier line's, and the indexes were not used.
    IndexIgnored,
    /// The workload judges only the final reads of a counter.
    ReadBeforeFinal,
}

impl Reason {
    /// The reason as a clause of a report.
    #[must_use]
    pub const fn in_words(self) -> &'static str {
        match self {
            Self::Nemesis => "the nemesis is no client",
            Self::NoClient => "a named process performs no operation of a client",
            Self::FaultOrNote => "faults and notes are no operations",
            Self::UnreadLine => "the line cannot be read as an operation",
            Self::Unobserved => "the answer has no value",
            Self::ReadWithoutValue => "a read has no value; the rest of its transaction is judged",
            Self::OtherValue => {
                "the completion's value differs from the invocation's, which counts"
            }
            Self::FailedDequeue => "a failed dequeue does not show that the queue was empty",
            Self::EarlierRead => "only the last read of a set is judged",
            Self::ReadBeforeFinal => "only the final reads of this counter are judged",
            Self::ReadBesideWrite => "the reads of a transaction that writes are not judged",
            Self::Transfer => "a transfer is not compared with the balances",
            Self::NoEffect => {
                "a defragmentation, or a compaction below revision 0, changes nothing"
            }
            Self::SortedByTime => "the times contradict the file's order; sorted by time",
            Self::SortedByIndex => "the indexes contradict the file's order; sorted by :index",
            Self::TimeIgnored => {
                "the times contradict the order that was judged; they would decide if no event \
                 had an :index, each had a :time, and no client's times went back"
            }
            Self::IndexIgnored => "the indexes repeat or some are missing, so they were ignored",
        }
    }
}

/// Adds `events` to the count for `reason`.
pub(crate) fn add(counts: &mut Vec<EventCount>, reason: Reason, events: u64, line: Option<u64>) {
    match counts.iter_mut().find(|count| count.reason == reason) {
        Some(count) => {
            count.events += events;
            count.line = count.line.into_iter().chain(line).min();
        }
        None => counts.push(EventCount { reason, events, line }),
    }
}
