//! Looks at the undisturbed command for what could make a pass worthless.

use quorate_base::Error;
use quorate_linux::fault_points::FileOperation;
use quorate_linux::machine_settings::User;
use quorate_linux::temporary_disk;
use quorate_run_core::plan::Plan;

use super::baseline::Baseline;
use super::check::{self, Experiment, UndisturbedRun};
use super::crash_plan::CrashPlan;
use super::grid::Scope;
use super::paths::shown_path;
use super::survey::Survey;

/// Makes the baseline. Returns whether the caller is root, and the command works only as root: at once,
/// when it runs again, or after an interruption. Otherwise it gets an ordinary user, and so the same
/// sweep on any machine.
pub(super) fn needs_root(crash: &CrashPlan, plan: &Plan) -> Result<bool, Error> {
    plan.check()?;
    let ordinary = Baseline::measure(crash, plan);
    if plan.project.host.user() != 0 {
        return ordinary.map(|_| false);
    }
    let works_again = |it: &Baseline| {
        it.run.end.ending.is_success() && (crash.has_own_judge(plan) || it.reference.works_twice())
    };
    let mut as_root = plan.clone();
    as_root.machines.user = User::Root;
    match ordinary {
        Ok(baseline) if works_again(&baseline) && !locks_out_owner(&baseline.run) => Ok(false),
        Ok(_) => Ok(Baseline::measure(crash, &as_root).is_ok_and(|it| works_again(&it))),
        Err(error) => Baseline::measure(crash, &as_root).map(|_| true).map_err(|_| error),
    }
}

/// Tools for root create a secret file without any permission. Only root can open one that a kill
/// has left so.
fn locks_out_owner(run: &UndisturbedRun) -> bool {
    const OWNER_READS_OR_WRITES: u32 = 0o600;
    run.operations.iter().filter_map(|it| it.permissions).any(|it| it & OWNER_READS_OR_WRITES == 0)
}

/// Whether the command keeps lines in a buffer that it would print at once to a terminal. A user
/// would have seen those, so they are acknowledgements.
///
/// On a terminal many programs also use colours, start a pager or ask questions. So the command gets
/// one only if that changes nothing but the moments of its lines.
pub(super) fn needs_terminal(crash: &CrashPlan, plan: &Plan) -> Result<bool, Error> {
    let baseline = Baseline::of(crash, plan)?;
    let on_pipe = &baseline.run;
    if !crash.has_own_judge(plan) || on_pipe.end.ending.data_lines().next().is_none() {
        return Ok(false);
    }
    let experiment = Experiment { has_terminal: true, ..Experiment::of(crash.command.clone()) };
    let Some(on_terminal) = baseline.reference.try_once(&experiment) else { return Ok(false) };
    let mut pairs = on_pipe.operations.iter().zip(&on_terminal.operations);
    Ok(does_the_same(on_pipe, &on_terminal)
        && pairs.any(|(late, early)| late.printed_bytes < early.printed_bytes))
}

/// Times may differ, and so may the order of the lines of the two streams.
fn does_the_same(one: &UndisturbedRun, other: &UndisturbedRun) -> bool {
    one.end.ending.status == other.end.ending.status
        && one.operations.iter().map(|it| it.kind).eq(other.operations.iter().map(|it| it.kind))
        && lines_without_digits(one) == lines_without_digits(other)
}

fn lines_without_digits(run: &UndisturbedRun) -> Vec<String> {
    let lines = run.end.ending.output.iter();
    let mut lines = Vec::from_iter(lines.map(|line| line.replace(char::is_numeric, "")));
    lines.sort();
    lines
}

/// Whether the command renames or links a file in a way that fails if `/tmp` is on another disk.
pub(super) fn moves_across_temporary_folder(crash: &CrashPlan, plan: &Plan) -> Result<bool, Error> {
    let folder = plan.shown_directory();
    Ok(Baseline::of(crash, plan)?.run.operations.iter().any(|operation| {
        let from = operation.from.as_ref();
        from.is_some_and(|from| temporary_disk::parts([from, &operation.path], &folder))
    }))
}

pub(super) fn survey_of(crash: &CrashPlan, plan: &Plan, scope: &Scope) -> Result<Survey, Error> {
    let baseline = Baseline::of(crash, plan)?;
    let Baseline { run, reference, reading, .. } = &*baseline;
    let folder = plan.shown_directory();
    let demands = reading.as_ref().map(|reading| reading.demands());
    let check = plan.criteria.check.as_deref();
    let has_acknowledgements = match check {
        Some(line) => {
            check::reads_output(line, reference) && run.end.ending.data_lines().count() > 1
        }
        None => demands.is_some_and(|it| it.acknowledgements > 1),
    };
    let changed = Vec::from_iter(run.end.files.paths());
    let mapped = changed.iter().filter(|path| run.mapped_files.contains(**path));
    let mapped = mapped.filter(|path| !check::is_named_like_lock(path));
    Ok(Survey {
        changed_paths: changed.len(),
        changes_only_incidental_files: changed.iter().all(|path| reference.is_incidental(path)),
        changes_old_data: reference
            .touched_paths()
            .iter()
            .any(|path| reference.keeps_data_in(path)),
        needs_one_disk: false,
        reads_input: baseline.reads_input,
        killed_programs: run.killed_programs.iter().cloned().collect(),
        mapped_files: mapped.map(|path| shown_path(path, &folder)).collect(),
        holds_back_output: has_acknowledgements && is_silent_during(&run.operations),
        control: check
            .map(|line| check::control_of_check(line, reference, &scope.faults))
            .or_else(|| Some(check::control_of_reader(reading.as_ref()?, reference))),
        demands,
    })
}

fn is_silent_during(operations: &[FileOperation]) -> bool {
    operations.first().map(|it| it.printed_bytes) == operations.last().map(|it| it.printed_bytes)
}
