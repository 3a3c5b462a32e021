//! The recovery table, which distinguishes a torn tail from damage.
//!
//! Owns the one decision that must not be wrong: whether frames that cannot be read are a batch
//! that was being written when the power failed, or damage to durable records. A pure function of
//! the [`Evidence`], which the reader gathers; recovery acts on the decision.
//!
//! The table relies on how a log is written. A batch is written only after the previous one is
//! durable, into a part of the file that is zero. A segment is begun only after the previous one is
//! complete. Sector writes are atomic. Each batch ends with a seal, which counts the sectors that
//! the batch itself fills with zeros.

/// The part of a log in which the frames end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Region {
    /// The header of the log's first segment.
    FirstHeader,
    /// The header of a later segment.
    Header,
    /// After a segment's header.
    Batches,
}

/// The content of the segment from where its frames end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rest {
    /// Nothing, or zeros.
    Zeros,
    /// Non-zero bytes, or a bad frame.
    Data,
}

/// The first valid seal at or after the end of the frames, in this segment or a later one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Witness {
    /// There is no seal.
    None,
    /// The seal ends the unreadable batch, which has more zero sectors than the seal counts.
    Own,
    /// The seal ends the unreadable batch and counts all its zero sectors, so no write was lost.
    OwnComplete,
    /// The seal ends a later batch, or a later batch follows it.
    Later,
    /// There is no seal, but an intact entry that etcd wrote only after the unreadable bytes were
    /// durable.
    Unsealed,
}

/// Whether a sector or a file's end that was not written explains where the frames end. A sector
/// that was written with zeros looks the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tear {
    Explains,
    RuledOut,
}

/// The evidence where a segment's frames end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Evidence {
    pub(crate) region: Region,
    /// Whether another segment follows.
    pub(crate) followed: bool,
    pub(crate) rest: Rest,
    pub(crate) witness: Witness,
    pub(crate) tear: Tear,
}

/// How recovery proceeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Decision {
    /// Continue with the next segment: its first record says whether something is missing.
    NextSegment,
    /// The log ends here.
    End,
    /// The log ends here. Erase the rest, which was never acknowledged.
    CutOff,
    /// The segment was being created: remove it.
    RemoveSegment,
    /// The damaged records were durable, and a seal has the state after them: a member can keep the
    /// part before, and get the rest from its peers.
    Damaged,
    /// The damaged records may have been acknowledged, and no seal says what they were.
    Refuse,
}

/// One row: the first whose conditions hold decides. A condition that is `None` always holds.
#[derive(Debug)]
pub(crate) struct Row {
    regions: &'static [Region],
    followed: Option<bool>,
    rest: Option<Rest>,
    witnesses: &'static [Witness],
    tear: Option<Tear>,
    pub(crate) decision: Decision,
    /// The reason, which errors quote.
    pub(crate) because: &'static str,
}

const ANYWHERE: &[Region] = &[Region::FirstHeader, Region::Header, Region::Batches];
const ANY_SEAL: &[Witness] =
    &[Witness::None, Witness::Own, Witness::OwnComplete, Witness::Later, Witness::Unsealed];
/// The witnesses that prove no later write.
const NONE_LATER: &[Witness] = &[Witness::None, Witness::Own, Witness::OwnComplete];

/// The rows, in order.
pub(crate) const TABLE: &[Row] = &[
    Row {
        regions: &[Region::Batches],
        followed: Some(true),
        rest: Some(Rest::Zeros),
        witnesses: ANY_SEAL,
        tear: None,
        decision: Decision::NextSegment,
        because: "a full segment ends where the next one begins",
    },
    Row {
        regions: ANYWHERE,
        followed: None,
        rest: None,
        witnesses: &[Witness::Later],
        tear: None,
        decision: Decision::Damaged,
        because: "a later batch exists, which was written only after this one was durable",
    },
    Row {
        regions: ANYWHERE,
        followed: None,
        rest: None,
        witnesses: &[Witness::Unsealed],
        tear: None,
        decision: Decision::Refuse,
        because: "etcd wrote more after this was durable, and no seal says what was in it",
    },
    Row {
        regions: ANYWHERE,
        followed: Some(true),
        rest: None,
        witnesses: &[Witness::Own, Witness::OwnComplete],
        tear: None,
        decision: Decision::Damaged,
        because: "the segments that follow were begun when this was durable, and its seal is there",
    },
    Row {
        regions: ANYWHERE,
        followed: Some(true),
        rest: None,
        witnesses: &[Witness::None],
        tear: None,
        decision: Decision::Refuse,
        because: "the segments that follow were begun when this was durable, and none has a seal",
    },
    Row {
        regions: &[Region::Batches],
        followed: Some(false),
        rest: Some(Rest::Zeros),
        witnesses: NONE_LATER,
        tear: None,
        decision: Decision::End,
        because: "nothing was ever written here",
    },
    Row {
        regions: &[Region::Header],
        followed: Some(false),
        rest: Some(Rest::Zeros),
        witnesses: NONE_LATER,
        tear: None,
        decision: Decision::RemoveSegment,
        because: "a segment without a header was being created, and holds nothing yet",
    },
    Row {
        regions: &[Region::Header, Region::Batches],
        followed: Some(false),
        rest: Some(Rest::Data),
        witnesses: &[Witness::OwnComplete],
        tear: None,
        decision: Decision::Damaged,
        because: "the last batch was written as a whole, and its seal says what was in it",
    },
    Row {
        regions: &[Region::Header],
        followed: Some(false),
        rest: Some(Rest::Data),
        witnesses: &[Witness::None, Witness::Own],
        tear: Some(Tear::Explains),
        decision: Decision::RemoveSegment,
        because: "a segment with a torn header was being created, and holds nothing yet",
    },
    Row {
        regions: &[Region::Batches],
        followed: Some(false),
        rest: Some(Rest::Data),
        witnesses: &[Witness::None, Witness::Own],
        tear: Some(Tear::Explains),
        decision: Decision::CutOff,
        because: "the last batch was being written when the power went",
    },
    Row {
        regions: &[Region::Header, Region::Batches],
        followed: Some(false),
        rest: Some(Rest::Data),
        witnesses: &[Witness::Own],
        tear: Some(Tear::RuledOut),
        decision: Decision::Damaged,
        because: "the last batch may have been acknowledged, and its seal says what was in it",
    },
    Row {
        regions: &[Region::Header, Region::Batches],
        followed: Some(false),
        rest: Some(Rest::Data),
        witnesses: &[Witness::None],
        tear: Some(Tear::RuledOut),
        decision: Decision::Refuse,
        because: "the last batch may have been acknowledged, and nothing says what was in it",
    },
    Row {
        regions: &[Region::FirstHeader],
        followed: Some(false),
        rest: None,
        witnesses: NONE_LATER,
        tear: None,
        decision: Decision::Refuse,
        because: "a log is created with its header, so the header was durable",
    },
];

impl Row {
    fn holds(&self, evidence: &Evidence) -> bool {
        self.regions.contains(&evidence.region)
            && self.witnesses.contains(&evidence.witness)
            && self.followed.is_none_or(|followed| followed == evidence.followed)
            && self.rest.is_none_or(|rest| rest == evidence.rest)
            && self.tear.is_none_or(|tear| tear == evidence.tear)
    }
}

/// The row that decides.
pub(crate) fn judge(evidence: &Evidence) -> &'static Row {
    let row = TABLE.iter().find(|row| row.holds(evidence));
    row.expect("the table covers everything: a test tries all")
}

#[cfg(test)]
mod tests;
