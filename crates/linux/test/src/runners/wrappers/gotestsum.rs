//! gotestsum, which only formats the output of `go test`. It does not run at all, since it would
//! write reports of tests that have not run.

use crate::runners::build::Build;
use crate::runners::invocation::Invocation;

#[rustfmt::skip]
const VALUED_OPTIONS: [&str; 15] = [
    "-f", "--format", "--format-icons", "--hide-summary", "--jsonfile", "--jsonfile-timing-events",
    "--junitfile", "--junitfile-project-name", "--junitfile-testcase-classname",
    "--junitfile-testsuite-name", "--max-fails", "--packages", "--post-run-command",
    "--rerun-fails-max-failures", "--rerun-fails-report",
];

pub(super) fn unwrap(build: &Build<'_>) -> Option<Invocation> {
    let after_dashes = build.words.iter().position(|it| it == "--").map(|at| at + 1);
    let start = match build.operands(&VALUED_OPTIONS).first() {
        None => after_dashes.unwrap_or(build.words.len()),
        Some((at, package)) if package.starts_with('.') && after_dashes.is_none() => *at,
        // It is a subcommand, or the value of an unknown option.
        Some(_) => return None,
    };
    let (own, arguments) = build.words.split_at(start);
    if build.position_of(&["--raw-command"]).is_some() {
        return (!arguments.is_empty()).then(|| Invocation::of(arguments.to_vec(), build));
    }
    let mut packages = packages_in(own);
    if packages.is_empty() {
        let directory = build.variable("TEST_DIRECTORY").filter(|it| !it.is_empty());
        packages.extend(directory.or(arguments.is_empty().then(|| "./...".to_owned())));
    }
    let flags = arguments.iter().take_while(|it| *it != "-args").count();
    let go_test = ["go", "test", "-json"].map(str::to_owned);
    let words = [&go_test, &arguments[..flags], &packages, &arguments[flags..]].concat();
    Some(Invocation::of(words, build))
}

fn packages_in(options: &[String]) -> Vec<String> {
    let lists = options.windows(2).filter_map(|pair| match pair[0].as_str() {
        "--packages" => Some(pair[1].as_str()),
        _ => pair[1].strip_prefix("--packages="),
    });
    lists.flat_map(str::split_whitespace).map(str::to_owned).collect()
}
