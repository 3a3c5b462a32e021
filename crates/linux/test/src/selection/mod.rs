//! Chooses the tests of `--changed` and `--failed` among those of a command.
//!
//! | module | job |
//! | --- | --- |
//! | `listing` | asks a program for the names of its tests |
//! | `junit_files`, `reported` | read the cases of JUnit's XML, and find their tests |
//! | `changes` | asks git for the old and the new text of each changed file |
//! | `source_lines`, `outline` | find the definitions in a text, and those that have changed |
//! | `touched` | finds the tests of such a definition |
//!
//! # Limits
//!
//! A `TestMain` or an `autouse` fixture counts as a change only for the tests of its own file. With
//! `--changed` no other tests run beside the chosen ones, so a new polluter passes. A hang, a
//! failed hook or a failed import ends a run, whichever test it belongs to. If there is nothing to
//! test, shards write no results, and a merge finds none.

mod changes;
mod junit_files;
pub(crate) mod listing;
mod outline;
mod reported;
mod source_lines;
mod touched;

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_base::Error;
use quorate_run_core::Cluster;

use self::junit_files::ReportedCase;
use self::listing::Listing;
use self::touched::Touched;
use crate::baseline::Baseline;
use crate::focus::{Focus, fits_command};
use crate::target::Target;

/// Which tests the user wants, in the terms of a source file or a report.
#[derive(Debug)]
pub struct Request {
    wanted: Vec<Wanted>,
    /// All cases of `--failed`, in the order in which they have run.
    report: Vec<ReportedCase>,
    /// The cases that fail in the baseline.
    baseline: Vec<ReportedCase>,
    /// What each program's own baseline begins as.
    change: Baseline,
}

#[derive(Debug)]
enum Wanted {
    Touched(Touched),
    Failed(ReportedCase),
    /// Those of a changed file in a language that has no outline. Only a whole program can run them.
    Unknown,
}

/// What is left of a command's programs.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Selection {
    /// Those with chosen tests, and those that may only run beside them.
    pub targets: Vec<Target>,
    /// The programs that run whole, because they may have a wanted test and cannot list theirs.
    pub whole_programs: Vec<String>,
    /// The wanted tests that no program has.
    pub missing: Vec<String>,
}

/// How surely a test is the one that is meant. The best comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Likeness {
    SameGroup,
    SameTitle,
    /// One name ends with the other, as when they count from different folders.
    SameEnding,
    Same,
}

/// The positions of some tests in a listing, each with its likeness.
type Matches = Vec<(usize, Likeness)>;

impl Request {
    /// The tests that differ between the working tree and its merge base with the revision `base`.
    /// The failures that the JUnit files of `baseline` have too are set aside.
    ///
    /// # Errors
    /// If git cannot tell, or if the baseline cannot be read.
    pub fn changed(base: &str, baseline: &[PathBuf]) -> Result<Request, Error> {
        let baseline = junit_files::failures(&junit_files::read(baseline)?);
        let changes = changes::since(base)?;
        let touched = touched::all_in(&changes.files).into_iter().map(Wanted::Touched);
        let wanted = touched.chain(changes.has_other_tests.then_some(Wanted::Unknown)).collect();
        let mut change = Baseline::default();
        if !baseline.is_empty() {
            changes.files.iter().for_each(|it| change.add_file(&it.path, &it.old_text, &it.text));
        }
        Ok(Request { wanted, report: Vec::new(), baseline, change })
    }

    /// The tests that have failed in these JUnit files, or in those of these folders.
    ///
    /// # Errors
    /// If they cannot be read, or have no failure.
    pub fn failed(paths: &[PathBuf]) -> Result<Request, Error> {
        let report = junit_files::read(paths)?;
        let wanted = Vec::from_iter(junit_files::failures(&report).into_iter().map(Wanted::Failed));
        if wanted.is_empty() {
            let paths = Vec::from_iter(paths.iter().map(|it| it.display().to_string()));
            return Err(Error::with_remedy(
                format!("no test has failed in {}", paths.join(", ")),
                "give the report of the run that has failed",
            ));
        }
        Ok(Request { wanted, report, baseline: Vec::new(), change: Baseline::default() })
    }

    /// Whether there is nothing to look for, so that no build is needed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.wanted.is_empty()
    }

    /// Asks each program that may have a wanted test for its tests. `cluster_of` gives the machine
    /// on which it does that.
    #[must_use]
    pub fn select(
        &self,
        mut targets: Vec<Target>,
        cluster_of: &dyn Fn(&Target) -> Cluster,
    ) -> Selection {
        let mut listings = Vec::new();
        for target in &targets {
            let wanted = Vec::from_iter(self.wanted.iter().filter(|it| it.may_be_in(target)));
            let classes = BTreeSet::from_iter(wanted.iter().filter_map(|it| it.java_class()));
            listings.push(match wanted.is_empty() {
                true => Some(Listing::default()),
                false => Listing::of(target, &Vec::from_iter(classes), cluster_of),
            });
        }
        let mut chosen = vec![BTreeSet::new(); targets.len()];
        let mut missing = Vec::new();
        for wanted in &self.wanted {
            let found = wanted.best_matches(&targets, &listings);
            missing.extend(found.is_empty().then_some(wanted));
            for (program, test) in found {
                chosen[program].insert(test);
            }
        }
        let mut selection = Selection::default();
        let mut unlisted = Vec::new();
        for ((target, listing), chosen) in targets.iter_mut().zip(&listings).zip(chosen) {
            target.baseline = self.change.clone();
            match listing {
                Some(listing) if !chosen.is_empty() => self.focus(target, listing, &chosen),
                None if missing.iter().any(|it| it.may_be_in(target)) => {
                    for case in &self.baseline {
                        target.baseline.add(reported::dotted_name(case), &case.failure_text);
                    }
                    unlisted.push(target.clone());
                }
                _ => target.is_only_neighbour = true,
            }
        }
        missing.retain(|wanted| !unlisted.iter().any(|target| wanted.may_be_in(target)));
        selection.missing = missing.iter().filter_map(|it| it.test_name()).collect();
        selection.whole_programs = unlisted.into_iter().map(|it| it.name).collect();
        targets.retain(|it| !it.is_only_neighbour || self.tries_others());
        selection.targets = targets;
        selection
    }

    /// A test that has failed may be the victim of another. A pull request's job has to stay short.
    fn tries_others(&self) -> bool {
        !self.report.is_empty()
    }

    fn focus(&self, target: &mut Target, listing: &Listing, chosen: &BTreeSet<usize>) {
        // A harness has its own order, whichever the report has.
        let report = if target.harness.is_some() { &[][..] } else { &self.report };
        let ran = report.iter().flat_map(|case| reported::surest_matches(case, target, listing));
        let mut seen = BTreeSet::new();
        let order = ran.chain(0..listing.tests.len()).map(|at| &listing.tests[at].name);
        let suite = Vec::from_iter(order.filter(|name| seen.insert(*name)).cloned());
        let names = BTreeSet::from_iter(chosen.iter().map(|at| &listing.tests[*at].name));
        target.chosen = suite.iter().filter(|name| names.contains(name)).cloned().collect();
        for case in &self.baseline {
            let found = reported::surest_matches(case, target, listing).into_iter();
            let names = found.filter(|at| chosen.contains(at)).map(|at| &listing.tests[at].name);
            // The case of a subtest excuses no other subtest.
            let name = |unit: &String| if target.is_of_go() { &case.name } else { unit }.clone();
            for name in Vec::from_iter(names.map(name)) {
                target.baseline.add(name, &case.failure_text);
            }
        }
        if target.only_test.is_none() && (target.harness.is_none() || fits_command(&target.chosen))
        {
            target.focus = Some(Focus {
                chosen: target.chosen.clone(),
                suite,
                is_suite_partial: listing.is_partial,
                tries_others: self.tries_others(),
            });
        }
    }
}

impl Wanted {
    /// `None` for a changed class, block or file, which need not have any test.
    fn test_name(&self) -> Option<String> {
        match self {
            Wanted::Touched(touched) => touched.is_test.then(|| touched.name()),
            Wanted::Failed(case) => Some(case.full_name()),
            Wanted::Unknown => None,
        }
    }

    /// What JUnit would call its class.
    fn java_class(&self) -> Option<String> {
        match self {
            Wanted::Touched(touched) => Some(touched.java_class()),
            Wanted::Failed(case) => Some(case.classname.clone()),
            Wanted::Unknown => None,
        }
    }

    fn may_be_in(&self, target: &Target) -> bool {
        match self {
            Wanted::Touched(touched) => touched.may_be_in(target),
            Wanted::Failed(case) => reported::may_be_in(case, target),
            Wanted::Unknown => target.harness.is_none() && target.package.is_none(),
        }
    }

    /// The positions of programs, each with that of a test in its listing.
    fn best_matches(
        &self,
        targets: &[Target],
        listings: &[Option<Listing>],
    ) -> Vec<(usize, usize)> {
        let mut all = Vec::new();
        for (program, (target, listing)) in targets.iter().zip(listings).enumerate() {
            let Some(listing) = listing.as_ref().filter(|_| self.may_be_in(target)) else {
                continue;
            };
            let matches = match self {
                Wanted::Touched(touched) => touched.matches(target, listing),
                Wanted::Failed(case) => reported::matches(case, target, listing),
                Wanted::Unknown => Matches::new(),
            };
            all.extend(matches.into_iter().map(|(test, likeness)| ((program, test), likeness)));
        }
        best_of(all)
    }
}

fn best_of<T>(all: Vec<(T, Likeness)>) -> Vec<T> {
    let best = all.iter().map(|(_, likeness)| *likeness).max();
    all.into_iter().filter(|(_, likeness)| Some(*likeness) == best).map(|(it, _)| it).collect()
}
