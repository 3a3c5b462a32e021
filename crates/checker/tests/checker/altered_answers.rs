//! Alters one field of one answer in valid etcd histories. The report has to name that answer,
//! alone or among those that contradict each other.

use std::num::NonZeroU64;

use quorate_checker::{Options, Random, Verdict, Workload, check, longest_valid_prefix};
use quorate_history::{History, Model, OperationId, write_event, write_header};
use quorate_testing::size;
use serde_json::{Value as Json, json};

fn below(random: &mut Random, bound: usize) -> usize {
    (random.next() % bound as u64) as usize
}

/// All fields of an answer that a store may get wrong.
fn fields<'j>(json: &'j mut Json, found: &mut Vec<&'j mut Json>) {
    match json {
        Json::Object(object) => {
            let told =
                object.iter_mut().filter(|(name, _)| !["member", "term"].contains(&&name[..]));
            told.for_each(|(_, field)| fields(field, found));
        }
        Json::Array(all) => all.iter_mut().for_each(|one| fields(one, found)),
        Json::Null => {}
        leaf => found.push(leaf),
    }
}

/// Alters one field of one answer of a generated history.
fn altered(workload: &Workload, random: &mut Random) -> (History, OperationId, String) {
    let mut text = Vec::new();
    write_header(&mut text, &workload.header()).expect("a vector takes everything");
    for event in workload.events() {
        write_event(&mut text, &event).expect("a vector takes everything");
    }
    let text = String::from_utf8(text).expect("JSON is text");
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    loop {
        let at = below(random, lines.len());
        let mut event: Json = serde_json::from_str(&lines[at]).expect("it was just written");
        if event["type"] != "ok" && event["type"] != "watch" {
            continue;
        }
        let mut found = Vec::new();
        fields(&mut event["result"], &mut found);
        if found.is_empty() {
            continue;
        }
        let field = below(random, found.len());
        let field = &mut *found[field];
        let before = field.clone();
        *field = match &before {
            Json::Bool(is_true) => json!(!is_true),
            Json::Number(number) => {
                let by = [-2, -1, 1, 2][below(random, 4)];
                json!((number.as_i64().expect("it is small") + by).max(0))
            }
            Json::String(_) if random.next().is_multiple_of(2) => json!("nonsense"),
            _ => json!(format!("v{}", 1 + below(random, 300))),
        };
        if *field == before {
            continue;
        }
        let what = format!("{before} → {field}");
        let id = OperationId(event["id"].as_u64().expect("an answer has an id"));
        lines[at] = event.to_string();
        let history = History::read(lines.join("\n").as_bytes());
        // Some alterations make an answer that cannot be read.
        if let Ok(history) = history {
            return (history, id, format!("line {}: {what}", at + 1));
        }
        lines = text.lines().map(str::to_owned).collect();
    }
}

#[test]
fn the_report_names_the_altered_answer() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    let options = Options::default();
    let (mut invalid, mut unnamed) = (0, Vec::new());
    let histories = size(40, 400);
    for seed in 0..histories {
        let workload = Workload {
            model: Model::Etcd,
            operations: 300,
            clients: count([3, 10, 20][seed as usize % 3]),
            keys: count([1, 4, 8][seed as usize / 3 % 3]),
            unknown_ppm: [0, 50_000, 100_000, 200_000][seed as usize % 4],
            values: None,
            leases: seed % 5 == 0,
            watches: u64::from(seed % 7 == 0),
            seed,
        };
        let (history, altered, what) = altered(&workload, &mut Random::new(seed));
        let Verdict::Invalid(violation) = check(&history, &options).verdict else { continue };
        invalid += 1;
        let found = longest_valid_prefix(&history, &violation, &options).expect("it is small");
        if !found.violation.operations.contains(&altered) {
            unnamed.push(format!("seed {seed}, operation {altered}, {what}: {}", found.violation));
        }
    }
    assert!(invalid > histories * 9 / 10, "only {invalid} were invalid");
    assert!(unnamed.is_empty(), "{} of {invalid}: {unnamed:#?}", unnamed.len());
}
