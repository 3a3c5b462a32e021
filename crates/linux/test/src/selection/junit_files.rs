//! Reads the cases of the JUnit files that test runners write.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use quorate_base::Error;

/// All but the first two are the attempts of a test that was retried.
#[rustfmt::skip]
const FAILURE_ELEMENTS: [&str; 7] = [
    "failure", "error", "flakyFailure", "flakyError", "rerunFailure", "rerunError", "rerun",
];
const ROOT_ELEMENTS: [&str; 2] = ["testsuites", "testsuite"];
/// The cases of this class in quorate's own files are no tests.
const ASSURANCE_CLASS: &str = "assurance";

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReportedCase {
    pub(super) classname: String,
    pub(super) name: String,
    pub(super) has_failed: bool,
    /// The attributes and the contents of its failures.
    pub(super) failure_text: String,
}

impl ReportedCase {
    pub(super) fn full_name(&self) -> String {
        let class = if self.classname == self.name { "" } else { &self.classname };
        format!("{class} {}", self.name).trim().to_owned()
    }
}

/// The cases of these files, and of those below these folders, in their order.
pub(super) fn read(paths: &[PathBuf]) -> Result<Vec<ReportedCase>, Error> {
    let mut cases = Vec::new();
    for path in paths {
        let files = xml_files(path).map_err(|error| cannot_read(path, &error))?;
        let reports = files.iter().map(|file| read_file(file)).collect::<Result<Vec<_>, _>>()?;
        if reports.iter().all(Option::is_none) {
            let what = if path.is_dir() { "has no JUnit file" } else { "is no JUnit file" };
            return Err(Error::with_remedy(
                format!("{} {what}", path.display()),
                "give the XML that the test runner has written, which begins with <testsuites> or \
                 <testsuite>",
            ));
        }
        cases.extend(reports.into_iter().flatten().flatten());
    }
    cases.retain(|case| case.classname != ASSURANCE_CLASS);
    Ok(cases)
}

/// Each case that has failed, once. A test of Go fails with its subtest, and is left out for that.
pub(super) fn failures(cases: &[ReportedCase]) -> Vec<ReportedCase> {
    let failed = BTreeSet::from_iter(cases.iter().filter(|case| case.has_failed));
    let has_failed_subtest = |case: &ReportedCase| {
        let (classname, name) = (case.classname.clone(), format!("{}/", case.name));
        let first = ReportedCase { classname, name, ..ReportedCase::default() };
        let next = failed.range::<ReportedCase, _>(&first..).next();
        case.name.starts_with("Test")
            && next.is_some_and(|it| {
                it.classname == first.classname && it.name.starts_with(&first.name)
            })
    };
    failed.iter().copied().filter(|case| !has_failed_subtest(case)).cloned().collect()
}

fn xml_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        // A link to a folder may lead in a circle.
        if entry.file_type()?.is_dir() {
            files.extend(xml_files(&entry.path())?);
        } else if entry.path().extension().is_some_and(|it| it == "xml") && entry.path().is_file() {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

/// `None` if it is some other kind of file.
fn read_file(file: &Path) -> Result<Option<Vec<ReportedCase>>, Error> {
    let bytes = fs::read(file).map_err(|error| cannot_read(file, &error))?;
    parse(&decode(&bytes)).map_err(|reason| {
        Error::with_remedy(
            format!("{} is damaged: {reason}", file.display()),
            "give a report that the test runner has written to its end",
        )
    })
}

fn cannot_read(path: &Path, error: &io::Error) -> Error {
    let what = format!("cannot read {}: {error}", path.display());
    Error::with_remedy(what, "give a JUnit file, or a folder that has some")
}

/// Tools on Windows write UTF-16, and older ones of Java the platform's Latin-1.
fn decode(bytes: &[u8]) -> String {
    let declaration = bytes.split(|byte| *byte == b'>').next().unwrap_or_default();
    let declaration = String::from_utf8_lossy(declaration).to_lowercase();
    let without_mark = match bytes {
        [b'<', 0, ..] => encoding_rs::UTF_16LE,
        [0, b'<', ..] => encoding_rs::UTF_16BE,
        _ if ["iso-8859-1", "1252"].iter().any(|name| declaration.contains(name)) => {
            encoding_rs::WINDOWS_1252
        }
        _ => encoding_rs::UTF_8,
    };
    without_mark.decode(bytes).0.into_owned()
}

fn parse(text: &str) -> Result<Option<Vec<ReportedCase>>, String> {
    // The declaration may name an encoding that the text no longer has.
    let text = text.trim_start_matches('\u{feff}');
    let declared = text.strip_prefix("<?xml").and_then(|rest| rest.split_once("?>"));
    let body = declared.map_or(text, |(_, body)| body);
    let mut reader = Reader::from_str(body);
    // Runners quote what tests have printed, and not all of them escape it.
    reader.config_mut().allow_dangling_amp = true;
    let mut cases = Vec::new();
    let mut open: Vec<String> = Vec::new();
    let (mut has_root, mut is_of_pytest) = (false, false);
    loop {
        let (element, has_content) = match reader.read_event() {
            Ok(Event::Start(element)) => (element, true),
            Ok(Event::Empty(element)) => (element, false),
            Ok(Event::End(_)) => {
                open.pop();
                continue;
            }
            Ok(Event::Eof) | Err(_) if !has_root => return Ok(None),
            Ok(Event::Eof) => {
                let Some(name) = open.last() else { return Ok(Some(cases)) };
                return Err(format!("it ends within <{name}>"));
            }
            Ok(Event::Text(text)) => {
                add_to_failure(&mut cases, &open, &text);
                continue;
            }
            Ok(Event::CData(text)) => {
                add_to_failure(&mut cases, &open, &text);
                continue;
            }
            Ok(_) => continue,
            Err(error) => {
                let before = body.bytes().take(reader.error_position() as usize);
                let line = 1 + before.filter(|byte| *byte == b'\n').count();
                return Err(format!("in line {line}: {error}"));
            }
        };
        let name = element.local_name().into_inner();
        if !has_root && !ROOT_ELEMENTS.contains(&name) {
            return Ok(None);
        }
        has_root = true;
        if name == "testcase" {
            let classname = attribute(&element, "classname");
            let name = attribute(&element, "name");
            // pytest's names are unique, and it writes an attempt that has failed as an empty case.
            let is_retried = |last: &&mut ReportedCase| {
                is_of_pytest && last.classname == classname && last.name == name
            };
            if let Some(last) = cases.last_mut().filter(is_retried) {
                last.has_failed = true;
            } else {
                cases.push(ReportedCase { classname, name, ..ReportedCase::default() });
            }
        } else if name == "testsuite" {
            is_of_pytest = attribute(&element, "name") == "pytest";
        } else if open.last().is_some_and(|parent| parent == "testcase")
            && FAILURE_ELEMENTS.contains(&name)
            && let Some(case) = cases.last_mut()
        {
            case.has_failed = true;
            case.failure_text +=
                &format!(" {} {}", attribute(&element, "type"), attribute(&element, "message"));
        }
        open.extend(has_content.then(|| name.to_owned()));
    }
}

/// Keeps a text that stands within a failure, given the elements that are `open`.
fn add_to_failure(cases: &mut [ReportedCase], open: &[String], text: &str) {
    let is_within = open.iter().any(|name| FAILURE_ELEMENTS.contains(&name.as_str()));
    if let Some(case) = cases.last_mut().filter(|_| is_within) {
        case.failure_text.extend([" ", text]);
    }
}

fn attribute(element: &BytesStart<'_>, name: &str) -> String {
    let Ok(Some(attribute)) = element.try_get_attribute(name) else { return String::new() };
    unescape(&attribute.value).map_or_else(|_| attribute.value.to_string(), String::from)
}

#[test]
fn only_pytest_writes_a_failed_attempt_as_a_second_case() {
    for (suite, failed) in [("pytest", &[true][..]), ("jest tests", &[false, false])] {
        let case = r#"<testcase classname="test_lot" name="test_draw"/>"#;
        let cases = parse(&format!(r#"<testsuite name="{suite}">{case}{case}</testsuite>"#));
        assert_eq!(Vec::from_iter(cases.unwrap().unwrap().iter().map(|it| it.has_failed)), failed);
    }
}
