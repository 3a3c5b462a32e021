//! The harnesses of Go and Rust, which are linked into a test's binary and take its order as flags.
//!
//! Neither runs tests in a given order. So a plan selects them by name, and orders them by a seed.

use std::path::Path;

use memchr::memmem;
use quorate_base::user_text::single_quoted;
use serde::{Deserialize, Serialize};

const LIBTEST_SEED_VARIABLE: &str = "RUST_TEST_SHUFFLE_SEED";
/// libtest's shuffle is unstable, and allowed with any value of this variable. To a compiler that a
/// test starts, the value is the name of one crate, so it stays a stable one.
const ALLOW_UNSTABLE: &str = r#"export RUSTC_BOOTSTRAP="${RUSTC_BOOTSTRAP-quorate_shuffle}""#;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Harness {
    pub kind: HarnessKind,
    /// The user's own flags may rule these out.
    pub(crate) can_select: bool,
    pub(crate) can_shuffle: bool,
    /// Whether libtest is told to print what passing tests have printed, such as a thread's panic.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) shows_output: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HarnessKind {
    Go,
    Libtest,
}

impl Harness {
    /// `None` if the program has neither, or if no flags can follow these arguments.
    pub fn of(program: &Path, arguments: &[String]) -> Option<Harness> {
        if arguments.iter().any(|it| it == "--") || !program.is_file() {
            return None;
        }
        let bytes = std::fs::read(program).ok().filter(|it| it.starts_with(b"\x7fELF"))?;
        let has = |text: &str| memmem::find(&bytes, text.as_bytes()).is_some();
        match (has("test.shuffle"), has(LIBTEST_SEED_VARIABLE)) {
            (true, false) => Harness::of_go(arguments),
            (false, true) => Harness::of_libtest(arguments),
            _ => None,
        }
    }

    fn of_go(arguments: &[String]) -> Option<Harness> {
        let mut harness = Harness {
            kind: HarnessKind::Go,
            can_select: true,
            can_shuffle: true,
            shows_output: false,
        };
        let mut words = arguments.iter().map(String::as_str).peekable();
        while let Some(word) = words.next() {
            // Go reads no flag after the first operand.
            let flag = word.strip_prefix('-')?.trim_start_matches('-');
            let (name, value) = flag.split_once('=').unwrap_or_else(|| {
                (flag, words.next_if(|it| !it.starts_with('-')).unwrap_or_default())
            });
            match name {
                // Our pattern would replace one that selects subtests.
                "test.run" => harness.can_select = !value.contains('/'),
                "test.shuffle" => harness.can_shuffle = value == "on",
                _ => {}
            }
        }
        Some(harness)
    }

    /// libtest refuses a flag that it gets twice.
    fn of_libtest(arguments: &[String]) -> Option<Harness> {
        let has = |flag: &str| arguments.iter().any(|it| it.starts_with(flag));
        (!has("--format")).then(|| Harness {
            kind: HarnessKind::Libtest,
            can_select: !has("--exact"),
            can_shuffle: !has("-Z"),
            shows_output: !has("--show-output"),
        })
    }

    /// The smallest part of a program that can be selected, and has this test. Subtests of Go are
    /// steps of their parent's code.
    pub fn unit_of(self, test: &str) -> &str {
        match self.kind {
            HarnessKind::Go => test.split('/').next().unwrap_or(test),
            HarnessKind::Libtest => test,
        }
    }

    /// Commands of the shell after which `"$@"` has the flags. With them each test is named in the
    /// output.
    pub(super) fn preamble(self, shuffle: Option<u32>, only: Option<&[String]>) -> String {
        let mut commands = Vec::new();
        let mut flags = Vec::new();
        match self.kind {
            HarnessKind::Go => {
                flags.push("-test.v".to_owned());
                flags.extend(shuffle.map(|seed| format!("-test.shuffle={seed}")));
                flags.extend(
                    only.map(|it| single_quoted(&format!("-test.run=^({})$", it.join("|")))),
                );
            }
            HarnessKind::Libtest => {
                flags.push("--format=pretty".to_owned());
                flags.extend(self.shows_output.then(|| "--show-output".to_owned()));
                if self.can_shuffle {
                    // All runs have these, so the first shows whether this version takes them.
                    commands.push(ALLOW_UNSTABLE.to_owned());
                    flags.push("-Zunstable-options".to_owned());
                }
                commands.extend(shuffle.map(|it| format!("export {LIBTEST_SEED_VARIABLE}={it}")));
                flags.extend(only.map(|_| "--exact".to_owned()));
                flags.extend(only.into_iter().flatten().map(|name| single_quoted(name)));
            }
        }
        commands.push(format!("set -- {}", flags.join(" ")));
        commands.join("; ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_users_own_flags_of_go_prevail() {
        for (line, expected) in [
            ("-test.v -test.run TestA -test.shuffle=on", Some((true, true))),
            ("-test.run TestA/first", Some((false, true))),
            ("--test.shuffle=off", Some((true, false))),
            ("-test.count=1 operand", None),
        ] {
            let harness = Harness::of_go(&Vec::from_iter(line.split(' ').map(str::to_owned)));
            assert_eq!(harness.map(|it| (it.can_select, it.can_shuffle)), expected, "{line}");
        }
    }
}
