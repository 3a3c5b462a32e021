//! Histories in other projects' formats get their verdicts: `histories/foreign`.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use crate::common::Random;
use quorate_checker::{Options, Verdict, certify, check};
use quorate_history::{History, Remarks, ReportFile, WorkloadKind};
use quorate_testing::size;
use quorate_verifier::Verifier;
use serde_json::json;

/// Reads a history as the command line does: a file, or the folder of a report.
fn read(path: &Path, workload: Option<WorkloadKind>) -> History {
    let name = path.display().to_string();
    if path.is_file() {
        let bytes = fs::read(path).expect("a readable file");
        return History::read_as(&bytes[..], None, workload, &name, &mut Remarks::default())
            .unwrap_or_else(|e| panic!("{name}: {e}"));
    }
    let mut files = Vec::new();
    for client in fs::read_dir(path).expect("the folder of a report") {
        let client = client.expect("a readable folder").path();
        for kind in ["operations.json", "watch.json"] {
            if let Ok(text) = fs::read_to_string(client.join(kind)) {
                let name = client.join(kind).display().to_string();
                files.push(ReportFile { name, text });
            }
        }
    }
    History::read_report(&files, &name).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn samples_of_every_other_format_get_their_verdicts() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories/foreign/samples");
    let expected = fs::read_to_string(root.join("expected.tsv")).expect("it names the verdicts");
    let mut wrong = Vec::new();
    for line in expected.lines() {
        let (file, verdict) = line.split_once('\t').expect("a file and its verdict");
        let (verdict, model) = verdict.split_once('\t').unwrap_or((verdict, ""));
        let history = read(&root.join(file), WorkloadKind::named(model));
        let report = check(&history, &Options::default());
        let mut text = Vec::new();
        history.write(&mut text).expect("memory takes all");
        let converted = History::read_any(&text[..], None, file).expect("our own format");
        assert_eq!(check(&converted, &Options::default()), report, "{file}, converted");
        if report.verdict.name() != verdict {
            wrong.push(format!("{file} is {verdict}, not {:?}", report.verdict));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(expected.lines().count() >= 32, "only {} histories", expected.lines().count());
}

/// A report in which a key is put twice, and a watch flags these puts as creations or not. Another
/// watch, a range and a compaction are at a negative revision.
fn report_of_two_puts(flags: [bool; 2], with_prev_kv: bool) -> History {
    let refused = "etcdserver: mvcc: required revision has been compacted";
    let put = json!({ "Type": "put-operation", "Put": { "Key": "k" } });
    let put = json!({ "Type": "txn", "Txn": { "OperationsOnSuccess": [put] } });
    let range = json!({ "Type": "range", "Range": { "Start": "k", "Revision": -3 } });
    let compact = |at: i64| json!({ "Type": "compact", "Compact": { "Revision": at } });
    let requests = [
        (range, json!({ "Range": {}, "Revision": 1, "member-id": "8e9e" })),
        (put.clone(), json!({ "Txn": { "Results": [{}] }, "Revision": 2 })),
        (put, json!({ "Txn": { "Results": [{}] }, "Revision": 3 })),
        (compact(-2), json!({ "ClientError": refused })),
        (compact(3), json!({ "Revision": -1 })),
    ];
    let requests = (1..).step_by(2).zip(requests).map(|(at, (input, output))| {
        json!({ "ClientId": 1, "Input": input, "Call": at, "Output": output, "Return": at + 1 })
            .to_string()
    });
    let events = [0, 1].map(|at| json!({ "Type": "put-operation", "Key": "k", "Revision": at + 2, "IsCreate": flags[at] }));
    let watch = |from: i64, told| {
        let request = json!({ "Key": "k", "Revision": from, "WithPrevKV": with_prev_kv });
        json!({ "Request": request, "Responses": [told] }).to_string()
    };
    let watches = watch(2, json!({ "Events": events, "Revision": 3, "Time": 20 }))
        + &watch(-70, json!({ "Error": refused, "Time": 1 }));
    let files =
        [("client-1/operations.json", requests.collect()), ("client-1/watch.json", watches)];
    History::read_report(
        &files.map(|(name, text)| ReportFile { name: name.into(), text }),
        "a report",
    )
    .expect("a report")
}

#[test]
fn a_watch_in_a_report_flags_creations_and_nothing_else() {
    for (with_prev_kv, window) in [(false, 1), (false, 100), (true, 1), (true, 100)] {
        let options = Options { window, ..Options::default() };
        let right = report_of_two_puts([true, false], with_prev_kv);
        assert_eq!(check(&right, &options).verdict, Verdict::Valid);
        let order = certify(&right, &Verdict::Valid, &options, |_| true).expect("an order");
        assert_eq!(Verifier::of(&right).verify(&order), Ok(()));
        for flags in [[false, false], [true, true]] {
            let wrong = report_of_two_puts(flags, with_prev_kv);
            assert_eq!(check(&wrong, &options).verdict.name(), "invalid", "{flags:?}");
            assert!(Verifier::of(&wrong).verify(&order).is_err(), "{flags:?}");
        }
    }
}

/// An operation on a set of small numbers, which are its bits.
#[derive(Debug)]
struct SetOp {
    invoked: usize,
    /// `None` if the outcome is unknown.
    completed: Option<usize>,
    adds: u8,
    /// The set that a read returned.
    saw: Option<u8>,
}

/// Whether some order explains all reads, found by trying all.
fn has_order(operations: &[SetOp], placed: u8, set: u8) -> bool {
    let waits = |i: usize| placed & (1 << i) == 0;
    let all = 0..operations.len();
    if all.clone().all(|i| !waits(i) || operations[i].completed.is_none()) {
        return true;
    }
    all.clone().filter(|&i| waits(i)).any(|i| {
        let operation = &operations[i];
        let is_first = all.clone().filter(|&other| waits(other)).all(|other| {
            operations[other].completed.is_none_or(|completed| completed > operation.invoked)
        });
        let fits = operation.saw.is_none_or(|saw| saw == set);
        is_first && fits && has_order(operations, placed | 1 << i, set | operation.adds)
    })
}

/// As Jepsen writes it, each operation by a process of its own.
fn edn(operations: &[SetOp]) -> String {
    let mut text = String::new();
    for time in 0..2 * operations.len() {
        for (process, operation) in operations.iter().enumerate() {
            let is_invocation = operation.invoked == time;
            if !is_invocation && operation.completed != Some(time) {
                continue;
            }
            let kind = if is_invocation { "invoke" } else { "ok" };
            let _ = write!(text, "{{:process {process}, :type :{kind}, ");
            let _ = match operation.saw {
                None => writeln!(text, ":f :add, :value {}}}", operation.adds.trailing_zeros()),
                Some(_) if is_invocation => writeln!(text, ":f :read, :value nil}}"),
                Some(saw) => {
                    let elements = (0..8).filter(|bit| saw & (1 << bit) != 0);
                    let elements: Vec<String> = elements.map(|bit| bit.to_string()).collect();
                    writeln!(text, ":f :read, :value #{{{}}}}}", elements.join(" "))
                }
            };
        }
    }
    text
}

#[test]
fn a_set_as_text_is_valid_just_when_some_order_explains_its_reads() {
    let mut random = Random::new(1);
    let mut counts = [0, 0];
    let cases = size(2_000, 20_000);
    for _ in 0..cases {
        let number = 2 + random.below(5) as usize;
        let mut times: Vec<usize> = (0..2 * number).collect();
        let mut operations = Vec::new();
        let mut all = 0;
        for _ in 0..number {
            let mut take = || times.remove(random.below(times.len().min(5) as u64) as usize);
            let (one, other) = (take(), take());
            let (invoked, completed) = (one.min(other), Some(one.max(other)));
            let mut operation = SetOp { invoked, completed, adds: 0, saw: None };
            if random.percent(50) {
                operation.saw = Some(random.below(8) as u8 & (all | random.below(8) as u8));
            } else {
                operation.adds = 1 << u8::count_ones(all);
                all |= operation.adds;
                operation.completed = completed.filter(|_| random.percent(80));
            }
            operations.push(operation);
        }
        if all == 0 {
            // Without an element nothing shows that it is a set.
            continue;
        }
        let expected = has_order(&operations, 0, 0);
        let text = edn(&operations);
        let history = History::read_any(text.as_bytes(), None, "a set").expect("a history");
        let verdict = check(&history, &Options::default()).verdict;
        assert_eq!(verdict == Verdict::Valid, expected, "{verdict:?}:\n{text}");
        counts[usize::from(expected)] += 1;
    }
    let [invalid, valid] = counts;
    assert!(invalid > cases / 20 && valid > cases / 20, "{invalid} invalid, {valid} valid");
}
