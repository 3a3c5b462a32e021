//! Each type of operations reaches its checker, which accepts right answers and refuses wrong ones.

use quorate_testing::require;

use crate::package::Package;

/// One client keeps the data itself. With the change `forgetful`, it loses them after each operation.
mod samples {
    use std::collections::BTreeMap;
    use std::net::TcpListener;
    use std::time::Duration;

    use quorate_harness::faults::Kind;
    use quorate_harness::operations::{Answer, CasRegister, Consistency, Counter, Log, Operation};
    use quorate_harness::operations::{Register, Set, Step, Text, Transaction, UniqueId};
    use quorate_harness::{Cluster, Result};

    use crate::package::has;

    type Lists = BTreeMap<String, Vec<i64>>;

    fn cluster<O: Operation + 'static, S: Default + 'static>(
        perform: fn(&mut S, O) -> Result<Answer>,
    ) -> Cluster<'static> {
        let is_forgetful = has("forgetful");
        let mut state = S::default();
        Cluster::new()
            .nodes(1, |node| Ok(TcpListener::bind((node.address(), 7000))?.accept().map(drop)?))
            .clients(1, move |_| {
                move |operation| match is_forgetful {
                    true => perform(&mut S::default(), operation),
                    false => perform(&mut state, operation),
                }
            })
            .length(Duration::from_millis(300))
            .think(Duration::from_millis(20))
            .setting("nodes.coverage", false)
            .setting("control", "skip")
            .known_failure("no-requests")
            .no_faults()
            .without([Kind::Stall])
            .runs(2)
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_cas() {
        cluster(|values: &mut BTreeMap<String, i64>, operation| match operation {
            CasRegister::Plain(Register::Read { key, reply }) => {
                reply.ok(values.get(&key).copied())
            }
            CasRegister::Plain(Register::Write { key, value, reply }) => {
                values.insert(key, value);
                reply.ok(())
            }
            CasRegister::CompareAndSet { key, old, new, reply } => {
                let value = values.get_mut(&key).filter(|value| **value == old);
                reply.ok(value.map(|value| *value = new).is_some())
            }
        })
        .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_text() {
        cluster(|values: &mut BTreeMap<String, String>, operation| match operation {
            Text::Get { key, reply } => reply.ok(values.entry(key).or_default().clone()),
            Text::Put { key, value, reply } => {
                values.insert(key, value);
                reply.ok(())
            }
            Text::Append { key, value, reply } => {
                *values.entry(key).or_default() += &value;
                reply.ok(())
            }
        })
        .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_transactions() {
        cluster(|lists: &mut Lists, Transaction { steps, reply }| {
            let mut read = Vec::new();
            for step in steps {
                match step {
                    Step::Read { key } => read.push(lists.entry(key).or_default().clone()),
                    Step::Append { key, element } => lists.entry(key).or_default().push(element),
                }
            }
            reply.ok(read)
        })
        .consistency(Consistency::StrictSerializable)
        .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_logs() {
        cluster(|logs: &mut Lists, operation| match operation {
            Log::Send { log, message, reply } => {
                let messages = logs.entry(log).or_default();
                messages.push(message);
                reply.ok(messages.len() as u64 - 1)
            }
            Log::Poll { offsets, reply } => {
                let polled = offsets.into_iter().map(|(log, first)| {
                    let messages = (0..).zip(logs.get(&log).cloned().unwrap_or_default());
                    (log, messages.skip(first as usize).collect())
                });
                reply.ok(polled.collect())
            }
        })
        .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_set() {
        cluster(|elements: &mut Vec<i64>, operation| match operation {
            Set::Add { element, reply } => {
                elements.push(element);
                reply.ok(())
            }
            Set::Read { reply } => reply.ok(elements.clone()),
        })
        .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_counter() {
        cluster(|sum: &mut i64, operation| match operation {
            Counter::Add { delta, reply } => {
                *sum += delta;
                reply.ok(())
            }
            Counter::Read { reply } => reply.ok(*sum),
        })
        .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn workload_of_ids() {
        cluster(|last: &mut u32, UniqueId { reply }| {
            *last += 1;
            reply.ok(last.to_string())
        })
        .run();
    }
}

/// This also runs the samples side by side, on libtest's threads.
#[test]
fn right_answers_pass_and_wrong_ones_fail() {
    let mut package = require!(Package::new());
    package.test("workload_of_").assert_passes_with(&["7 passed"]);
    package.rebuild_with("forgetful");
    package.test("workload_of_").assert_fails_with(&["0 passed; 7 failed"]);
    assert_eq!(package.saved_failures(), 7);
}
