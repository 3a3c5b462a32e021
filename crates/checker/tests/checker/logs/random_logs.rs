//! Concurrent clients of a correct log never raise an alarm, and one corrupted answer always does.

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::common::Random;
use crate::common::edn_scripts::outcome;

const KEYS: usize = 3;
const CLIENTS: usize = 4;

/// An offset and a value.
type Entry = (u64, u64);

#[derive(Clone)]
enum Call {
    Send { key: usize, entry: Entry },
    Poll(BTreeMap<usize, Vec<Entry>>),
    Assign(Vec<usize>),
}

#[derive(Clone)]
struct Operation {
    process: usize,
    call: Call,
    outcome: &'static str,
    invoked: u64,
    completed: u64,
}

#[derive(Default)]
struct Client {
    process: usize,
    /// The index of the next entry of each assigned key.
    positions: BTreeMap<usize, usize>,
    busy_until: u64,
}

/// Each operation takes effect at one moment of its interval. Offsets are sparse, polls lag, and a
/// client is replaced after an unknown outcome. The last operation polls everything.
fn correct_run(random: &mut Random) -> Vec<Operation> {
    let mut logs: [Vec<Entry>; KEYS] = Default::default();
    let mut clients: Vec<_> =
        (0..CLIENTS).map(|process| Client { process, ..Client::default() }).collect();
    let mut operations = Vec::new();
    for now in (1..=60).map(|step| 10 * step) {
        let client = &mut clients[random.below(CLIENTS as u64) as usize];
        if client.busy_until >= now {
            continue;
        }
        let outcome = *["fail", "info"].get(random.below(12) as usize).unwrap_or(&"ok");
        let has_effect = outcome == "ok" || outcome == "info" && random.below(2) == 0;
        let call = match random.below(8) {
            0..4 => {
                let key = random.below(KEYS as u64) as usize;
                let entry = (logs[key].last().map_or(0, |it| it.0) + 1 + random.below(3), now);
                logs[key].extend(has_effect.then_some(entry));
                Call::Send { key, entry }
            }
            4..7 => {
                let advance = |(key, position): (&usize, &mut usize)| {
                    let rest = &logs[*key][*position..];
                    let count = if has_effect { random.below(rest.len() as u64 + 1) } else { 0 };
                    *position += count as usize;
                    (*key, rest[..count as usize].to_vec())
                };
                Call::Poll(client.positions.iter_mut().map(advance).collect())
            }
            _ => {
                let keys: Vec<_> = (0..KEYS).filter(|_| random.below(3) > 0).collect();
                if has_effect {
                    client.positions.retain(|key, _| keys.contains(key));
                    for key in &keys {
                        let committed = random.below(logs[*key].len() as u64 + 1) as usize;
                        client.positions.entry(*key).or_insert(committed);
                    }
                }
                Call::Assign(keys)
            }
        };
        let invoked = now.saturating_sub(random.below(30)).max(client.busy_until + 1);
        let completed = now + 1 + random.below(30);
        operations.push(Operation { process: client.process, call, outcome, invoked, completed });
        client.busy_until = completed;
        if outcome == "info" {
            *client = Client { process: client.process + CLIENTS, ..Client::default() };
        }
    }
    let call = Call::Poll(logs.into_iter().enumerate().collect());
    operations.push(Operation { process: 999, call, outcome: "ok", invoked: 900, completed: 901 });
    operations
}

fn edn(operations: &[Operation]) -> String {
    let mut events = Vec::new();
    for Operation { process, call, outcome, invoked, completed } in operations {
        let (f, asked, answer) = match call {
            Call::Send { key, entry: (offset, value) } => (
                "send",
                format!("[[:send \"{key}\" {value}]]"),
                format!("[[:send \"{key}\" [{offset} {value}]]]"),
            ),
            Call::Poll(logs) => {
                let mut text = String::new();
                for (key, entries) in logs {
                    let pairs: Vec<_> = entries.iter().map(|it| [it.0, it.1]).collect();
                    _ = write!(text, "\"{key}\" {pairs:?} ");
                }
                ("poll", "[[:poll]]".to_owned(), format!("[[:poll {{{text}}}]]"))
            }
            Call::Assign(keys) => {
                let keys = format!("{:?}", keys.iter().map(usize::to_string).collect::<Vec<_>>());
                ("assign", keys.clone(), keys)
            }
        };
        let answer = if *outcome == "ok" { &answer } else { &asked };
        for (time, kind, value) in
            [(2 * invoked, "invoke", &asked), (2 * completed + 1, *outcome, answer)]
        {
            events.push((
                time,
                format!("{{:type :{kind}, :process {process}, :f :{f}, :value {value}}}\n"),
            ));
        }
    }
    events.sort();
    events.into_iter().map(|(_, line)| line).collect()
}

/// Changes the entries that polls return of `key`: those of the last poll, or of all.
fn change_polls(operations: &mut [Operation], key: usize, change: impl Fn(&mut Vec<Entry>)) {
    for operation in operations {
        if let Call::Poll(logs) = &mut operation.call {
            logs.entry(key).and_modify(&change);
        }
    }
}

#[test]
fn a_correct_log_is_valid_and_each_corruption_is_named() {
    let mut random = Random::new(1);
    for _ in 0..50 {
        let correct = correct_run(&mut random);
        assert_eq!(outcome(&edn(&correct)), "valid", "{}", edn(&correct));

        let sends = correct.iter().enumerate().filter_map(|(at, it)| match it.call {
            Call::Send { key, entry } if it.outcome == "ok" => Some((at, key, entry)),
            _ => None,
        });
        let sends: Vec<_> = sends.collect();
        let (at, key, entry) = sends[random.below(sends.len() as u64) as usize];
        let last = correct.len() - 1;
        let expect = |names: &[&str], corrupt: &dyn Fn(&mut [Operation])| {
            let mut operations = correct.clone();
            corrupt(&mut operations);
            let found = outcome(&edn(&operations));
            assert!(
                names.iter().any(|it| found.contains(it)),
                "{names:?}: {found}\n{}",
                edn(&operations)
            );
        };
        expect(&["1 lost-write", "1 unseen"], &|all| {
            change_polls(all, key, |log| log.retain(|it| *it != entry));
        });
        expect(&[" G1a"], &|all| all[at].outcome = "fail");
        expect(&["1 G1c-realtime"], &|all| {
            all[at] = Operation { process: 998, invoked: 950, completed: 951, ..all[at].clone() };
        });
        expect(&["1 duplicate"], &|all| {
            change_polls(&mut all[last..], key, |log| log.push((1000, entry.1)));
        });
        expect(&["1 unexpected-value"], &|all| {
            change_polls(&mut all[last..], key, |log| log.push((1000, 7)));
        });
        expect(&["1 int-nonmonotonic-poll"], &|all| {
            change_polls(&mut all[last..], key, |log| log.push(entry));
        });
        if let Some((_, _, other)) = sends.iter().find(|it| it.1 == key && it.0 != at) {
            expect(&["1 inconsistent-offsets"], &|all| {
                all[at].call = Call::Send { key, entry: (other.0, entry.1) };
            });
        }
    }
}
