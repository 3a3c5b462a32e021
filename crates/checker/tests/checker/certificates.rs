//! The verifier accepts the evidence for the verdicts on the corpus, and no other.

use std::path::Path;

use quorate_checker::{Options, Verdict, certify, check};
use quorate_history::{Certificate, Effect, EtcdOp, EventKind, History, Model, Op, Step};
use quorate_verifier::Verifier;

/// The histories in a folder of the corpus, with their names.
fn histories(folder: &str) -> Vec<(String, History)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories").join(folder);
    let files = std::fs::read_dir(&folder).expect("the corpus has a folder for each verdict");
    let mut histories = Vec::new();
    for file in files {
        let path = file.expect("a readable folder").path();
        let text = std::fs::read(&path).expect("a readable file");
        let name = path.display().to_string();
        let history = History::read(&text[..]).unwrap_or_else(|error| panic!("{name}: {error}"));
        histories.push((name, history));
    }
    histories
}

#[test]
fn every_valid_history_is_proved_valid_and_nothing_in_it_is_a_contradiction() {
    for (name, history) in histories("valid") {
        let certificate = certify(&history, &Verdict::Valid, &Options::default(), |_| true);
        let certificate = certificate.unwrap_or_else(|| panic!("{name}: no certificate"));
        let verifier = Verifier::of(&history);
        assert_eq!(verifier.verify(&certificate), Ok(()), "{name}: {certificate:?}");
        let ids = history.events().iter().filter_map(|event| match event.kind {
            EventKind::Operation { id, step: Step::Invoke(_), .. } => Some(id),
            _ => None,
        });
        let all = Certificate::Invalid { operations: ids.collect() };
        assert!(verifier.verify(&all).is_err(), "{name}");
    }
}

#[test]
fn an_order_that_lacks_an_answered_operation_or_has_one_twice_is_refused() {
    let mut refused = 0;
    for (name, history) in histories("valid") {
        let certificate = certify(&history, &Verdict::Valid, &Options::default(), |_| true);
        let Some(Certificate::Valid { order }) = certificate else { panic!("{name}: no order") };
        let verifier = Verifier::of(&history);
        // Compactions and auth operations are not in the order.
        let is_free = |op: &Op| {
            matches!(
                op,
                Op::Etcd(EtcdOp::Compact { .. } | EtcdOp::Auth(_) | EtcdOp::Authenticate { .. })
            )
        };
        let (mut free, mut answered) = (Vec::new(), Vec::new());
        for event in history.events() {
            match &event.kind {
                EventKind::Operation { id, step: Step::Invoke(op), .. } if is_free(op) => {
                    free.push(*id);
                }
                EventKind::Operation { id, step: Step::Ok(_), .. } if !free.contains(id) => {
                    answered.push(Effect::Operation(*id));
                }
                _ => {}
            }
        }
        for effect in answered.into_iter().filter(|effect| order.contains(effect)) {
            let without = order.iter().copied().filter(|other| *other != effect).collect();
            let twice = order.iter().copied().chain([effect]).collect();
            for order in [without, twice] {
                let wrong = Certificate::Valid { order };
                assert!(verifier.verify(&wrong).is_err(), "{name}: {effect:?} in {wrong:?}");
                refused += 1;
            }
        }
    }
    assert!(refused > 100, "only {refused} wrong orders were tried");
}

#[test]
fn no_order_explains_progress_from_before_a_watchs_start() {
    let read = |progress: u64| {
        let text = format!(
            r#"{{"format":"quorate-history","version":1,"model":"etcd","source":{{}}}}
{{"time":1,"client":1,"id":1,"type":"invoke","op":{{"f":"watch","key":"a","start":3,"progress":true}}}}
{{"time":2,"client":2,"id":2,"type":"invoke","op":{{"f":"put","key":"b","value":"1"}}}}
{{"time":3,"client":2,"id":2,"type":"ok","result":{{"revision":2}}}}
{{"time":4,"client":1,"id":1,"type":"watch","result":{{"revision":{progress},"progress":true}}}}"#
        );
        quorate_history::History::read(text.as_bytes()).expect("it is a history")
    };
    let order =
        certify(&read(2), &Verdict::Valid, &Options::default(), |_| true).expect("it has one");
    assert!(Verifier::of(&read(2)).verify(&order).is_ok());
    assert!(Verifier::of(&read(1)).verify(&order).is_err());
}

#[test]
fn an_order_of_an_invalid_history_is_refused() {
    for (name, history) in histories("invalid") {
        let Verdict::Invalid(violation) = check(&history, &Options::default()).verdict else {
            panic!("{name} is not invalid");
        };
        let order = Certificate::Valid { order: Vec::new() };
        let verifier = Verifier::of(&history);
        assert!(verifier.verify(&order).is_err(), "{name}");
        if history.model() != Model::Etcd {
            let accepts = |proof: &Certificate| verifier.verify(proof).is_ok();
            let verdict = Verdict::Invalid(violation);
            let certificate = certify(&history, &verdict, &Options::default(), accepts);
            assert!(certificate.is_some(), "{name}: no few answers refute it");
        }
    }
}
