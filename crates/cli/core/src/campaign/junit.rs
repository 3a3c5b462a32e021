//! `--junit`: the results of a campaign as JUnit's XML, with a suite for each scenario.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};
use quorate_base::counts::plural;
use quorate_base::program_name::quorate;
use quorate_base::user_text::{printable, shell_path};
use quorate_base::{Error, files};
use quorate_engine::campaign::{
    Assurance, Ended, FailureKind, Finding, Report, ScenarioReport, Standing,
};

use super::report_file::JUNIT;
use crate::exit_codes::{Exit, shortcomings};

const NOT_ENDED: &str = "the campaign has not ended";

/// Runs a command that has a campaign. Unless that gets results, `file` says why not, in a suite of
/// this name.
pub fn recording_errors(
    file: Option<&Path>,
    name: &str,
    command: impl FnOnce() -> Result<Exit, Error>,
) -> Result<Exit, Error> {
    JUNIT.refuse_input(file)?;
    // A wrong path shows at once, and a job that is killed leaves no earlier result behind.
    write(file, &[Suite::of_error(name, NOT_ENDED)])?;
    command()
        .or_else(|error| write(file, &[Suite::of_error(name, &error.to_string())]).and(Err(error)))
}

/// Writes the file of a command that has had nothing to run, which says why.
pub fn write_without_runs(file: Option<&Path>, assurance: &Assurance) -> Result<(), Error> {
    write(file, Suite::of_assurance(assurance).as_slice())
}

/// Writes the suites, and an error if runs are missing, so that the file does not look like a pass.
pub(super) fn write_results(
    file: Option<&Path>,
    mut suites: Vec<Suite>,
    ended: Ended,
    is_merge: bool,
) -> Result<(), Error> {
    if ended.is_unfinished() {
        suites.push(match is_merge {
            true => Suite::of_error("shards", "some shards have not ended"),
            false => Suite::of_error("campaign", NOT_ENDED),
        });
    }
    write(file, &suites)
}

/// Each scenario is one case, whatever fails in it, since CI systems follow a case by its name.
pub(super) fn suites(report: &Report) -> Vec<Suite> {
    let mut suites = Vec::new();
    for scenario in &report.scenarios {
        let case = (scenario.name.clone(), problem_of(scenario, report));
        suites.push(Suite::new(scenario, [case].into()));
    }
    let lacking = Vec::from_iter(shortcomings(report).iter().map(ToString::to_string));
    if report.failures.is_empty() && !lacking.is_empty() {
        let text = format!("tested too little: {}", lacking.join("; "));
        suites.push(Suite::of_error("coverage", &text));
    }
    suites
}

fn problem_of(scenario: &ScenarioReport, report: &Report) -> Option<Problem> {
    let findings = Vec::from_iter(report.failures.iter().filter(|it| runs_in(scenario, it) > 0));
    if findings.is_empty() {
        let skipped = Problem { element: Element::Skipped, text: "it had no run".to_owned() };
        return (scenario.runs.seeds == 0).then_some(skipped);
    }
    let is_undecided = findings.iter().all(|it| it.kind == FailureKind::Undecided);
    Some(Problem {
        element: if is_undecided { Element::Error } else { Element::Failure },
        text: Vec::from_iter(findings.iter().map(|it| describe(scenario, it))).join("\n\n"),
    })
}

fn runs_in(scenario: &ScenarioReport, finding: &Finding) -> usize {
    finding.runs().filter(|(name, _)| *name == scenario.name).count()
}

/// The text of a failure in a case.
pub fn describe(scenario: &ScenarioReport, finding: &Finding) -> String {
    let headline = finding.failure().headline();
    let details = finding.message.lines().skip_while(|line| *line == headline);
    let mut lines = vec![
        Vec::from_iter([headline.as_str()].into_iter().chain(details)).join("\n"),
        format!("violates {}: {}", finding.violation, finding.guarantee),
        format!("in {} of {}", runs_in(scenario, finding), plural(scenario.runs.seeds, "run")),
    ];
    lines.extend(finding.repro.iter().map(|it| format!("{} replay {}", quorate(), shell_path(it))));
    lines.join("\n")
}

pub struct Suite {
    name: String,
    seconds: f64,
    cases: Vec<Case>,
}

struct Case {
    classname: String,
    name: String,
    /// `None` if it has passed.
    problem: Option<Problem>,
}

/// Why a case has not passed.
pub struct Problem {
    pub element: Element,
    /// Its first line is the message.
    pub text: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Element {
    Failure,
    /// There is no verdict.
    Error,
    Skipped,
}

impl Element {
    fn name(self) -> &'static str {
        match self {
            Element::Failure => "failure",
            Element::Error => "error",
            Element::Skipped => "skipped",
        }
    }
}

impl Suite {
    pub fn new(scenario: &ScenarioReport, cases: BTreeMap<String, Option<Problem>>) -> Suite {
        let seconds = scenario.runs.cpu_ns as f64 / 1e9;
        Suite { seconds, ..Suite::named(&scenario.name, cases) }
    }

    /// Each case has the suite's name as its `classname`.
    fn named(suite: &str, cases: BTreeMap<String, Option<Problem>>) -> Suite {
        let case = |(name, problem)| Case { classname: suite.to_owned(), name, problem };
        Suite { name: suite.to_owned(), seconds: 0.0, cases: cases.into_iter().map(case).collect() }
    }

    /// Gives the cases the `classname` and the `name` that `rename` has for their names.
    #[must_use]
    pub fn with_names(mut self, rename: impl Fn(&str) -> Option<(String, String)>) -> Suite {
        for case in &mut self.cases {
            if let Some(names) = rename(&case.name) {
                (case.classname, case.name) = names;
            }
        }
        self
    }

    /// A case for each condition of a pass. One with a warning is skipped, so it gets no green tick.
    pub(super) fn of_assurance(assurance: &Assurance) -> Option<Suite> {
        let labels = assurance.all().map(|it| it.condition.label().to_owned());
        let mut cases = BTreeMap::from_iter(labels.map(|label| (label, None::<Problem>)));
        for claim in assurance.with(Standing::Missing).chain(assurance.with(Standing::Caveat)) {
            let is_missing = claim.standing == Standing::Missing;
            let element = if is_missing { Element::Error } else { Element::Skipped };
            match cases.entry(claim.condition.label().to_owned()).or_default() {
                Some(problem) => problem.text += &format!("\n{}", claim.text),
                first => *first = Some(Problem { element, text: claim.text.clone() }),
            }
        }
        (!cases.is_empty()).then(|| Suite::named("assurance", cases))
    }

    fn of_error(name: &str, reason: &str) -> Suite {
        let problem = Problem { element: Element::Error, text: reason.to_owned() };
        Suite::named(name, [(name.to_owned(), Some(problem))].into())
    }

    fn write(&self, xml: &mut Writer<Vec<u8>>) -> io::Result<()> {
        let name = xml_text(&self.name);
        let totals = totals(std::slice::from_ref(self));
        let attributes = totals.iter().map(|(name, value)| (*name, value.as_str()));
        let suite = xml.create_element("testsuite").with_attribute(("name", &*name));
        suite.with_attributes(attributes).write_inner_content(|xml| {
            self.cases.iter().try_for_each(|case| write_case(xml, case))
        })?;
        Ok(())
    }
}

fn write(file: Option<&Path>, suites: &[Suite]) -> Result<(), Error> {
    let Some(file) = file else { return Ok(()) };
    let write = || {
        let mut xml = Writer::new_with_indent(Vec::new(), ' ', 2);
        xml.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
        xml.create_element("testsuites")
            .with_attributes(totals(suites).iter().map(|(name, value)| (*name, value.as_str())))
            .write_inner_content(|xml| suites.iter().try_for_each(|suite| suite.write(xml)))?;
        xml.get_mut().push(b'\n');
        files::write(file, xml.get_ref())
    };
    write().map_err(|error: io::Error| {
        let what = format!("cannot write {}: {error}", file.display());
        Error::with_remedy(what, "name another file with --junit")
    })
}

fn write_case(
    xml: &mut Writer<Vec<u8>>,
    Case { classname, name, problem }: &Case,
) -> io::Result<()> {
    let attributes = [("classname", &*xml_text(classname)), ("name", &*xml_text(name))];
    let case = xml.create_element("testcase").with_attributes(attributes);
    let Some(Problem { element, text }) = problem else { return case.write_empty().map(drop) };
    let text = xml_text(text);
    case.write_inner_content(|xml| {
        let message = ("message", text.lines().next().unwrap_or_default());
        let problem = xml.create_element(element.name()).with_attribute(message);
        problem.write_text_content(BytesText::new(&text)).map(drop)
    })
    .map(drop)
}

fn totals(suites: &[Suite]) -> [(&'static str, String); 5] {
    let cases = || suites.iter().flat_map(|suite| &suite.cases).map(|case| &case.problem);
    let count = |element| cases().flatten().filter(|it| it.element == element).count().to_string();
    [
        ("tests", cases().count().to_string()),
        ("failures", count(Element::Failure)),
        ("errors", count(Element::Error)),
        ("skipped", count(Element::Skipped)),
        ("time", format!("{:.3}", suites.iter().map(|suite| suite.seconds).sum::<f64>())),
    ]
}

/// XML cannot have control characters or these two, not even escaped.
fn xml_text(text: &str) -> String {
    printable(text).replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}
