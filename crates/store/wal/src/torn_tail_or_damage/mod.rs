//! The recovery table, which distinguishes a torn tail from damage.
//!
//! Owns the one decision that must not be wrong: what it means that the sealed batches of a segment
//! end. A pure function of the [`Evidence`], which the reader gathers; recovery acts on the
//! decision. Only sealed batches count, and whatever no crash can leave is damage.
//!
//! The table relies on how a log is written. A batch is written only after the previous one is
//! durable, into a part of the file that is zero. A segment gets its name only with its header, and
//! after the previous one is complete. The [witness](crate::witness) is never ahead of the log.
//! Sector writes are atomic. Each batch ends with a seal, which counts the sectors that the batch
//! itself fills with zeros.
//!
//! # Limits
//! - A disk that zeroes a whole sector of the last batch after its sync, or the last few batches,
//!   leaves the bytes of a crash. That shows only if the witness has changed since.
//! - Where no intact seal follows, damage to a record with a sector of zeros looks like a torn
//!   write.
//! - Linux may end a write within a sector when it kills a process, which counts as a lost end.

/// What the segment has after its sealed batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rest {
    /// Nothing, or zeros.
    Zeros,
    /// Records without their seal, or any other bytes.
    Data,
    /// Not even the header is sealed.
    NoHeader,
}

/// What is known to come after this place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Beyond {
    /// Nothing: this may be the end of the log.
    Nothing,
    /// The next segment.
    NextSegment,
    /// Something that is not there: a segment is missing, the file is shorter than it was, or the
    /// witness has seen more.
    Missing,
}

/// The first valid seal after the sealed batches, in this segment or a later one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NextSeal {
    /// There is none.
    None,
    /// It ends the unreadable batch, which has more zero sectors than the seal counts.
    Own,
    /// It ends the unreadable batch and counts all its zero sectors, so no write was lost.
    OwnComplete,
    /// It ends a later batch, or a later batch follows it.
    Later,
}

/// Whether a sector that was not written explains the first frame that cannot be read. A sector
/// that was written with zeros looks the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tear {
    Explains,
    RuledOut,
}

/// The evidence where a segment's sealed batches end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Evidence {
    pub(crate) rest: Rest,
    pub(crate) beyond: Beyond,
    pub(crate) seal: NextSeal,
    pub(crate) tear: Tear,
    pub(crate) has_witness: bool,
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
    /// Batches are damaged, and a seal has the state after them: a member can keep the part before,
    /// and get the rest from its peers.
    Damaged,
    /// The end of the log is lost. The witness has the vote, but nothing says how many entries
    /// there were.
    EndLost,
    /// The end of the log is lost, and perhaps a vote with it.
    Refuse,
}

/// One row: the first whose conditions hold decides. An empty list allows any value.
#[derive(Debug)]
pub(crate) struct Row {
    rest: &'static [Rest],
    beyond: &'static [Beyond],
    seal: &'static [NextSeal],
    tear: &'static [Tear],
    has_witness: &'static [bool],
    pub(crate) decision: Decision,
    /// The reason, which errors quote.
    pub(crate) because: &'static str,
}

/// The rows, in order.
#[rustfmt::skip]
pub(crate) const TABLE: &[Row] = {
    use {Beyond as B, Decision as D, NextSeal as S, Rest as R, Tear as T};
    &[
        //  rest         beyond             seal                       tear            witness   decision
        row(&[R::Zeros], &[B::NextSegment], &[],                       &[],            &[],      D::NextSegment,
            "a full segment ends where the next one begins"),
        row(&[R::Zeros], &[B::Nothing],     &[],                       &[],            &[],      D::End,
            "nothing was ever written here"),
        row(&[R::Data],  &[B::Nothing],     &[S::None, S::Own],        &[T::Explains], &[],      D::CutOff,
            "the last batch was being written when the power went"),
        row(&[],         &[],               &[S::Later],               &[],            &[],      D::Damaged,
            "a later batch exists, which was written only after this one was durable"),
        row(&[],         &[],               &[S::Own, S::OwnComplete], &[],            &[],      D::Damaged,
            "this batch may have been acknowledged, and its seal says what was in it"),
        row(&[],         &[],               &[S::None],                &[],            &[true],  D::EndLost,
            "no crash leaves this, and the witness has the term and the vote"),
        row(&[],         &[],               &[S::None],                &[],            &[false], D::Refuse,
            "no crash leaves this, and nothing says what was lost"),
    ]
};

const fn row(
    rest: &'static [Rest],
    beyond: &'static [Beyond],
    seal: &'static [NextSeal],
    tear: &'static [Tear],
    has_witness: &'static [bool],
    decision: Decision,
    because: &'static str,
) -> Row {
    Row { rest, beyond, seal, tear, has_witness, decision, because }
}

impl Row {
    fn holds(&self, evidence: &Evidence) -> bool {
        allows(self.rest, &evidence.rest)
            && allows(self.beyond, &evidence.beyond)
            && allows(self.seal, &evidence.seal)
            && allows(self.tear, &evidence.tear)
            && allows(self.has_witness, &evidence.has_witness)
    }
}

fn allows<T: PartialEq>(values: &[T], value: &T) -> bool {
    values.is_empty() || values.contains(value)
}

/// The row that decides.
pub(crate) fn judge(evidence: &Evidence) -> &'static Row {
    let row = TABLE.iter().find(|row| row.holds(evidence));
    row.expect("the table covers everything: a test tries all")
}

#[cfg(test)]
mod tests;
