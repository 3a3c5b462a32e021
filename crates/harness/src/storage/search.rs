//! The test's side of a storage test: sweeps the saved cases and then new ones, and shrinks one that
//! fails.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, Instant};

use super::case::Case;
use super::fault_failure::FaultFailure;
use super::roles::{CHECK_CREATED_ROLE, CHECK_ROLE, WRITE_ROLE, is_empty};
use super::settings::{Settings, StorageFault};
use super::shrink::shrink;
use super::undisturbed::{self, Undisturbed};
use crate::model::Model;
use crate::options::Options;
use crate::program::{Exit, Finished, Program, QUIET_TIME};
use crate::results::{Evidence, MAX_ROUNDS, Record, plural, print_summary};
use crate::test_files::{TestFiles, shell_word};
use crate::vocabulary;

/// The engine's folder within the package's. It exists only in the simulation, and a path below `target`
/// would fill the lines of a report.
const SIMULATED_FOLDER: &str = "quorate-data";
/// The names of mistakes have their program's, and must not change when a test moves to another file.
const PROGRAM: &str = "engine";
const UNDISTURBED_HEADLINE: &str = "failure: even without a fault,";
/// A sweep of a large engine takes many seconds, and somebody waits for the report.
const MAX_SHRINK_TIME: Duration = Duration::from_secs(60);
/// A shrunk case gets so long with each of the faults that it does not need.
const MAX_OTHER_FAULT_TIME: Duration = Duration::from_secs(10);
/// Without faults a case takes about a hundredth of the time. So for each case of a test so many come
/// first, within this time.
const UNDISTURBED_PER_CASE: u64 = 25;
const MAX_UNDISTURBED_TIME: Duration = Duration::from_secs(5);

struct Search<'a, M> {
    files: &'a TestFiles,
    quorate: Program<'a>,
    settings: &'a Settings,
    options: &'a Options,
    /// Whether the sweeps include the store's creation. That is the same in each case. It comes last,
    /// since many engines fail there, and that would hide the loss of acknowledged data.
    sweeps_creation: Cell<bool>,
    model: PhantomData<M>,
}

enum Outcome {
    Passed(Record),
    /// The operations leave nothing that a fault could take, or the check could miss.
    Undecided,
    Failed(Failure),
}

enum Failure {
    /// The engine needs no fault to go wrong. This has what it has printed.
    Undisturbed(String),
    /// It needs none to hang either. Each attempt to shrink that would wait for long.
    Hang(String),
    Fault(FaultFailure),
}

pub(super) fn run<M: Model>(
    number: u32,
    settings: &Settings,
    options: &Options,
) -> Result<(), String> {
    if settings.length.is_empty() || *settings.length.start() == 0 {
        return Err(format!(
            "a case cannot have {:?} operations; give at least 1",
            settings.length
        ));
    } else if settings.faults.is_empty() {
        return Err("a storage test needs at least one fault".to_owned());
    }
    let files = &TestFiles::new(number, &options.variables, Some(PROGRAM))?;
    let quorate = Program::find(files, &vocabulary::STORAGE)?;
    let sweeps_creation = Cell::new(!settings.spares_creation);
    let search =
        Search::<M> { files, quorate, settings, options, sweeps_creation, model: PhantomData };
    files.saved_failures("txt").iter().try_for_each(|saved| search.try_saved(saved))?;
    search.try_new_cases()
}

impl<M: Model> Search<'_, M> {
    /// A saved case is swept anew, so it does not matter where a rebuild has moved its point.
    fn try_saved(&self, saved: &Path) -> Result<(), String> {
        let name = saved.display();
        let text = self.files.read(saved)?;
        let Some(case) = text.lines().next().and_then(Case::parse) else {
            return Err(format!(
                "the first line of {name} is no case; restore the file, or delete it"
            ));
        };
        // A `HashMap` prints its entries in any order.
        let is_same = sorted_letters(&saved_text::<M>(&case)) == sorted_letters(&text);
        match self.try_case(&case, &self.settings.faults)? {
            Outcome::Passed(_) | Outcome::Undecided if !is_same => {
                let why =
                    "the model's strategy gives other operations by now, or they print otherwise";
                self.files.warn(&format!("{name} passes, but {why}; if so, delete the file"));
            }
            Outcome::Passed(_) => print_summary(&format!("the saved failure {name} passes now")),
            Outcome::Undecided => {
                self.files.warn(&format!("{name} leaves no data that a fault could take"));
            }
            Outcome::Failed(failure) => {
                let report = self.report(&case, &failure)?;
                let listing = case.listing::<M>();
                return Err(format!(
                    "{report}\nThe operations:\n{listing}\nthis is the saved failure {name}"
                ));
            }
        }
        Ok(())
    }

    fn try_new_cases(&self) -> Result<(), String> {
        let first_seed = self.options.first_seed()?;
        let wanted = self.options.count()?;
        self.try_without_faults(&self.settings.length, first_seed, wanted * UNDISTURBED_PER_CASE)?;
        if let Some(length) = &self.settings.long_length {
            self.try_without_faults(length, first_seed, wanted)?;
        }
        self.sweeps_creation.set(false);
        let mut evidence = Evidence::default();
        let mut tried = 0;
        let mut passed = 0;
        let begun = Instant::now();
        while (passed < wanted || !evidence.is_complete()) && tried < MAX_ROUNDS * wanted {
            let seed = first_seed.wrapping_add(tried);
            let case = self.settings.generate_case(seed);
            tried += 1;
            if begun.elapsed() > QUIET_TIME {
                self.files.tell(&format!(
                    "{passed} of {wanted} cases have passed, from QUORATE_SEED={first_seed}"
                ));
            }
            match self.try_case(&case, &self.settings.faults)? {
                Outcome::Passed(record) => {
                    evidence.add(&record);
                    passed += 1;
                }
                Outcome::Undecided => {}
                Outcome::Failed(failure) => return Err(self.investigate(seed, case, failure)?),
            }
        }
        if passed == 0 {
            let case = self.settings.generate_case(first_seed);
            let first = self.sweep_for_report(&case, &self.settings.faults)?;
            return Err(format!(
                "undecided: none of {tried} cases has shown anything\n\
                 the engine has to keep its files in the folder that `open` gets, and `contents` has to \
                 read them\n\nThe first case:\n{first}"
            ));
        } else if passed < wanted {
            self.files
                .warn(&format!("only {passed} of {tried} cases left data that a fault could take"));
        }
        self.try_creation(first_seed, &mut evidence)?;
        evidence.conclude(self.files, &format!("{tried} cases"))?;
        let cases = plural(passed, "case");
        print_summary(&format!("passed: no failure in {cases}, starting at seed {first_seed}"));
        Ok(())
    }

    fn try_creation(&self, seed: u64, evidence: &mut Evidence) -> Result<(), String> {
        if self.settings.spares_creation {
            return Ok(());
        }
        self.sweeps_creation.set(true);
        let mut case = self.settings.generate_case(seed);
        case.0.truncate(1);
        match self.try_case(&case, &self.settings.faults)? {
            Outcome::Passed(record) => evidence.add(&record),
            Outcome::Undecided => {}
            Outcome::Failed(failure) => return Err(self.investigate(seed, case, failure)?),
        }
        Ok(())
    }

    fn try_without_faults(
        &self,
        length: &RangeInclusive<usize>,
        first_seed: u64,
        cases: u64,
    ) -> Result<(), String> {
        let begun = Instant::now();
        let seeds = (0..cases).map(|number| first_seed.wrapping_add(number));
        for seed in seeds.take_while(|_| begun.elapsed() < MAX_UNDISTURBED_TIME) {
            let case = self.settings.generate_case_of(length, seed);
            if let Outcome::Failed(failure) = self.try_case(&case, &[])? {
                return Err(self.investigate(seed, case, failure)?);
            }
        }
        Ok(())
    }

    /// Shrinks and saves a case, and returns the test's report.
    fn investigate(&self, seed: u64, found: Case, mut failure: Failure) -> Result<String, String> {
        let length = found.0.len();
        let (faults, begun_operations, words) = match &failure {
            Failure::Fault(it) => (vec![it.fault], Some(it.last_operation()), it.summary()),
            Failure::Undisturbed(_) | Failure::Hang(_) => (Vec::new(), None, String::new()),
        };
        // The test may be stopped before its report.
        let news = format!("the case of seed {seed} fails; shrinking its operations\n{words}");
        self.files.tell(news.trim_end());
        let begun = Instant::now();
        let mut longest = Duration::ZERO;
        let case = shrink::<M>(found, begun_operations, &mut |case| {
            // The report takes one more sweep.
            let left = MAX_SHRINK_TIME.saturating_sub(begun.elapsed() + longest);
            let attempt = Instant::now();
            let goes_on = left > longest && !matches!(failure, Failure::Hang(_));
            let outcome = goes_on.then(|| self.try_case_for(case, &faults, Some(left)));
            longest = longest.max(attempt.elapsed());
            let Some(Ok(Outcome::Failed(again))) = outcome else { return false };
            failure = again;
            true
        });
        let saved = self.files.save_failure("txt", &saved_text::<M>(&case));
        let others = self.other_failures(&case, &failure);
        Ok(format!(
            "{}\nThe operations, shrunk from the {length} of QUORATE_SEED={seed}:\n{}\n{saved}{others}",
            self.report(&case, &failure)?,
            case.listing::<M>(),
        ))
    }

    /// What the other faults do to a case. A failure that its user can live with must not hide those.
    fn other_failures(&self, case: &Case, failure: &Failure) -> String {
        let Failure::Fault(first) = failure else { return String::new() };
        let mut names = BTreeSet::from([first.name.clone()]);
        let mut text = String::new();
        for &fault in self.settings.faults.iter().filter(|it| **it != first.fault) {
            if let Ok(Outcome::Failed(Failure::Fault(other))) =
                self.try_case_for(case, &[fault], Some(MAX_OTHER_FAULT_TIME))
                && names.insert(other.name.clone())
            {
                text += &other.summary();
            }
        }
        if text.is_empty() {
            text
        } else {
            format!("\n\nThis case fails in other ways too:\n{text}")
        }
    }

    fn report(&self, case: &Case, failure: &Failure) -> Result<String, String> {
        Ok(match failure {
            Failure::Undisturbed(output) | Failure::Hang(output) => {
                format!("{UNDISTURBED_HEADLINE}\n{output}")
            }
            // This also leaves the files that the report names.
            Failure::Fault(it) => self.sweep_for_report(case, &[it.fault])?,
        })
    }

    fn try_case(&self, case: &Case, faults: &[StorageFault]) -> Result<Outcome, String> {
        self.try_case_for(case, faults, None)
    }

    /// A sweep that runs out of `time` is undecided.
    fn try_case_for(
        &self,
        case: &Case,
        faults: &[StorageFault],
        time: Option<Duration>,
    ) -> Result<Outcome, String> {
        // To `quorate crash`, a command that fails without a fault is an error of usage.
        if let Some(failure) = self.fail_undisturbed(case)? {
            return Ok(Outcome::Failed(failure));
        } else if faults.is_empty() {
            return Ok(Outcome::Undecided);
        }
        let limit = time.map(|it| format!("--for={}ms", it.as_millis().max(1)));
        let flags = Vec::from_iter(limit.as_deref().into_iter().chain(["--format=json"]));
        let finished = self.sweep(case, faults, &flags)?;
        let first = finished.first_json();
        match (finished.exit, faults.iter().find(|fault| first["fault"] == fault.name())) {
            (Exit::Passed, _) => {
                Record::read(self.files, &self.files.path("out")).map(Outcome::Passed)
            }
            (Exit::Undecided, _) => Ok(Outcome::Undecided),
            (Exit::Failed, Some(fault)) => {
                Ok(Outcome::Failed(Failure::Fault(FaultFailure::of(*fault, &first["report"]))))
            }
            _ => Err(format!("{}\nThe operations:\n{}", finished.text(), case.listing::<M>())),
        }
    }

    fn fail_undisturbed(&self, case: &Case) -> Result<Option<Failure>, String> {
        let data = self.files.empty_folder("data")?;
        let printed = match undisturbed::run(self.files, &data, case)? {
            Undisturbed::Passed => return Ok(None),
            Undisturbed::Failed(printed) => printed,
            Undisturbed::Overdue => {
                // Only its run without a fault is wanted.
                let simulated = self.sweep(case, &[StorageFault::Kill], &["--runs=1"])?;
                let hangs = simulated.exit == Exit::Error;
                return Ok(
                    hangs.then(|| Failure::Hang(format!("the engine hangs\n{}", simulated.text())))
                );
            }
        };
        // An engine with files elsewhere keeps them from case to case, so nothing could be shrunk.
        if is_empty(&self.files.root.join(&data)) {
            return Err(format!(
                "{UNDISTURBED_HEADLINE}\n{printed}\nThe operations:\n{}\n\
                 the folder that `open` gets is still empty; the engine has to keep all its files there",
                case.listing::<M>(),
            ));
        }
        Ok(Some(Failure::Undisturbed(printed)))
    }

    fn sweep_for_report(&self, case: &Case, faults: &[StorageFault]) -> Result<String, String> {
        Ok(self.sweep(case, faults, &[])?.report())
    }

    fn sweep(
        &self,
        case: &Case,
        faults: &[StorageFault],
        further_flags: &[&str],
    ) -> Result<Finished, String> {
        if self.files.root.join(SIMULATED_FOLDER).exists() {
            return Err(format!("the engine needs {SIMULATED_FOLDER} for its files; remove it"));
        }
        let out = self.files.path("out");
        // quorate would take an empty folder of this name for the user's.
        let _ = std::fs::remove_dir_all(self.files.root.join(&out));
        let script = self.files.role_script();
        let case = case.to_string();
        let role = if self.sweeps_creation.get() { CHECK_ROLE } else { CHECK_CREATED_ROLE };
        // The check's own shell reads the script, which saves the start of another.
        let arguments = [role, SIMULATED_FOLDER, &case].map(shell_word).join(" ");
        let check = format!("set -- {arguments}; . {}", shell_word(&script));
        let faults = Vec::from_iter(faults.iter().map(|fault| fault.name())).join(",");
        let mut flags = [self.settings.flags(), self.options.flags()].concat();
        let renamed = self.options.known_failures.iter().filter_map(|it| self.present_name(it));
        flags.extend(renamed.map(|name| format!("--known-failure={name}")));
        let mut words = vec!["crash", "--faults", &faults, "--check", &check, "--out", &out];
        words.extend(flags.iter().map(String::as_str).chain(further_flags.iter().copied()));
        // The writer prints nothing until the engine is open.
        words.extend((!self.sweeps_creation.get()).then_some("--after-output"));
        words.extend(["--", &script, WRITE_ROLE, SIMULATED_FOLDER, &case]);
        self.quorate.run(words)
    }

    /// Until 0.7, the name of a mistake had the test's executable in the place of [`PROGRAM`].
    fn present_name(&self, known_failure: &str) -> Option<String> {
        let mut parts = Vec::from_iter(known_failure.split(':'));
        *parts.get_mut(1).filter(|program| **program == self.files.target)? = PROGRAM;
        Some(parts.join(":"))
    }
}

fn sorted_letters(text: &str) -> Vec<char> {
    let mut letters = Vec::from_iter(text.chars().filter(|it| !it.is_whitespace()));
    letters.sort_unstable();
    letters
}

/// The listing is for people, and tells whether the first line still gives the same operations.
fn saved_text<M: Model>(case: &Case) -> String {
    format!("{case}\n{}", case.listing::<M>())
}
