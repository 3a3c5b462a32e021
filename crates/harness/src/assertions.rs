//! `always!` and its kin. Under quorate they are lines in the format of Antithesis' SDKs.

use std::env;
use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use serde_json::{Value, json};

/// Asserts that a condition holds each time that this line runs.
///
/// If it does not, the run fails, also if the thread or the task would have swallowed a panic. The
/// message names the failure, so it is a literal. Further arguments, as for [`format!`], give details.
/// Outside of a simulation the macro panics like [`assert!`].
///
/// ```
/// # let balances = [40, 60];
/// quorate_harness::always!(balances.iter().sum::<i32>() == 100, "no money is lost", "{balances:?}");
/// ```
#[macro_export]
macro_rules! always {
    ($condition:expr, $message:literal $(, $($details:tt)*)?) => {
        $crate::__evaluate!(Always, $condition, $message, $($($details)*)?)
    };
}

/// Like [`always!`], for two values that have to be equal. The report shows both.
///
/// ```
/// # let (applied, committed) = (7, 7);
/// quorate_harness::always_eq!(applied, committed, "an idle node has applied all entries");
/// ```
#[macro_export]
macro_rules! always_eq {
    ($left:expr, $right:expr, $message:literal $(,)?) => {
        match (&$left, &$right) {
            (left, right) => $crate::always!(*left == *right, $message, "{left:?} != {right:?}"),
        }
    };
}

/// Asserts that this line never runs. It is to [`always!`] what [`unreachable!`] is to [`assert!`],
/// except that it returns.
///
/// ```should_panic
/// # let term = 3;
/// quorate_harness::never!("a second leader is elected", "in term {term}");
/// ```
#[macro_export]
macro_rules! never {
    ($message:literal $(, $($details:tt)*)?) => {
        $crate::__evaluate!(Never, false, $message, $($($details)*)?)
    };
}

/// Asserts that a condition is true at least once, in any run of the test.
///
/// It shows that the test gets to the case that you care about, and steers the search there. If it
/// stays false, the test makes up to four times its runs, and then fails. quorate learns of the
/// assertion when the line first runs; if that may never happen, name it in
/// [`must_reach`](crate::Cluster::must_reach). Outside of a simulation the macro does nothing.
///
/// ```
/// # let term = 1;
/// quorate_harness::sometimes!(term > 1, "a second election takes place");
/// ```
#[macro_export]
macro_rules! sometimes {
    ($condition:expr, $message:literal $(,)?) => {
        $crate::__evaluate!(Sometimes, $condition, $message,)
    };
}

/// Marks a line that some run should get to, and steers the search there.
///
/// A line that never runs cannot report itself, so name it in
/// [`must_reach`](crate::Cluster::must_reach) to have the test fail then.
///
/// ```
/// quorate_harness::reachable!("a snapshot is installed");
/// ```
#[macro_export]
macro_rules! reachable {
    ($message:literal $(,)?) => {
        $crate::sometimes!(true, $message)
    };
}

#[doc(hidden)]
#[macro_export]
macro_rules! __evaluate {
    ($kind:ident, $condition:expr, $message:literal,) => {
        $crate::__evaluate!($kind, $condition, $message, "")
    };
    ($kind:ident, $condition:expr, $message:literal, $($details:tt)+) => {{
        static SITE: $crate::AssertionSite =
            $crate::AssertionSite::new($crate::AssertionKind::$kind, $message);
        SITE.evaluate($condition, || ::std::fmt::format(::std::format_args!($($details)+)))
    }};
}

/// Only a process that plays a role under quorate has it.
static OUTPUT: OnceLock<File> = OnceLock::new();

/// Which macro an assertion has come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AssertionKind {
    /// [`always!`]
    Always,
    /// [`never!`]
    Never,
    /// [`sometimes!`]
    Sometimes,
}

/// One use of a macro in the source.
#[derive(Debug)]
pub struct AssertionSite {
    kind: AssertionKind,
    message: &'static str,
    /// For a false condition, and for a true one. Repeats would tell quorate nothing, and each would
    /// cost a system call.
    is_reported: [AtomicBool; 2],
}

impl AssertionSite {
    /// An assertion that has not been evaluated yet.
    #[must_use]
    pub const fn new(kind: AssertionKind, message: &'static str) -> AssertionSite {
        AssertionSite { kind, message, is_reported: [const { AtomicBool::new(false) }; 2] }
    }

    /// Tells quorate, or panics for a violation if there is no simulation.
    #[track_caller]
    pub fn evaluate(&self, holds: bool, details: impl FnOnce() -> String) {
        let is_violated = !holds && self.kind != AssertionKind::Sometimes;
        let details = is_violated.then(details).filter(|text| !text.is_empty());
        if OUTPUT.get().is_none() {
            assert!(!is_violated, "{}", self.describe_violation(details));
        } else if !self.is_reported[usize::from(holds)].swap(true, Relaxed) {
            let location = std::panic::Location::caller();
            send(&json!({ "antithesis_assert": {
                "assert_type": match self.kind {
                    AssertionKind::Always => "always",
                    AssertionKind::Never => "reachability",
                    AssertionKind::Sometimes => "sometimes",
                },
                "condition": holds,
                "message": self.message,
                "details": details,
                "location": { "file": location.file(), "begin_line": location.line() },
            }}));
        }
    }

    fn describe_violation(&self, details: Option<String>) -> String {
        let details = details.map(|text| format!(": {text}")).unwrap_or_default();
        match self.kind {
            AssertionKind::Never => format!("the code {:?} is reached{details}", self.message),
            _ => format!("the assertion {:?} is false{details}", self.message),
        }
    }
}

/// Sends all further assertions to quorate, if it runs this process. Some run has to reach each of
/// those that are `required`.
pub(crate) fn connect(required: &[String]) {
    let Some(folder) = env::var_os("ANTITHESIS_OUTPUT_DIR") else { return };
    let path = Path::new(&folder).join("sdk.jsonl");
    let file = OpenOptions::new().create(true).append(true).open(path);
    OUTPUT.get_or_init(|| file.expect("each simulated machine has this file"));
    for message in required {
        let fields = json!({ "assert_type": "sometimes", "hit": false, "message": message });
        send(&json!({ "antithesis_assert": fields }));
    }
}

/// quorate shows an object of any other key among the steps of a run.
pub(crate) fn send(message: &Value) {
    if let Some(mut output) = OUTPUT.get() {
        // One call writes the whole line, so those of two threads cannot mix.
        output.write_all(format!("{message}\n").as_bytes()).expect("no fault affects this file");
    }
}
