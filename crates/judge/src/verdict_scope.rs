//! The scope of a verdict. A history does not count as valid in a respect that was not judged.

use quorate_checker::Verdict;
use quorate_history::{Header, Model, Remarks, WorkloadKind};

#[derive(Debug, Default)]
pub(crate) struct Coverage {
    pub(crate) workload: Option<WorkloadKind>,
    /// The workload, if its rules were judged instead of the model's.
    pub(crate) own_rules: Option<WorkloadKind>,
    pub(crate) not_judged: Vec<String>,
    is_never_dequeued: bool,
}

impl Coverage {
    pub(crate) fn of(header: &Header) -> Self {
        Self {
            workload: header.workload(),
            own_rules: header.own_rules(),
            not_judged: header
                .not_judged()
                .into_iter()
                .map(|it| it.replace(char::is_control, " "))
                .collect(),
            is_never_dequeued: header.is_never_dequeued(),
        }
    }

    /// Why there is nothing to judge, if that is so.
    pub(crate) fn why_unobserved(&self, remarks: &Remarks) -> Option<&'static str> {
        if self.is_never_dequeued {
            Some("nothing was observed: no dequeue was answered")
        } else if remarks.is_anything_observed() {
            None
        } else if remarks.is_blind() {
            Some("no answer says anything, so there is nothing to judge")
        } else if self.workload == Some(WorkloadKind::Set) {
            Some("nothing was observed: the set was never read")
        } else {
            Some("nothing was observed: no answer shows what the store holds")
        }
    }

    /// Why no certificate can prove the verdict, if that is so.
    pub(crate) fn why_no_proof(&self, remarks: &Remarks) -> Option<String> {
        let workload = self.workload?;
        if self.own_rules.is_some() {
            return Some(format!("there are no certificates for the workload {workload}"));
        }
        remarks.is_reinterpreted.then(|| format!("'quorate verify' would not read this file as {workload}: for a certificate, check what \
             'quorate convert --model {workload}' writes"))
    }

    /// A line for each property that is left out, each after a line break.
    pub(crate) fn in_words(&self) -> String {
        self.not_judged.iter().flat_map(|property| ["\n  not judged: ", property]).collect()
    }
}

/// What a verdict is about.
#[derive(Debug, Default)]
pub(crate) struct Scope {
    pub(crate) name: String,
    /// `None` if the file was too large to be read.
    pub(crate) model: Option<Model>,
    pub(crate) operations: usize,
    pub(crate) coverage: Coverage,
    /// The parts of the file that the verdict does not cover.
    pub(crate) remarks: Remarks,
    /// Whether changes were tried, and none was acknowledged or seen.
    pub(crate) is_unchanged: bool,
    /// Why the requested certificate cannot exist.
    pub(crate) no_proof: Option<String>,
}

impl Scope {
    /// Takes the checker's verdict. A history without any informative answer, or whose changes have
    /// all come to nothing, cannot count as valid.
    pub(crate) fn decide(&self, verdict: Verdict) -> Verdict {
        let unchanged =
            "no change took effect: none of those that were tried was acknowledged or seen";
        match self.coverage.why_unobserved(&self.remarks).or(self.is_unchanged.then_some(unchanged))
        {
            Some(reason) if verdict == Verdict::Valid => Verdict::Unknown { reason: reason.into() },
            _ => verdict,
        }
    }
}
