//! The settings that advice names, in the words of whoever has started quorate.
//!
//! A person at a shell has flags. A `#[test]` has only the methods and variables of its harness,
//! which [says](speak_to_test) what those are. Advice about any other setting is left out, so each
//! function here can return `None`.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::OnceLock;

use crate::secrets;
use crate::user_text::shell_word;

static TEST: OnceLock<TestSettings> = OnceLock::new();

/// What a test has in place of flags, by the flags' names without `--`.
#[derive(Debug, Default)]
pub struct TestSettings {
    /// The paths of methods, such as `Storage::samples`.
    pub methods: BTreeMap<String, String>,
    /// The names of environment variables.
    pub variables: BTreeMap<String, String>,
}

/// Addresses all advice of this process to a test. Only the first call counts.
pub fn speak_to_test(settings: TestSettings) {
    TEST.get_or_init(|| settings);
}

/// A setting that advice may name. It is known by its flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting(&'static str);

/// How the reader gives a setting.
enum Way<'a> {
    Flag(&'static str),
    Method(&'a str),
    Variable(&'a str),
}

#[expect(missing_docs, reason = "each is the flag of its name")]
impl Setting {
    pub const DIRECTORY: Setting = Setting("directory");
    pub const DISK_STATES: Setting = Setting("disk-states");
    pub const FAULTS: Setting = Setting("faults");
    pub const FOR: Setting = Setting("for");
    pub const FORMAT: Setting = Setting("format");
    pub const JOBS: Setting = Setting("jobs");
    pub const KNOWN_FAILURE: Setting = Setting("known-failure");
    pub const MAX_FAILURES: Setting = Setting("max-failures");
    pub const RESUME: Setting = Setting("resume");
    pub const SAMPLES: Setting = Setting("samples");
    pub const TIMEOUT: Setting = Setting("timeout");
    pub const TODAY: Setting = Setting("today");
    pub const VERBOSE: Setting = Setting("verbose");
}

impl Setting {
    /// What the reader calls it: `--samples`, or `Storage::samples`.
    #[must_use]
    pub fn name(self) -> Option<String> {
        self.way(TEST.get()).map(Way::name)
    }

    /// Whether the reader gives it as a flag, for advice that has a text for each case.
    #[must_use]
    pub fn is_flag(self) -> bool {
        matches!(self.way(TEST.get()), Some(Way::Flag(_)))
    }

    /// The setting with a number or a word: `--samples 8`, or `Storage::samples(8)`.
    #[must_use]
    pub fn with_value(self, value: impl Display) -> Option<String> {
        self.way(TEST.get()).map(|way| way.with_value(value))
    }

    /// The setting with any text, quoted so that the reader can paste it.
    #[must_use]
    pub fn with_text(self, text: &str) -> Option<String> {
        self.way(TEST.get()).map(|way| way.with_text(text))
    }

    fn way(self, test: Option<&TestSettings>) -> Option<Way<'_>> {
        let Some(test) = test else { return Some(Way::Flag(self.0)) };
        let method = test.methods.get(self.0).map(|path| Way::Method(path));
        method.or_else(|| test.variables.get(self.0).map(|name| Way::Variable(name)))
    }
}

impl Way<'_> {
    fn name(self) -> String {
        match self {
            Way::Flag(flag) => format!("--{flag}"),
            Way::Method(name) | Way::Variable(name) => name.to_owned(),
        }
    }

    fn with_value(self, value: impl Display) -> String {
        match self {
            Way::Flag(flag) => format!("--{flag} {value}"),
            Way::Method(path) => format!("{path}({value})"),
            Way::Variable(name) => format!("{name}={value}"),
        }
    }

    fn with_text(self, text: &str) -> String {
        match self {
            // As a word of its own, such a text would be taken for a flag.
            Way::Flag(flag) if text.starts_with('-') => format!("--{flag}={}", shell_word(text)),
            Way::Flag(_) | Way::Variable(_) => self.with_value(shell_word(text)),
            // Once it is escaped, a secret may not be recognised any more.
            Way::Method(_) => self.with_value(format_args!("{:?}", secrets::mask(text))),
        }
    }
}

/// Ends a list that is cut short, with a space before it. Empty if the reader cannot ask for the rest.
#[must_use]
pub fn verbose_has_all() -> String {
    Setting::VERBOSE.name().map(|verbose| format!(" ({verbose} has all)")).unwrap_or_default()
}

/// The name by which a user can set a failure aside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownFailure {
    /// The value for [`Setting::KNOWN_FAILURE`].
    pub name: String,
    /// Whether the name cannot tell the causes of such failures apart.
    pub is_whole_kind: bool,
}

impl KnownFailure {
    /// The sentence of a report that says how to set the failure aside.
    #[must_use]
    pub fn advice(&self) -> Option<String> {
        let what = if self.is_whole_kind { "all of its kind" } else { "it" };
        Some(format!("To set {what} aside: {}", Setting::KNOWN_FAILURE.with_text(&self.name)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test() -> TestSettings {
        TestSettings {
            methods: [("known-failure".to_owned(), "Cluster::known_failure".to_owned())].into(),
            variables: [("for".to_owned(), "QUORATE_FOR".to_owned())].into(),
        }
    }

    #[test]
    fn a_text_is_quoted_for_a_shell_or_for_rust() {
        for (text, flag, argument) in [
            ("NotReady", " NotReady", r#""NotReady""#),
            ("-1", "=-1", r#""-1""#),
            (r#"key "a" is lost"#, r#" 'key "a" is lost'"#, r#""key \"a\" is lost""#),
        ] {
            let test = test();
            let spelt = |test| Setting::KNOWN_FAILURE.way(test).unwrap().with_text(text);
            assert_eq!(spelt(None), format!("--known-failure{flag}"));
            assert_eq!(spelt(Some(&test)), format!("Cluster::known_failure({argument})"));
        }
    }

    #[test]
    fn a_test_has_only_the_settings_that_its_harness_has_named() {
        let test = test();
        assert_eq!(Setting::FOR.way(Some(&test)).unwrap().with_value("1h"), "QUORATE_FOR=1h");
        assert!(Setting::VERBOSE.way(Some(&test)).is_none());
    }
}
