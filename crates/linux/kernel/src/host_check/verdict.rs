//! Decides what can run on this machine. Each list of facilities is tried when it is first needed,
//! and once for each process.

use std::sync::LazyLock;

use quorate_base::Error;

use super::facilities::{self, CHECKPOINTS, try_all};
use super::finding::{Finding, Status};
use super::{folders, limits};
use crate::processor_features::ProcessorFeatures;

static BASICS: LazyLock<Vec<Finding>> = LazyLock::new(|| try_all(facilities::BASICS, &[]));
static OWN_LAYOUT: LazyLock<Vec<Finding>> =
    LazyLock::new(|| try_all(facilities::WITH_OWN_LAYOUT, &BASICS));
static HOST_LAYOUT: LazyLock<Vec<Finding>> =
    LazyLock::new(|| try_all(facilities::WITH_HOST_LAYOUT, &BASICS));

/// Fails unless this machine can run the plans that hide the host, or those that do not.
pub fn require(hides_host: bool) -> Result<(), Error> {
    if let Some(missing) = limits::lack_of_own_memory().or_else(|| first_missing(&BASICS).cloned())
    {
        return Err(missing.to_error());
    }
    let Some(missing) = first_missing(with_layout(hides_host)) else { return Ok(()) };
    let error = missing.to_error();
    Err(match (hides_host, new_plans_hide_host()) {
        (true, false) => error.about("this run was recorded with quorate's own layout of memory"),
        (false, true) => error.about("this run was recorded with the host's layout of memory"),
        _ => error,
    })
}

/// They do, unless only the host's layout works here.
pub fn new_plans_hide_host() -> bool {
    first_missing(&OWN_LAYOUT).is_none() || first_missing(&HOST_LAYOUT).is_some()
}

pub fn has_checkpoints(hides_host: bool) -> bool {
    with_layout(hides_host).iter().any(|it| it.name == CHECKPOINTS && it.status == Status::Ok)
}

/// What to do if a command of the host has failed to start, and the host's lack of a shell is why.
pub fn remedy_for_shell() -> Option<&'static str> {
    BASICS.iter().find(|it| it.name == crate::SHELL)?.remedy.as_deref()
}

/// What every run has to do without.
pub fn warnings() -> Vec<Error> {
    let findings = [of_new_plans(), limits::findings()].concat();
    findings.iter().filter(|it| it.status == Status::Limited).map(Finding::to_error).collect()
}

/// The whole list, with what only some commands need.
pub fn findings() -> Vec<Finding> {
    let mut findings = of_new_plans();
    if new_plans_hide_host() {
        let consequence = "failures that were recorded with the host's layout do not replay";
        findings.push(HOST_LAYOUT[0].clone().with_fallback(consequence));
    }
    findings.extend(try_all(facilities::FOR_SPEED, &OWN_LAYOUT));
    // Without a thread for the trials, each list says only that.
    findings.dedup_by_key(|it| it.name);
    findings.push(processor_features());
    findings.push(folders::temporary_folder());
    findings.extend(limits::findings());
    findings
}

fn processor_features() -> Finding {
    const NAME: &str = "processor features";
    let missing = ProcessorFeatures::missing_on_host();
    if missing.is_empty() {
        return Finding::ok(NAME, "all those of the simulated processor");
    }
    let names = missing.names().join(", ");
    let what = format!("it lacks {names}, so failures from a processor with these do not replay");
    Finding::limited(NAME, Error::with_remedy(what, "give a virtual machine a newer model"))
}

fn of_new_plans() -> Vec<Finding> {
    let mut findings = BASICS.clone();
    if !new_plans_hide_host() {
        let consequence = "new runs get the host's layout, and may diverge on another machine";
        findings.push(OWN_LAYOUT[0].clone().with_fallback(consequence));
    }
    findings.extend_from_slice(with_layout(new_plans_hide_host()));
    findings
}

/// The first finding is that of the layout itself.
fn with_layout(hides_host: bool) -> &'static [Finding] {
    if hides_host { &OWN_LAYOUT } else { &HOST_LAYOUT }
}

fn first_missing(findings: &[Finding]) -> Option<&Finding> {
    findings.iter().find(|it| it.status == Status::Missing)
}
