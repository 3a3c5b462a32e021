//! The program's identity, which reports and files record so that a replay can compare it.

use quorate_engine::campaign::Program;

/// The version and commit of this binary, for files and reports.
pub fn current() -> Program {
    match option_env!("QUORATE_COMMIT") {
        Some(commit) => Program { commit: commit.to_owned(), ..Program::default() },
        None => Program::default(),
    }
}
