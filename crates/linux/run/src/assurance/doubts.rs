//! What a campaign could not test leaves it undecided, until the user sets that aside by its name.

use quorate_base::advice::KnownFailure;
use quorate_engine::campaign::Standing;
use quorate_engine::campaign::doubt::statement;

use super::{Statement, listed};
use crate::failures::known_failures::matches_whole;
use crate::findings::ClusterFindings;

/// One thing that the runs have shown, such as a request that has always failed.
pub(super) struct Doubt {
    pub(super) name: String,
    pub(super) text: String,
    /// The largest is listed first.
    pub(super) count: u64,
}

/// One statement for those that are set aside, and one for the others.
pub(super) fn doubts(
    heading: &str,
    all: Vec<Doubt>,
    findings: &ClusterFindings,
    is_verbose: bool,
) -> Vec<Statement> {
    let (known, new): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| is_known(&it.name, findings));
    let mut statements = Vec::new();
    if let Some(name) = new.iter().rev().max_by_key(|it| it.count).map(|it| it.name.clone()) {
        let text = format!("{heading}: {}", list(new, is_verbose));
        statements.push(doubt(&text, &name, findings));
    }
    if !known.is_empty() {
        statements.push((Standing::Caveat, format!("{heading}: {}", list(known, is_verbose))));
    }
    statements
}

pub(super) fn doubt(text: &str, name: &str, findings: &ClusterFindings) -> Statement {
    let known_as = KnownFailure { name: name.to_owned(), is_whole_kind: false };
    statement(text, &known_as, is_known(name, findings))
}

pub(super) fn list(all: Vec<Doubt>, is_verbose: bool) -> String {
    listed(all.into_iter().map(|it| (it.count, it.text)).collect(), is_verbose)
}

fn is_known(name: &str, findings: &ClusterFindings) -> bool {
    findings.known_failures.iter().any(|pattern| matches_whole(pattern.trim(), name))
}
