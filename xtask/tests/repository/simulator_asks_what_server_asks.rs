//! Lists what the server asks of a member and the simulator never does: functions, inputs and
//! settings. A mistake in any of those would reach production without a single simulated run.
//!
//! The test compares names in the source, without comments and tests. The mutants show whether the
//! simulator also judges what it asks.

use std::collections::BTreeSet;
use std::path::Path;

const SIMULATOR: [&str; 3] = ["sim/cluster/src", "sim/drills/member/src", "sim/oracle/src"];
/// The enums whose variants a driver hands to a member.
const INPUTS: [&str; 6] =
    ["Input", "StreamRequest", "Request", "LeaseRequest", "MembersRequest", "AlarmRequest"];

#[test]
fn the_simulator_calls_each_method_of_a_member_that_the_server_calls() {
    let member = code("store/member/src");
    let server = code("store/server/src");
    let simulator = SIMULATOR.map(code).concat();
    let methods = blocks(&member, "impl Member {").flat_map(|block| names_after(block, "pub fn "));
    // Other types have methods of the same names.
    let statements = simulator.split(';').flat_map(|it| it.split('{'));
    let about_members = statements.filter(|it| it.contains("member") || it.contains("Member"));
    assert_all_simulated(methods, calls(&server), about_members.flat_map(calls));
}

#[test]
fn the_simulator_calls_each_conversion_and_each_function_of_auth_that_the_server_calls() {
    let core =
        ["store/member/src/codec", "store/member/src/backup_and_restore.rs", "store/auth/src"]
            .map(code)
            .concat();
    let server = code("store/server/src");
    let simulator = SIMULATOR.map(code).concat();
    assert_all_simulated(names_after(&core, "\npub fn "), words(&server), words(&simulator));
}

#[test]
fn the_simulator_sends_each_input_that_the_server_sends() {
    let api = code("store/member/src/api");
    let server = code("store/server/src");
    // The models and the invariants name inputs without sending them.
    let drivers = code("sim/cluster/src/nodes") + &code("sim/drills/member/src");
    let mut inputs = Vec::new();
    for input in INPUTS {
        let head = format!("pub enum {input} {{");
        let block = blocks(&api, &head).next().expect("the member has this enum");
        inputs.extend(names_after(block, "\n    ").map(|variant| format!("{input}::{variant}")));
    }
    let inputs = inputs.iter().map(String::as_str);
    let [asked, sent] =
        [server, drivers].map(|code| inputs.clone().filter(move |it| code.contains(it)));
    assert_all_simulated(inputs, asked, sent);
}

#[test]
fn the_simulator_changes_each_setting_that_the_server_changes() {
    let config = code("store/member/src/config.rs");
    let server = code("store/server/src");
    let simulator = SIMULATOR.map(code).concat();
    let settings = blocks(&config, "pub struct Config {").flat_map(|it| names_after(it, "pub "));
    assert_all_simulated(settings, assignments(&server), assignments(&simulator));
}

fn assert_all_simulated<'a>(
    in_core: impl Iterator<Item = &'a str>,
    in_server: impl Iterator<Item = &'a str>,
    in_simulator: impl Iterator<Item = &'a str>,
) {
    let in_core = BTreeSet::from_iter(in_core);
    let mut asked = BTreeSet::from_iter(in_server.filter(|name| in_core.contains(name)));
    assert!(asked.len() >= 10, "the test has found only {asked:?} in the server");
    for name in in_simulator {
        asked.remove(name);
    }
    assert!(asked.is_empty(), "only the server uses {asked:?}: add them to a drill or a workload");
}

fn calls(code: &str) -> impl Iterator<Item = &str> {
    followed_by(code.split('.'), "(").chain(names_after(code, "Member::"))
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter| !is_of_name(letter)).filter(|word| !word.is_empty())
}

/// The fields of `Config` that the code assigns, or has in a literal that ends with the defaults.
fn assignments(code: &str) -> impl Iterator<Item = &str> {
    let ends = code.match_indices("..Config::new(").map(|(end, _)| &code[..end]);
    let literals = ends.filter_map(|before| Some(before.rsplit_once("Config {")?.1));
    let fields = literals.flat_map(|literal| literal.split(',')).map(str::trim_start);
    fields.map(first_name).chain(followed_by(code.split("config."), " = "))
}

/// The names with which the pieces begin, if `suffix` comes next.
fn followed_by<'a>(
    pieces: impl Iterator<Item = &'a str>,
    suffix: &'a str,
) -> impl Iterator<Item = &'a str> {
    pieces.filter(move |it| it.trim_start_matches(is_of_name).starts_with(suffix)).map(first_name)
}

/// The bodies of the items at the top level that begin with `head`.
fn blocks<'a>(code: &'a str, head: &'a str) -> impl Iterator<Item = &'a str> {
    code.split(head).skip(1).filter_map(|rest| rest.split("\n}").next())
}

fn names_after<'a>(code: &'a str, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    code.split(prefix).skip(1).map(first_name).filter(|name| !name.is_empty())
}

fn first_name(code: &str) -> &str {
    code.split(|letter| !is_of_name(letter)).next().unwrap_or_default()
}

fn is_of_name(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// The source of a file or a folder in `crates/`, without comments and tests.
fn code(path: impl AsRef<Path>) -> String {
    let path = quorate_testing::repository().join("crates").join(path);
    if path.file_stem().is_some_and(|stem| stem.to_string_lossy().ends_with("tests")) {
        return String::new();
    }
    if let Ok(entries) = std::fs::read_dir(&path) {
        return entries.map(|entry| code(entry.expect("the folder is readable").path())).collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") {
        return String::new();
    }
    let source = std::fs::read_to_string(&path).expect("a source file is readable");
    let lines = source.lines().take_while(|line| !line.ends_with("mod tests {"));
    lines
        .filter(|line| !line.trim_start().starts_with("//"))
        .flat_map(|line| [line, "\n"])
        .collect()
}
