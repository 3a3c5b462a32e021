//! What a campaign of clusters can show for its pass.
//!
//! | module | job |
//! | --- | --- |
//! | `work` | whether the workload has reached the system, and the faults have struck it |
//! | `judged` | the error answers, exceptions and ends of services that have failed no run |
//! | `control` | makes the run with destroyed data, and says whether the check has noticed that |
//! | `doubts` | lets the user set aside what would leave the campaign undecided |

mod control;
mod doubts;
mod judged;
mod work;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;

use quorate_base::Error;
use quorate_base::advice::verbose_has_all;
use quorate_engine::campaign::{
    Assurance, CampaignOptions, Condition, Ended, Findings as _, Observer, Report, Searches,
    Standing,
};

use crate::{Cluster, ClusterFindings, Plan};

/// A summary names so many entries of a list, so that it fits on a screen.
const MAX_NAMED: usize = 2;

type Statement = (Standing, String);

/// Runs a campaign like [`CampaignOptions::run`], and then each cluster's control, as `quorate run`
/// does. A report without failures and [shortcomings](Report::shortcomings) is a pass only as far as
/// the [standing](Assurance::standing) of this assurance says. After a failure it is empty.
///
/// # Errors
/// Like [`CampaignOptions::run`].
pub fn run_campaign(
    options: &CampaignOptions<Cluster>,
    stop: &AtomicBool,
    observer: Observer<'_, Plan>,
) -> Result<(Report, Assurance), Error> {
    let all = RefCell::new(BTreeMap::<String, ClusterFindings>::new());
    let add = |name: &str, findings: ClusterFindings| {
        all.borrow_mut().entry(name.to_owned()).or_default().merge(findings);
    };
    let mut report = Report::empty(options);
    options.resume_with_findings(&mut report, &Searches::default(), stop, observer, &add)?;
    if !report.failures.is_empty() {
        return Ok((report, Assurance::default()));
    }
    let mut all = all.into_inner();
    for batch in options.batches.iter().filter(|_| report.ended != Ended::Stopped) {
        let findings = all.entry(batch.scenario.name.clone()).or_default();
        findings.merge(batch.scenario.make_control(report.from, findings));
    }
    let assurance = assurance_of(&report, &|name| all.get(name).cloned().unwrap_or_default(), true);
    Ok((report, assurance))
}

/// The assurance of all clusters that have had a run. Without `is_verbose` the lists are cut short.
pub fn assurance_of(
    report: &Report,
    findings_of: &dyn Fn(&str) -> ClusterFindings,
    is_verbose: bool,
) -> Assurance {
    let mut assurance = Assurance::default();
    for scenario in report.scenarios.iter().filter(|it| it.runs.seeds > 0) {
        let findings = findings_of(&scenario.name);
        let prefix = match report.scenarios.len() {
            1 => String::new(),
            _ => format!("{}: ", scenario.name),
        };
        for (condition, statements) in [
            (Condition::Work, work::statements(&findings, &scenario.runs)),
            (Condition::Judged, judged::statements(&findings, scenario.runs.seeds, is_verbose)),
            (Condition::Control, Vec::from_iter(control::statement(&findings))),
        ] {
            for (standing, text) in statements {
                assurance.add(condition, standing, format!("{prefix}{text}"));
            }
        }
    }
    assurance
}

/// The entries with the largest counts first.
fn listed(mut entries: Vec<(u64, String)>, is_verbose: bool) -> String {
    entries.sort_by_key(|(count, _)| std::cmp::Reverse(*count));
    let mut texts = Vec::from_iter(entries.into_iter().map(|(_, text)| text));
    if texts.len() > MAX_NAMED && !is_verbose {
        let more = texts.split_off(MAX_NAMED).len();
        texts.push(format!("and {more} more{}", verbose_has_all()));
    }
    texts.join("; ")
}
