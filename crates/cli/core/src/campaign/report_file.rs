//! Keeps a report from replacing the user's input.

use std::path::Path;

use quorate_base::{Error, files};

/// A flag that names a report, and how to recognise an earlier one.
pub(super) struct ReportFlag {
    name: &'static str,
    endings: &'static [&'static str],
    beginnings: &'static [&'static str],
}

pub(super) const JUNIT: ReportFlag =
    ReportFlag { name: "--junit", endings: &["xml"], beginnings: &["<?xml", "<testsuite"] };
pub(super) const LCOV: ReportFlag =
    ReportFlag { name: "--lcov", endings: &["info", "lcov"], beginnings: &["TN:", "SF:"] };

impl ReportFlag {
    /// Whoever takes the flag for a switch gives it the next word, which is the campaign's input.
    pub(super) fn refuse_input(&self, file: Option<&Path>) -> Result<(), Error> {
        let flag = self.name;
        match file {
            Some(file) if !self.may_replace(file) => Err(Error::with_remedy(
                format!("{flag} would overwrite {}, which is no such report", file.display()),
                format!("name the file to write right after {flag}"),
            )),
            _ => Ok(()),
        }
    }

    fn may_replace(&self, file: &Path) -> bool {
        // `/dev/stdout` is a regular file if the output is redirected.
        if !file.is_file() || file.starts_with("/dev") {
            return true;
        }
        file.extension().is_some_and(|own| self.endings.iter().any(|it| own == *it))
            || files::read(file).is_ok_and(|text| {
                text.is_empty() || self.beginnings.iter().any(|it| text.starts_with(it))
            })
    }
}
