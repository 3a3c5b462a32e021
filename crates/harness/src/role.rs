//! Tells the process that `cargo test` has started from those that play a role in its test.

use std::cell::Cell;
use std::io::{self, Write as _};
use std::panic::{self, AssertUnwindSafe};
use std::{env, process};

use crate::error::Result;
use crate::{assertions, platform};

/// It has the number of a harness within its test, and then the words of the role, one a line.
pub(crate) const ROLE_VARIABLE: &str = "QUORATE_HARNESS_ROLE";
/// The role in which the test's executable is quorate itself.
pub(crate) const ENGINE_ROLE: &str = "engine";
/// libtest sees the arguments of that role first. With this prefix it takes each for the name of a
/// test to skip, and no test has such a name.
pub(crate) const ENGINE_ARGUMENT: &str = "--skip=>";
/// Rust's exit code after a panic.
const PANICKED: i32 = 101;

thread_local! {
    /// How many harnesses the test of this thread has begun.
    static HARNESSES: Cell<u32> = const { Cell::new(0) };
}

/// What a call of `run` has to do.
pub(crate) enum Duty {
    /// It runs the test. Its number counts from 1.
    Test { number: u32 },
    /// It plays the role of these words, and exits.
    Role(Vec<String>),
    /// The role is that of a later harness of the same test.
    Nothing,
}

pub(crate) fn duty() -> Duty {
    let number = HARNESSES.get() + 1;
    HARNESSES.set(number);
    let Ok(role) = env::var(ROLE_VARIABLE) else { return Duty::Test { number } };
    match role.split_once('\n').filter(|(harness, _)| harness.parse() == Ok(number)) {
        #[cfg(feature = "engine")]
        Some((_, ENGINE_ROLE)) => be_engine(),
        Some((_, words)) => Duty::Role(words.lines().map(str::to_owned).collect()),
        None => Duty::Nothing,
    }
}

/// It never returns to libtest, which would add its summary to the machine's output.
pub(crate) fn play(must_reach: &[String], role: impl FnOnce() -> Result) -> ! {
    // libtest's first lines have gone to /dev/null. The user's belong in the log.
    platform::send_stdout_to_stderr().expect("the process has a standard error");
    assertions::connect(must_reach);
    process::exit(match panic::catch_unwind(AssertUnwindSafe(role)) {
        Ok(Ok(())) => 0,
        Ok(Err(error)) => {
            log(&error.message);
            1
        }
        Err(_) => PANICKED,
    })
}

/// Writes a line with one system call, and past libtest's capture.
pub(crate) fn log(line: &str) {
    let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
}

#[cfg(feature = "engine")]
fn be_engine() -> ! {
    /// That of a main thread, which is four times that of a test.
    const STACK_BYTES: usize = 8 << 20;

    platform::take_stdout_from_stdin().expect("the script has parked it there");
    let words = env::args().filter_map(|word| Some(word.strip_prefix(ENGINE_ARGUMENT)?.to_owned()));
    let words = Vec::from_iter(words);
    let name = words.first().cloned().unwrap_or_default();
    let execute = move || quorate::execute(name, words.into_iter().map(Into::into).collect());
    let thread = std::thread::Builder::new().stack_size(STACK_BYTES).spawn(execute);
    let exit = thread.expect("a thread starts").join().ok();
    // `ExitCode` does not tell its number.
    let code = (0..=u8::MAX).find(|code| exit == Some(process::ExitCode::from(*code)));
    process::exit(code.map_or(PANICKED, i32::from))
}
