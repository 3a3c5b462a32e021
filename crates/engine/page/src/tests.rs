use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use quorate_history::History;
use serde_json::{Value, json};

use super::*;

const HISTORY: &str = r#"{"format":"quorate-history","version":1,"model":"register","source":{}}
{"time":10,"client":1,"id":1,"type":"invoke","op":{"f":"write","key":"x","value":1}}
{"time":20,"client":2,"id":2,"type":"invoke","op":{"f":"read","key":"x"}}
{"time":25,"type":"fault","fault":{"kind":"crash","node":1,"down_for_ns":40}}
{"time":30,"client":1,"id":1,"type":"ok","result":{}}
{"time":40,"client":2,"id":2,"type":"ok","result":{"value":7}}
"#;

/// The data that the page's script reads.
pub(crate) fn data(page: &[u8]) -> Value {
    let page = str::from_utf8(page).expect("it is text");
    let (_, data) = page.split_once("id=\"data\">").expect("it has data");
    let (data, _) = data.split_once("</script>").expect("they end");
    let packed = STANDARD.decode(data).expect("it is base64");
    let mut text = String::new();
    GzDecoder::new(&packed[..]).read_to_string(&mut text).expect("it is packed");
    serde_json::from_str(&text).expect("it is JSON")
}

#[test]
fn a_page_has_operations_faults_members_and_what_is_wrong() {
    let history = History::read(HISTORY.as_bytes()).expect("it is one");
    let trace = [
        json!({"time": 0, "event": "boot", "node": 0, "state": {"role": "follower", "term": 1}}),
        json!({"time": 5, "event": "timer", "node": 0, "state": {"role": "leader", "term": 2, "commit": 3}}),
        json!({"time": 9, "event": "crash", "node": 0}),
        json!({"time": 9, "event": "timer", "node": 4, "state": {"client": 1}}),
    ];
    let finding = Finding {
        sentences: vec!["Client 2 read 7 </script>".to_owned()],
        operations: vec![OperationId(1), OperationId(2)],
        wrong: Some(OperationId(2)),
        valid_until: Some(40),
        ..Finding::default()
    };
    let page = Page {
        title: "a <b>".to_owned(),
        history: &history,
        finding: Some(finding),
        trace: &trace,
    };
    let mut written = Vec::new();
    page.write(&mut written).expect("there is space");
    let data = data(&written);
    assert_eq!(data["operations"]["after"], json!([10, 10]));
    assert_eq!(data["operations"]["took"], json!([20, 20]));
    assert_eq!(data["texts"], json!(["write 1", "read 7"]), "there is one key");
    assert_eq!(data["finding"]["wrong"], 1);
    assert_eq!(data["faults"], json!([{"from": 25, "to": 65, "text": "crash n1"}]));
    let members = data["members"].as_array().expect("a list");
    assert_eq!(members.len(), 1, "clients are none");
    assert_eq!(members[0]["roles"], json!([[0, "follower"], [5, "leader"], [9, "down"]]));
    assert_eq!(members[0]["terms"], json!([[0, 1], [5, 2]]));
    let diagram = &data["diagram"];
    assert_eq!(diagram["lanes"], json!(["n0", "n4"]));
    let run = &diagram["runs"][0];
    assert_eq!(run["rows"]["lane"], json!([0, 0, 0, 1]));
    assert!(run["cause"].as_array().expect("a list").contains(&json!([2, "n0 crashes"])));
    let leads = json!({"kind": "leader", "from": 1, "to": 2, "lanes": [0]});
    let is_down = json!({"kind": "down", "from": 2, "to": 4, "lanes": [0]});
    assert_eq!(run["periods"], json!([leads, is_down]));
    let text = String::from_utf8(written).expect("it is text");
    assert!(text.contains("<title>a &lt;b&gt;</title>"), "the title is text");
    assert!(!text.contains("http://") && !text.contains("https://"), "it needs no network");
}

#[test]
fn a_page_without_its_data_is_small() {
    let own = [
        space_time_diagram::SCRIPT,
        include_str!("diagram/diagram.css"),
        include_str!("page.html"),
        include_str!("page.css"),
        include_str!("timeline.js"),
    ];
    assert!(own.iter().map(|part| part.len()).sum::<usize>() < 100_000);
}

#[test]
fn a_page_shows_the_operations_of_logs_without_their_encoding() {
    let edn = "{:process 0 :type :invoke :f :assign :value [1 2]}
        {:process 0 :type :ok :f :assign :value [1 2]}
        {:process 0 :type :invoke :f :txn :value [[:send 1 3] [:poll]]}
        {:process 0 :type :ok :f :txn :value [[:send 1 [7 3]] [:poll {2 [[0 5] [1 6]]}]]}
        {:process 0 :type :invoke :f :send :value [[:send 2 4]]}";
    let history = History::read_any(edn.as_bytes(), None, "a log").expect("it is one");
    let page = Page { title: String::new(), history: &history, finding: None, trace: &[] };
    let mut written = Vec::new();
    page.write(&mut written).expect("there is space");
    assert_eq!(
        data(&written)["texts"],
        json!([
            "assign 1 2",
            "send 1 3 → offset 7 | poll → 2: 5 at 0, 6 at 1",
            "send 2 4, no answer"
        ])
    );
}

#[test]
fn a_page_has_the_twin_from_where_the_runs_part_until_soon_after_the_failure() {
    let history = History::read(HISTORY.as_bytes()).expect("it is one");
    let tick = |step: u64| {
        let mut event = TraceEvent::of_node(step * 1_000, step, 0, trace::Kind::Run);
        event.output.push(trace::Output::Stdout(format!("tick {step}")));
        event
    };
    let passing = Vec::from_iter((0..1_000).map(tick));
    let mut failing = passing[..=120].to_vec();
    failing[100] = TraceEvent::of_node(100_000, 100, 0, trace::Kind::Crash);
    let finding = Finding::of_violation("Lost", "something is missing", Some(120_000));
    let mut run = TracedRun::new("", &history, &failing, Some(finding));
    run.twin = Some(Twin { without: "the crash", history: &history, events: &passing });
    let mut written = Vec::new();
    run.write_page(&mut written).expect("there is space");

    let diagram = &data(&written)["diagram"];
    assert_eq!(diagram["parting"], json!({"without": "the crash", "is_cut": true}));
    assert_eq!(diagram["runs"][0]["shared"], 100);
    assert_eq!(diagram["runs"][0]["only"][0], 100);
    let rows = diagram["runs"][1]["rows"]["text"].as_array().expect("a list");
    let text = |index: &Value| diagram["texts"][index.as_u64().expect("a number") as usize].clone();
    let expected = Vec::from_iter((100..=122).map(|step| format!("tick {step}")));
    assert_eq!(Vec::from_iter(rows.iter().map(text)), expected);
}
