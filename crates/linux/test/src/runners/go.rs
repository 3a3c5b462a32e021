//! `go test`, which starts the binary of each package through the program of `-exec`.

use std::path::Path;

use quorate_base::Error;
use quorate_run_core::front_ends::caller::file_name;

use super::build::Build;
use super::recorder::{Call, Recorder};
use crate::target::Target;

/// `go test` strips a binary that it only runs. Reports and gdb need the symbols.
const KEEP_SYMBOLS: &str = "-ldflags=-s=false -w=false";
/// These name files in the build's temporary folder, which is gone when the tests run.
const FLAGS_OF_BUILD: [&str; 3] =
    ["-test.gocoverdir=", "-test.coverprofile=", "-test.testlogfile="];

pub(super) fn runs_tests(build: &Build<'_>) -> bool {
    matches!(build.operands(&["-C"])[..], [(_, "test"), ..])
}

pub(super) fn targets(build: &Build<'_>) -> Result<Vec<Target>, Error> {
    let is_exec = |word: &String| matches!(word.split('=').next(), Some("-exec" | "--exec"));
    if build.words.iter().any(is_exec) {
        return Err(Error::with_remedy(
            "quorate needs the flag -exec of `go test` for itself",
            "build the test with `go test -c`, and give quorate your wrapper and that binary",
        ));
    }
    let recorder = Recorder::new(":")?;
    let mut flags = vec![format!("-exec=/bin/sh '{}'", recorder.program())];
    // A later flag of the user's replaces ours, but ours would replace one in the variable.
    if !build.variable("GOFLAGS").unwrap_or_default().contains("-ldflags") {
        flags.push(KEEP_SYMBOLS.to_owned());
    }
    let mut words = build.words.to_vec();
    let after_test = build.operands(&["-C"])[0].0 + 1;
    // `-C` has to stay the first flag.
    let at = match words.get(after_test) {
        Some(word) if word == "-C" => words.len().min(after_test + 2),
        Some(word) if word.starts_with("-C=") => after_test + 1,
        _ => after_test,
    };
    redirect_profile(&mut words, &recorder.folder().join("profile"));
    words.splice(at..at, flags);
    let (finished, calls) = recorder.run(build, &words, &[])?;
    finished.require_success()?;
    let is_parallel = calls.len() > 1 && runs_packages_in_parallel(build);
    let target = |mut call: Call| {
        call.words.retain(|word| !FLAGS_OF_BUILD.iter().any(|flag| word.starts_with(flag)));
        // With `-json` the binary would frame its lines for a converter.
        let framed = call.words.iter_mut().filter(|word| *word == "-test.v=test2json");
        framed.for_each(|word| *word = "-test.v=true".to_owned());
        call.variables.remove("GOCOVERDIR");
        let name = file_name(&call.words[0]).trim_end_matches(".test").to_owned();
        let parallel_group = is_parallel.then(|| recorder.program());
        let package = import_path(&call.directory);
        let target = call.into_target(name, build)?;
        Ok(Target { may_have_no_tests: true, parallel_group, package, ..target })
    };
    calls.into_iter().map(target).collect()
}

/// No test runs natively, so Go would replace the user's profile of coverage by an empty one.
fn redirect_profile(words: &mut [String], to: &Path) {
    let is_flag = |word: &str| word.starts_with('-') && word.ends_with("coverprofile");
    for at in 1..words.len() {
        if is_flag(&words[at - 1]) && !words[at - 1].contains('=') {
            words[at] = to.display().to_string();
        } else if words[at].split_once('=').is_some_and(|(flag, _)| is_flag(flag)) {
            words[at] = format!("-coverprofile={}", to.display());
        }
    }
}

/// That of the package in a folder: its module's, and the way from there.
fn import_path(folder: &Path) -> Option<String> {
    let manifest = |root| Some((root, std::fs::read_to_string(Path::join(root, "go.mod")).ok()?));
    let (root, text) = folder.ancestors().find_map(manifest)?;
    let declared = text.lines().find_map(|line| line.trim().strip_prefix("module"))?;
    let module = declared.split_whitespace().next()?.trim_matches('"');
    let path = format!("{module}/{}", folder.strip_prefix(root).ok()?.display());
    Some(path.trim_end_matches('/').to_owned())
}

/// The last `-p` counts, and by default it is `GOMAXPROCS`. Benchmarks run one by one.
fn runs_packages_in_parallel(build: &Build<'_>) -> bool {
    let defaults = default_flags(build, &build.words[0]).unwrap_or_default();
    let words = defaults.split_whitespace().chain(build.words.iter().map(String::as_str));
    let parts = Vec::from_iter(words.flat_map(|word| word.splitn(2, '=')));
    let given = parts.windows(2).rfind(|pair| matches!(pair[0], "-p" | "--p"));
    let limit = given.map(|pair| pair[1].to_owned()).or_else(|| build.variable("GOMAXPROCS"));
    limit.as_deref() != Some("1") && !parts.iter().any(|it| matches!(*it, "-bench" | "--bench"))
}

/// `GOFLAGS`, which Go also takes from a file of its own. `None` if there is no such program.
pub(super) fn default_flags(build: &Build<'_>, go: &str) -> Option<String> {
    build.query(&[go, "env", "GOFLAGS"])
}
