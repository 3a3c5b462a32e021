//! Tests `docs/formats.md` against the program. The real readers read its examples, its tables have
//! exactly the fields that are printed, and its exit codes are tried.
#![expect(
    clippy::disallowed_methods,
    reason = "a test that reads the page, and makes and damages files"
)]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_history::History;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::common::{read, run, run_with_input, write};
use crate::serve::{Serving, serve};
use crate::sim_replay_and_shrink::{hasty, storm};
use crate::{inspect_store, wal};

/// Fields that are printed only if a check takes very long, a member has lost entries and started
/// again, or a copy of the proof has an axiom of its own.
const RARE_FIELDS: [&str; 5] =
    ["given_revisions", "undecided", "minimal", "doubtful_up_to", "assumed"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// The page's text under a heading, up to the next one.
fn section(heading: &str) -> String {
    let page = read(&root().join("docs/formats.md"));
    let begin = page.find(&format!("# {heading}\n")).unwrap_or_else(|| panic!("no {heading}"));
    let text = &page[begin..];
    let text = text.split_once('\n').expect("the heading's line ends").1;
    text.split("\n#").next().expect("there is a first part").to_owned()
}

/// Its tables, as rows of cells without their headers.
fn tables(heading: &str) -> Vec<Vec<Vec<String>>> {
    let (mut tables, mut is_within) = (Vec::new(), false);
    for line in section(heading).lines().map(|line| line.replace("\\|", "¦")) {
        let Some(row) = line.strip_prefix('|') else {
            is_within = false;
            continue;
        };
        if !is_within {
            tables.push(Vec::new());
            is_within = true;
            continue;
        }
        if !row.starts_with(" ---") {
            let cells = row.trim_end_matches('|').split('|');
            let rows = tables.last_mut().expect("one was begun");
            rows.push(cells.map(|cell| cell.trim().to_owned()).collect());
        }
    }
    tables
}

/// The texts between backticks.
fn names(text: &str) -> impl Iterator<Item = String> {
    text.split('`').skip(1).step_by(2).map(str::to_owned)
}

/// The fields that a table describes.
fn fields(heading: &str, table: usize) -> BTreeSet<String> {
    tables(heading)[table].iter().flat_map(|row| names(&row[0])).collect()
}

/// The fields of `value` by their paths, as deep as the page goes.
fn paths(value: &Value, above: &str, described: &BTreeSet<String>, found: &mut BTreeSet<String>) {
    for (name, value) in value.as_object().into_iter().flatten() {
        let path = format!("{above}{name}");
        let below = if value.is_array() { format!("{path}[].") } else { format!("{path}.") };
        let goes_on = |below: &str| described.iter().any(|name| name.starts_with(below));
        let is_empty = value.is_null() || value.as_array().is_some_and(Vec::is_empty);
        if is_empty && (goes_on(&format!("{path}.")) || goes_on(&format!("{path}[]."))) {
            continue;
        }
        if !goes_on(&below) {
            found.insert(path);
        } else if let Some(items) = value.as_array() {
            items.iter().for_each(|item| paths(item, &below, described, found));
        } else {
            paths(value, &below, described, found);
        }
    }
}

/// The fields of a table, and those of these lines.
fn compare<'a>(
    heading: &str,
    table: usize,
    lines: impl IntoIterator<Item = &'a Value>,
) -> [BTreeSet<String>; 2] {
    let described = fields(heading, table);
    let mut found = BTreeSet::new();
    lines.into_iter().for_each(|line| paths(line, "", &described, &mut found));
    found
        .extend(RARE_FIELDS.map(str::to_owned).into_iter().filter(|name| described.contains(name)));
    [described, found]
}

/// Checks that the page describes all fields of these lines, and no others.
#[track_caller]
fn hold<'a>(heading: &str, table: usize, lines: impl IntoIterator<Item = &'a Value>) {
    let [described, found] = compare(heading, table, lines);
    assert_eq!(described, found, "left: the page, right: the program; {heading}, table {table}");
}

fn json_lines(args: &[&str], code: i32) -> Vec<Value> {
    run([args, &["--format", "json"]].concat()).expect_code(code).json_lines()
}

fn text_of(path: &Path) -> &str {
    path.to_str().expect("a name in UTF-8")
}

#[test]
fn exit_codes_are_those_of_the_page() {
    let rows = tables("Exit codes").remove(0);
    let codes: Vec<&str> = rows.iter().map(|row| &row[0][..]).collect();
    assert_eq!(codes, ["0", "1", "2", "3", "4"]);
    for row in &rows[..4] {
        let example = names(&row[2]).next().expect("an example");
        let mut words = example.split(' ');
        assert_eq!(words.next(), Some("quorate"));
        let mut command = crate::common::quorate();
        let run = crate::common::finish(command.current_dir(root()).args(words), "");
        run.expect_code(row[0].parse().expect("a number"));
    }
    hasty().run("sim hasty.toml --seed 1").expect_code(4);
}

#[test]
fn the_fields_of_doctor_are_those_of_the_page() {
    let code = if quorate_run_core::check_machine().is_ok() { 0 } else { 2 };
    hold("quorate doctor", 0, &json_lines(&["doctor"], code));
}

/// Passes an operation and its answer through the reader, which drops unknown fields.
fn read_again(model: &str, op: &Value, result: &Value) -> [Value; 2] {
    let header = json!({ "format": "quorate-history", "version": 1, "model": model, "source": {} });
    let of = |time: u32, kind: &str| json!({ "time": time, "client": 1, "id": 1, "type": kind });
    let (mut invoke, mut ok) = (of(1, "invoke"), of(2, "ok"));
    (invoke["op"], ok["result"]) = (op.clone(), result.clone());
    let text = format!("{header}\n{invoke}\n{ok}\n");
    let history = History::read(text.as_bytes()).unwrap_or_else(|error| panic!("{text}{error}"));
    let mut written = Vec::new();
    history.write(&mut written).expect("writing to a Vec cannot fail");
    let written = String::from_utf8(written).expect("it is UTF-8");
    let event = |at| serde_json::from_str::<Value>(written.lines().nth(at).expect("a line"));
    let part = |at, name: &str| event(at).expect("JSON")[name].take();
    [part(1, "op"), part(2, "result")]
}

/// The operations of a table, each with its answer.
fn operations(heading: &str, table: usize) -> Vec<[Value; 2]> {
    let rows = tables(heading).remove(table);
    let parse = |text: &str| {
        let json = names(text).next().unwrap_or_else(|| "{}".to_owned());
        serde_json::from_str(&json).unwrap_or_else(|error| panic!("{json}: {error}"))
    };
    rows.iter().map(|row| [parse(&row[0]), parse(&row[1])]).collect()
}

#[test]
fn the_reader_knows_every_field_of_the_operations_on_the_page() {
    let changes = tables("etcd stores").pop().expect("changes of who may do what");
    let changes = changes.iter().map(|row| names(&row[0]).next().expect("an operation"));
    let changes = changes.map(|op| [serde_json::from_str(&op).expect("it is JSON"), json!({})]);
    let known = [("register", "Registers"), ("kv", "Strings"), ("etcd", "etcd stores")];
    let known = known.map(|(model, heading)| (model, operations(heading, 0)));
    for (model, examples) in known.into_iter().chain([("etcd", changes.collect())]) {
        for [op, result] in examples {
            assert_eq!(read_again(model, &op, &result), [op, result]);
        }
    }
}

/// Notes the fields of an operation and of its answer, and of those within it.
fn note(op: &Value, result: &Value, found: &mut BTreeSet<String>) {
    let kind = op["f"].as_str().expect("operations say what they are");
    let names = |value: &Value| {
        value.as_object().into_iter().flatten().map(|(name, _)| name.clone()).collect::<Vec<_>>()
    };
    found.extend(names(op).into_iter().map(|name| format!("{kind}: {name}")));
    found.extend(names(result).into_iter().map(|name| format!("{kind} -> {name}")));
    for kv in [&result["prev_kv"], &result["kvs"][0], &result["prev_kvs"][0]] {
        found.extend(names(kv).into_iter().map(|name| format!("kv: {name}")));
    }
    for compare in op["compare"].as_array().into_iter().flatten() {
        found.extend(names(compare).into_iter().map(|name| format!("compare: {name}")));
    }
    let taken = if result["succeeded"] == true { "then" } else { "else" };
    for branch in ["then", "else"] {
        for (at, op) in op[branch].as_array().into_iter().flatten().enumerate() {
            let answer = if branch == taken { &result["responses"][at] } else { &Value::Null };
            note(op, answer, found);
        }
    }
}

#[test]
fn the_page_has_every_field_that_histories_have() {
    let mut described: BTreeSet<String> = ["revision", "member", "term"].map(str::to_owned).into();
    let mut on_page = BTreeSet::new();
    for [op, result] in operations("etcd stores", 0) {
        note(&op, &result, &mut on_page);
    }
    let explained = fields("etcd stores", 1);
    for name in &on_page {
        let name = name.rsplit(' ').next().expect("a name");
        let is_explained = explained.contains(name) || ["f", "op", "target"].contains(&name);
        assert!(is_explained, "{name} has no meaning on the page");
        described.insert(name.to_owned());
    }
    assert_eq!(explained.difference(&described).count(), 0, "{explained:?} {described:?}");

    let mut texts = Vec::new();
    for folder in ["valid", "invalid", "unknown"] {
        for file in fs::read_dir(root().join("histories").join(folder)).expect("a folder") {
            texts.push(read(&file.expect("a file").path()));
        }
    }
    let out = tempfile::tempdir().expect("there is room for a folder");
    run(["replay", "watches", "--seed", "5", "--out", text_of(out.path())]).expect_code(0);
    texts.push(read(&out.path().join("history.jsonl")));
    let (mut events, mut watches, mut found) = (Vec::new(), Vec::new(), BTreeSet::new());
    for text in texts.iter().filter(|text| text.contains(r#""model":"etcd""#)) {
        let mut asked = Vec::new();
        for line in text.lines().skip(1) {
            let event: Value = serde_json::from_str(line).expect("it is JSON");
            match event["type"].as_str() {
                Some("invoke") => asked.push((event["id"].clone(), event["op"].clone())),
                Some("ok") => {
                    let (_, op) = asked.iter().rfind(|(id, _)| *id == event["id"]).expect("asked");
                    note(op, &event["result"], &mut found);
                }
                Some("watch") => watches.push(event["result"].clone()),
                _ => {}
            }
            events.push(event);
        }
    }
    found.retain(|name| {
        let is_header = ["-> revision", "-> member", "-> term"].iter().any(|it| name.ends_with(it));
        !is_header && !name.starts_with("auth")
    });
    on_page.retain(|name| !name.starts_with("auth"));
    let unknown: Vec<_> = found.difference(&on_page).collect();
    assert!(unknown.is_empty(), "not on the page: {unknown:?}");
    hold("Histories", 0, &events);
    let types = fields("Histories", 1);
    let seen: BTreeSet<String> =
        events.iter().map(|event| event["type"].as_str().expect("a text").to_owned()).collect();
    assert_eq!(types, seen);
    hold("etcd stores", 2, &watches);
}

#[test]
fn the_history_on_the_page_is_valid() {
    let text = section("Histories");
    let history = &quorate_testing::markdown::blocks(&text, "json")[0];
    let said = run_with_input(["check", "-"], history).expect_code(0);
    assert!(said.stdout.starts_with("valid"), "{said:?}");
}

#[test]
fn campaign_reports_and_files_have_the_fields_of_the_page() {
    let workdir = storm();
    let args = "sim smoke storm.toml --from 1 --runs-per-scenario 3 --shard 1/1 --format json";
    let lines = workdir.run(args).expect_code(1).json_lines();
    let (summary, failing) = lines.split_last().expect("there is a summary");
    hold("quorate sim", 0, failing);
    hold("quorate sim", 1, [summary]);
    let campaign = workdir.read("out/campaign.json");
    hold("Campaigns", 0, [&serde_json::from_str(&campaign).expect("it is JSON")]);

    let repro = "out/storm-1/repro.toml";
    let shrunk = workdir.run(&format!("shrink {repro} --runs 1 --format json")).expect_code(1);
    let mut shrunk = shrunk.json_lines().remove(0);
    shrunk["like"] = json!({ "scenario": "", "seed": "" });
    hold("quorate sim", 0, [&shrunk]);

    let mut repro =
        workdir.run(&format!("replay {repro} --format json")).expect_code(1).json_lines();
    // Only a run of programs has this field, and `run_user_files` tests it where ptrace is allowed.
    repro[0]["directory"] = json!("");
    let passing = json_lines(&["replay", "smoke", "--seed", "1"], 0);
    hold("quorate replay", 0, repro.iter().chain(&passing));
}

#[test]
fn runs_that_are_written_down_have_the_fields_of_the_page() {
    let workdir = storm();
    let out = workdir.join("run");
    workdir.run("replay storm.toml --seed 5 --out run").expect_code(1);
    let repro = || toml::from_str(&read(&out.join("repro.toml"))).expect("it is TOML");
    let mut repros = vec![repro()];
    // Only the last line of a run that has failed says what the failure is about.
    let failed = read(&out.join("trace.jsonl"));
    let last = failed.lines().last().expect("the run has steps");
    let mut trace: Vec<Value> = vec![serde_json::from_str(last).expect("it is JSON")];
    // No single run has all fields.
    for scenario in ["components", "smoke+regions.delay=1ms+costs.message=1us+checks.only=harm"] {
        run(["replay", scenario, "--seed", "1", "--out", text_of(&out)]).expect_code(0);
        repros.push(repro());
    }
    for seed in 5..25 {
        for scenario in ["auth", "disk-faults"] {
            let seed = seed.to_string();
            run(["replay", scenario, "--seed", &seed, "--out", text_of(&out)]).expect_code(0);
            repros.push(repro());
            let text = read(&out.join("trace.jsonl"));
            trace.extend(
                text.lines()
                    .map(|line| -> Value { serde_json::from_str(line).expect("it is JSON") }),
            );
        }
        let [described, found] = compare("Traces", 0, &trace);
        let [of_repros, found_in_repros] = compare("Repro files", 1, &repros);
        if described.is_subset(&found) && of_repros.is_subset(&found_in_repros) {
            break;
        }
    }
    hold("Repro files", 1, &repros);
    hold("Traces", 0, &trace);
    let states = trace.iter().map(|line| &line["state"]);
    hold("Traces", 2, states.filter(|state| state["role"].is_string()));
    let words: BTreeSet<String> = names(&section("Traces")).collect();
    for line in &trace {
        let sent = line["sent"].as_array().into_iter().flatten().map(|sent| &sent["fate"]);
        for word in ["event", "why"].map(|field| &line[field]).into_iter().chain(sent) {
            assert!(word.as_str().is_none_or(|word| words.contains(word)), "{word}");
        }
    }
    let trace = out.join("trace.jsonl");
    hold("quorate trace validate", 0, &json_lines(&["trace", "validate", text_of(&trace)], 0));
}

#[test]
fn checks_and_certificates_have_the_fields_of_the_page() {
    let histories = root().join("histories");
    let file = |name: &str| histories.join(name).display().to_string();
    let (valid, invalid) =
        (file("valid/etcd-lease-expired.jsonl"), file("invalid/etcd-stale-read.jsonl"));
    let unknown = file("README.md");
    let skew = file("foreign/samples/transactions-write-skew.edn");
    let of_jepsen = file("foreign/samples/register-lost-write.edn");
    let folder = tempfile::tempdir().expect("there is room for a folder");
    let odd = r#"{"format":"quorate-history","version":1,"model":"register","source":{}}
{"time":1,"client":1,"id":1,"type":"invoke","quorum":true,"op":{"f":"read","key":"x"}}
{"time":2,"client":1,"id":1,"type":"ok","result":{}}
"#;
    let odd = write(folder.path(), "odd.jsonl", odd);
    let log = "jepsen.util - 0 :invoke :read nil\njepsen.util - 0 :ok :read 0\n\
               jepsen.util - worker :invoke :read nil\n";
    let log = write(folder.path(), "cut.log", log);
    let joined = r#"{:process "a", :type :invoke, :f :acquire, :value "x", :time 5}
{:process "a", :type :ok, :f :acquire, :value "x", :time 6}
{:process :nemesis, :type :info, :f :kill}
{:process "b", :type :invoke, :f :acquire, :value "y", :time 1}
{:process "b", :type :ok, :f :acquire, :value "y", :time 2}"#;
    let joined = write(folder.path(), "joined.edn", joined);
    let stale = file("foreign/samples/transactions-stale-read.edn");
    let files = [&valid, &invalid, &of_jepsen, &skew, &unknown, text_of(&odd), text_of(&log)];
    let files = [&files[..], &[text_of(&joined), &stale]].concat();
    let args = [&["check", "--minimize"], &files[..]].concat();
    hold("quorate check", 0, &json_lines(&args, 2));

    let proof = folder.path().join("proof.jsonl");
    run(["check", &valid, &invalid, &skew, "--certificate", text_of(&proof)]).expect_code(1);
    let text = read(&proof);
    run([
        "check",
        text_of(&joined),
        "--input-format",
        "jepsen-edn",
        "--certificate",
        text_of(&proof),
    ])
    .expect_code(0);
    let text = text + &read(&proof);
    let lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("it is JSON")).collect();
    hold("Certificates", 0, &lines);
    let changed = text.replace("[1,2,", "[2,1,");
    assert_ne!(text, changed);
    let changed = write(folder.path(), "changed.jsonl", &changed);
    hold("quorate verify", 0, &json_lines(&["verify", text_of(&proof), text_of(&changed)], 1));
}

#[test]
fn a_failed_proof_has_the_fields_of_the_page() {
    quorate_testing::require!(quorate_testing::need_programs(&["z3"]));
    hold("quorate prove", 0, &json_lines(&["prove", "--mistake", "votes-twice"], 1));
}

#[test]
fn models_and_their_counterexamples_have_the_fields_of_the_page() {
    hold("quorate model", 0, &json_lines(&["model"], 0));
    let folder = tempfile::tempdir().expect("there is room for a folder");
    let file = folder.path().join("counterexample.toml");
    let file = text_of(&file);
    let args = ["model", "joint", "--mistake", "joint-only-new", "--out", file];
    let mut reports = json_lines(&args, 1);
    for more in ["core-messages --walk 1", "core-rivals", "election"] {
        let words: Vec<&str> = "model".split(' ').chain(more.split(' ')).collect();
        reports.extend(json_lines(&[&words[..], &["--states", "100"]].concat(), 3));
    }
    hold("quorate model", 1, &reports);
    let counterexample = toml::from_str(&read(Path::new(file))).expect("it is TOML");
    hold("Counterexamples of models", 0, [&counterexample]);
    hold("quorate replay", 1, &json_lines(&["replay", file], 1));
}

#[test]
fn the_ready_line_has_the_fields_of_the_page() {
    let folder = tempfile::tempdir().expect("there is room for a folder");
    let serving = Serving::start(serve(folder.path()).args(["--format", "json"]));
    hold("quorate serve", 0, [&serde_json::from_str(&serving.ready).expect("it is JSON")]);
    serving.stop(Signal::TERM);
}

#[test]
fn verdicts_on_logs_and_stores_have_the_fields_of_the_page() {
    let is_verdict = |line: &Value| line["verdict"].is_string();
    let folder = wal::data_directory();
    let dir = text_of(folder.path());
    let segments = wal::segments(folder.path());
    let [.., before, last] = &segments[..] else { panic!("{segments:?}") };
    fs::copy(&segments[0], segments[0].with_extension("wal.damaged")).expect("there is room");
    let mut lines = json_lines(&["wal", "inspect", dir], 0);
    // A batch that was being written when the power went.
    let whole = fs::read(last).expect("a segment");
    let end = whole.iter().rposition(|byte| *byte != 0).expect("something");
    let mut torn = whole.clone();
    torn[end / 512 * 512..].fill(0);
    fs::write(last, torn).expect("there is room");
    lines.extend(json_lines(&["wal", "inspect", dir], 0));
    fs::write(last, whole).expect("there is room");
    wal::damage(before, 700);
    lines.extend(json_lines(&["wal", "inspect", dir], 1));
    let (verdicts, records): (Vec<_>, Vec<_>) = lines.iter().partition(|line| is_verdict(line));
    hold("quorate wal", 0, verdicts);
    hold("quorate wal", 1, records);

    let folder = tempfile::tempdir().expect("there is room for a folder");
    inspect_store::member(folder.path());
    let dir = text_of(folder.path());
    let mut lines = json_lines(&["store", "inspect", dir], 0);
    inspect_store::flip(folder.path(), "0000000000000001.data", 100);
    lines.extend(json_lines(&["store", "inspect", dir], 1));
    fs::remove_file(folder.path().join("member/store/0000000000000001.data")).expect("it is there");
    lines.extend(json_lines(&["store", "inspect", dir], 1));
    write(&folder.path().join("member/snap"), "0000000000000002-0000000000000029.snap", "none");
    lines.extend(json_lines(&["store", "verify", dir], 1));
    fs::remove_dir_all(folder.path().join("member/store")).expect("it is there");
    lines.extend(json_lines(&["store", "verify", dir], 1));
    let (verdicts, segments): (Vec<_>, Vec<_>) = lines.iter().partition(|line| is_verdict(line));
    hold("quorate store", 0, verdicts);
    hold("quorate store", 1, segments);
}
