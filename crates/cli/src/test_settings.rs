//! The words by which `quorate-harness` says what its test has in place of flags.
//!
//! They come first on the command line, as in `--test-method=samples=Storage::samples` and
//! `--test-variable=for=QUORATE_FOR`. No person types them, so the grammar does not have them.

use std::ffi::OsString;

use quorate_base::advice::{self, TestSettings};

/// Removes those words. If there are any, all advice is for that test from now on.
pub(crate) fn take_from(line: &mut Vec<OsString>) {
    let mut settings = TestSettings::default();
    while line.get(1).and_then(|word| add(&mut settings, word.to_str()?)).is_some() {
        line.remove(1);
    }
    if !settings.methods.is_empty() || !settings.variables.is_empty() {
        advice::speak_to_test(settings);
    }
}

/// `None` for any other word.
fn add(settings: &mut TestSettings, word: &str) -> Option<()> {
    let (kind, pair) = word.split_once('=')?;
    let (flag, name) = pair.split_once('=')?;
    let names = match kind {
        "--test-method" => &mut settings.methods,
        "--test-variable" => &mut settings.variables,
        _ => return None,
    };
    names.insert(flag.to_owned(), name.to_owned());
    Some(())
}
