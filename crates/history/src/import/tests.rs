//! Tests the results and the errors of imports. Verdicts on whole foreign histories are in the
//! checker's tests.

use proptest::prelude::*;

use crate::{FileFormat, History, Model, ReportFile};

fn read(format: Option<FileFormat>, text: &str) -> Result<History, String> {
    History::read_any(text.as_bytes(), format, "a file").map_err(|error| error.to_string())
}

/// The history in our own format, without its header.
fn lines(history: &History) -> String {
    let mut text = Vec::new();
    history.write(&mut text).expect("writing to a Vec cannot fail");
    let text = String::from_utf8(text).expect("JSON is UTF-8");
    text.split_once('\n').expect("a header").1.to_owned()
}

#[test]
fn the_format_is_told_by_the_content() {
    for (format, model, text) in [
        (
            FileFormat::JepsenLog,
            Model::Register,
            "INFO  jepsen.core - hello\nINFO  jepsen.util - 0\t:invoke\t:read\tnil\n",
        ),
        (
            FileFormat::JepsenLog,
            Model::Register,
            "2024-01-01 INFO [worker 0] jepsen.util: 0 :invoke :read nil",
        ),
        (
            FileFormat::JepsenEdn,
            Model::Register,
            "\n; a comment\n[{:process 0 :type :invoke :f :read}]",
        ),
        (FileFormat::JepsenEdn, Model::Kv, "{:type :invoke, :f :add, :value 1, :process 0}"),
        (
            FileFormat::JepsenEdn,
            Model::Kv,
            "#jepsen.history.Op{:type :invoke, :process 0, :f :txn, :value [[:r 1 nil]]}",
        ),
        (
            FileFormat::PorcupineKv,
            Model::Kv,
            "{:process 0, :type :invoke, :f :get, :key \"0\", :value nil}\r\n",
        ),
    ] {
        let history = read(None, text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!((history.model(), history.operations()), (model, 1), "{text}");
        let source = &history.header().source;
        assert_eq!(source["format"], format.name(), "{text}");
        assert_eq!(source["file"], "a file", "{text}");
        assert_eq!(read(Some(format), text), Ok(history), "{text}");
    }
    let own =
        "{\"format\":\"quorate-history\",\"version\":1,\"model\":\"kv\",\"source\":{\"seed\":1}}\n";
    let history = read(None, own).expect("our own header");
    assert_eq!(history.header().source["seed"], 1, "it stays as it is");
}

#[test]
fn a_log_becomes_a_register_whose_failed_swaps_lost() {
    let log = "INFO  jepsen.util - 0\t:invoke\t:write\t3\r\n\
               INFO  jepsen.util - :nemesis\t:info\t:start\tnil\r\n\
               WARN  jepsen.core - jepsen.util is not what this line is from\r\n\
               INFO  jepsen.util - 0\t:info\t:write\t:timed-out\r\n\
               \r\n\
               INFO  jepsen.util - 0   :invoke :cas    [3 4]\r\n\
               INFO  jepsen.util - 0   :fail   :cas    [3 4]\r\n\
               INFO  jepsen.util - 1   :invoke :read   nil\r\n\
               INFO  jepsen.util - 1   :fail   :read   :timed-out\r\n";
    let expected = r#"{"time":1,"client":0,"id":1,"type":"invoke","op":{"f":"write","key":"register","value":3}}
{"time":2,"type":"note","note":":nemesis\t:info\t:start\tnil"}
{"time":4,"client":0,"id":1,"type":"info","error":":timed-out"}
{"time":6,"client":0,"id":2,"type":"invoke","op":{"f":"cas","key":"register","old":3,"new":4}}
{"time":7,"client":0,"id":2,"type":"ok","result":{"succeeded":false}}
{"time":8,"client":1,"id":3,"type":"invoke","op":{"f":"read","key":"register"}}
{"time":9,"client":1,"id":3,"type":"fail","error":":timed-out"}
"#;
    assert_eq!(lines(&read(None, log).expect("a log")), expected);
}

/// What Jepsen may print as the error of an operation.
const ERRORS: [&str; 8] = [
    "indeterminate: expected ) but got \"]\\q",
    "[:no-leader term 4; try n2 {",
    "indeterminate: throw+: {:type :fail :reason :busy}",
    "#object[java.net.SocketException 0x5e \"reset\"]\tat last",
    "#error {\n :cause \"closed\"\n :via\n [{:type java.io.IOException}]}",
    "timeout\n\tat jepsen.util$retry.invoke(util.clj:9)\n\tat jepsen.print.Op 7 :ok :read 1",
    "gave up in jepsen.util: 7 :ok :read 1",
    "the server has sent:\n7 :ok :read 1",
];

fn kinds_of_events(history: &History) -> String {
    let lines = lines(history);
    let events = lines.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    Vec::from_iter(events.map(|event| event["type"].as_str().unwrap().to_owned())).join(" ")
}

#[test]
fn each_kind_of_log_is_read_whatever_its_errors_contain() {
    let as_json = |event: &str| {
        let time = "2031-05-06T07:08:09.010Z";
        serde_json::json!({ "@timestamp": time, "logger_name": "jepsen.print", "message": event })
            .to_string()
    };
    let layouts: [&dyn Fn(&str) -> String; 5] = [
        &str::to_owned,
        &|event| format!("2031-05-06 07:08:09,010{{GMT}}\tINFO\t[worker 1] jepsen.util: {event}"),
        &|event| format!("2031-05-06 07:08:09,010{{GMT}}\tINFO\t[worker 1] jepsen.print: {event}"),
        &|event| format!("INFO [2031-05-06 07:08:09,010] worker 1 - jepsen.print {event}"),
        &as_json,
    ];
    for (layout, error) in layouts.iter().flat_map(|layout| ERRORS.map(|error| (layout, error))) {
        let events = [
            "1\t:invoke\t:write\t6".to_owned(),
            ":nemesis\t:info\t:kill\t{\"n1\" #error {\n :cause \"gone\"}}".to_owned(),
            format!("1\t:info\t:write\t6\t{error}"),
            "2\t:invoke\t:read\tnil".to_owned(),
            "2\t:ok\t:read\t6".to_owned(),
        ];
        let log = events.map(|event| layout(&event)).join("\n");
        let history = read(None, &log).unwrap_or_else(|refusal| panic!("{log}\n{refusal}"));
        assert_eq!(kinds_of_events(&history), "invoke note info invoke ok", "{log}");
    }
}

#[test]
fn a_log_may_have_a_long_beginning_and_another_encoding() {
    let mut log = b"INFO [main] jepsen.core: Running test \xa9\n".repeat(5_000);
    log.extend(b"INFO [worker 0] jepsen.print: 0\t:invoke\t:write\t\"caf\xe9\"\n");
    let history = History::read_any(&log[..], None, "a file").expect("a log");
    assert!(lines(&history).contains("caf\u{e9}"));
}

#[test]
fn a_history_in_edn_is_read_whatever_its_errors_contain() {
    let history = |error: &str| {
        format!(
            "{{:index 0, :type :invoke, :process 1, :f :write, :value 6}}\n\
             {{:index 1, :type :info, :process :nemesis, :f :kill, :value {error}}}\n\
             {{:index 2, :type :info, :process 1, :f :write, :value 6, :error {error}}}\n\
             {{:index 3, :type :invoke, :process 2, :f :read, :value nil}}\n\
             {{:index 4, :type :ok, :process 2, :f :read, :value 6}}\n"
        )
    };
    for error in [
        "#error {\n :cause \"a\"\n :via\n [{:at [a.B$c <init> \"B.java\" 7]}]}",
        "{:data {:in #'a.b/c, :of #object[a.B 0x5e \"}\"], :with #:a{:b 1}}}",
        ":no leader",
        ":expected ) but got ]",
        ":expected (",
        ":stray } here",
        "#<Socket closed; 5 \"inches>",
    ] {
        let read = read(None, &history(error)).unwrap_or_else(|it| panic!("{error}: {it}"));
        assert_eq!(kinds_of_events(&read), "invoke note info invoke ok", "{error}");
    }
    let answer_is_unreadable = history(":a").replace(":read, :value 6", ":read, :value [6");
    assert!(read(None, &answer_is_unreadable).unwrap_err().starts_with("line 5"));
    let whole = history(":no leader at all");
    let cut = &whole[..whole.rfind(" at all").unwrap()];
    assert!(read(None, cut).unwrap_err().starts_with("line 3"));
}

#[test]
fn a_failed_swap_is_no_mismatch_in_a_log_that_gives_no_errors() {
    let log = "0 :invoke :cas [nil 1]\n0 :fail :cas [nil 1]\n";
    assert_eq!(kinds_of_events(&read(None, log).unwrap()), "invoke ok");
    let log = format!("{log}0 :invoke :write 2\n0 :fail :write 2\n");
    assert_eq!(kinds_of_events(&read(None, &log).unwrap()), "invoke fail invoke fail");
}

#[test]
fn the_final_reads_of_maelstrom_are_found_in_files_that_do_not_mark_them() {
    let call =
        |process, f, value| format!("{process} :invoke :{f} {value}\n{process} :ok :{f} {value}\n");
    let workload = |text: &str| read(None, text).unwrap().header().workload().unwrap().name();
    let work = call(0, "add", "2") + &call(1, "read", "0") + &call(2, "add", "1");
    let round =
        |processes: &[u32]| String::from_iter(processes.iter().map(|it| call(*it, "read", "3")));
    assert_eq!(workload(&(work.clone() + &round(&[2, 0, 1]))), "pn-counter");
    assert_eq!(workload(&(work.clone() + &round(&[2, 0, 3]))), "counter", "1 has not read");

    let logged =
        |events: &str| String::from_iter(events.lines().map(|it| format!("jepsen.util: {it}\n")));
    let log = format!(
        "INFO [node n0] maelstrom.db: Setting up n0\n{}INFO [worker 0] a.b: Waiting for recovery...\n{}",
        logged(&work),
        logged(&round(&[0])),
    );
    assert_eq!(workload(&log), "pn-counter");
    assert_eq!(workload(&log.replace("maelstrom", "other")), "counter");
}

#[test]
fn events_without_times_of_their_own_keep_the_order_of_the_file() {
    let edn = "[{:process 0, :type :invoke, :f :write, :value [:x \"a b\"], :time 900}\
               {:process 1, :type :invoke, :f :read, :value [:x nil], :time 850}\
               {:process 1, :type :ok, :f :read, :value [:x [7 \"a b\"]], :time nil}\n\
               {:process 0, :type :fail, :f :write, :value [:x \"a b\"]}]";
    let expected = r#"{"time":900,"client":0,"id":1,"type":"invoke","op":{"f":"write","key":":x","value":"a b"}}
{"time":901,"client":1,"id":2,"type":"invoke","op":{"f":"read","key":":x"}}
{"time":902,"client":1,"id":2,"type":"ok","result":{"value":"a b"}}
{"time":903,"client":0,"id":1,"type":"fail","error":"no reason was recorded"}
"#;
    assert_eq!(lines(&read(None, edn).expect("a history")), expected);
}

#[test]
fn a_set_is_written_in_an_order_that_its_reads_agree_with() {
    let edn = "{:process 0, :type :invoke, :f :add, :value 1}
               {:process 1, :type :invoke, :f :add, :value 2}
               {:process 2, :type :invoke, :f :add, :value 3}
               {:process 3, :type :invoke, :f :read, :value nil}
               {:process 3, :type :ok, :f :read, :value #{3}}
               {:process 3, :type :invoke, :f :read, :value nil}
               {:process 3, :type :ok, :f :read, :value #{2 1 3}}";
    let text = lines(&read(None, edn).expect("a history"));
    assert!(text.contains(r#""result":{"value":"3 "}"#), "{text}");
    assert!(text.contains(r#""result":{"value":"3 1 2 "}"#), "{text}");
}

/// The operations of an import with their results, in order.
fn said(text: &str) -> Vec<String> {
    let history = read(None, text).unwrap_or_else(|error| panic!("{text}: {error}"));
    let lines = lines(&history);
    let part = |line: &str| {
        let from = line.find("\"op\":").or_else(|| line.find("\"result\":"))?;
        Some(line[from..line.len() - 1].to_owned())
    };
    lines.lines().filter_map(part).collect()
}

#[test]
fn counters_are_told_from_sets_by_what_is_read() {
    let edn = "{:process 0, :type :invoke, :f :add, :value [7 3]}
               {:process 0, :type :ok, :f :add, :value [7 3]}
               {:process 0, :type :invoke, :f :read, :value [7 nil]}
               {:process 0, :type :ok, :f :read, :value [7 3]}";
    let expected = [
        r#""op":{"f":"write","key":"7","value":0}"#,
        r#""result":{}"#,
        r#""op":{"f":"add","key":"7","value":3}"#,
        r#""result":{}"#,
        r#""op":{"f":"read","key":"7"}"#,
        r#""result":{"value":3}"#,
    ];
    assert_eq!(said(edn), expected);
    let set =
        edn.replace("[7 3]", "[7 #{3}]").replace(":add, :value [7 #{3}]", ":add, :value [7 3]");
    assert!(said(&set)[3].contains(r#""value":"3 ""#), "{:?}", said(&set));
    let down = "{:process 0, :type :invoke, :f :dec, :value nil}";
    assert_eq!(said(down)[2..], [r#""op":{"f":"add","key":"counter","value":-1}"#]);
}

#[test]
fn a_counter_starts_at_zero_unless_another_start_is_named() {
    let edn = "{:process 0, :type :invoke, :f :increment, :value 2}
               {:process 1, :type :invoke, :f :read, :value nil}
               {:process 1, :type :ok, :f :read, :value 0}";
    let start = |value: i64| format!(r#""op":{{"f":"write","key":"counter","value":{value}}}"#);
    assert_eq!(said(edn)[0], start(0));
    let history = read(None, edn).expect("a history");
    let again = history.starting_with(&5.into());
    assert_eq!(again.operations(), 3, "the first start is gone");
    assert!(lines(&again).contains(&start(5)) && !lines(&again).contains(&start(0)));
}

#[test]
fn a_lock_is_a_register_that_is_swapped_between_free_and_locked() {
    let edn = "{:process 0, :type :invoke, :f :acquire}
               {:process 0, :type :ok, :f :acquire}
               {:process 0, :type :invoke, :f :release}";
    let expected = [
        r#""op":{"f":"cas","key":"lock","old":null,"new":"locked"}"#,
        r#""result":{"succeeded":true}"#,
        r#""op":{"f":"cas","key":"lock","old":"locked","new":null}"#,
    ];
    assert_eq!(said(edn), expected);
}

#[test]
fn a_queue_has_a_register_for_each_element_and_a_drain_shows_the_missing_ones() {
    let edn = "{:process 0, :type :invoke, :f :enqueue, :value 1}
               {:process 0, :type :ok, :f :enqueue, :value 1}
               {:process 1, :type :invoke, :f :dequeue, :value nil}
               {:process 1, :type :fail, :f :dequeue, :value nil, :error :empty}
               {:process 0, :type :invoke, :f :enqueue, :value 2}
               {:process 0, :type :ok, :f :enqueue, :value 2}
               {:process 1, :type :invoke, :f :drain, :value nil}
               {:process 1, :type :ok, :f :drain, :value [1]}";
    let said = said(edn);
    let expected = [
        r#""op":{"f":"cas","key":"1","old":"queued","new":"taken"}"#,
        r#""op":{"f":"cas","key":"2","old":"queued","new":"queued"}"#,
        r#""result":{"succeeded":true}"#,
        r#""result":{"succeeded":false}"#,
    ];
    assert_eq!(said[4..], expected);
    let unknown = edn.replace(":type :fail, :f :dequeue", ":type :info, :f :dequeue");
    let unknown = self::said(&unknown);
    let by_that_one = r#""op":{"f":"cas","key":"2","old":"queued","new":"taken"}"#;
    assert_eq!(unknown[2], by_that_one, "it may have taken what the drain missed: {unknown:?}");
}

#[test]
fn a_dequeue_of_unknown_outcome_explains_one_missing_element_at_most() {
    // Which elements a dequeue is said to have taken, and which a drain to have missed.
    let taken_and_missed = |middle: &str| {
        let enqueue = |name: u32| {
            format!(
                "{{:process 0, :type :invoke, :f :enqueue, :value {name}}}
                 {{:process 0, :type :ok, :f :enqueue, :value {name}}}"
            )
        };
        let all: String = (1..=3).map(enqueue).collect();
        let said = said(&format!("{all}{middle}"));
        let number = |part: &str| said.iter().filter(|said| said.contains(part)).count();
        (number(r#""new":"taken""#), number(r#""old":"queued","new":"queued""#))
    };
    let dequeue = "{:process 1, :type :invoke, :f :dequeue, :value nil}";
    let timeout = "{:process 1, :type :info, :f :dequeue, :value nil}";
    let drain = "{:process 2, :type :invoke, :f :drain, :value nil}
                 {:process 2, :type :ok, :f :drain, :value []}";
    assert_eq!(taken_and_missed(drain), (0, 3));
    assert_eq!(taken_and_missed(&format!("{dequeue}{drain}")), (1, 3), "it is never completed");
    assert_eq!(taken_and_missed(&format!("{dequeue}{timeout}{drain}")), (1, 3));
    let two = format!("{dequeue}{timeout}{dequeue}{timeout}{drain}");
    assert_eq!(taken_and_missed(&two), (2, 3));
    let late = format!("{drain}{dequeue}{timeout}{drain}");
    assert_eq!(taken_and_missed(&late), (0, 3), "it began when they were already gone");
    let found = drain.replace("[]", "[3 2 1]");
    assert_eq!(
        taken_and_missed(&format!("{drain}{found}")),
        (3, 3),
        "they were there all the time"
    );
    let lost_drain = "{:process 1, :type :invoke, :f :drain, :value nil}";
    assert_eq!(taken_and_missed(&format!("{lost_drain}{drain}")), (0, 0), "it may have taken all");
}

#[test]
fn transactions_of_one_read_or_write_are_of_a_register() {
    let edn = "{:process 0, :type :invoke, :f :txn, :value [[:w 3 1]]}
               {:process 0, :type :ok, :f :txn, :value [[:w 3 1]]}
               {:process 0, :type :invoke, :f :txn, :value [[:r 3 nil]]}
               {:process 0, :type :ok, :f :txn, :value [[:r 3 1]]}";
    let expected = [
        r#""op":{"f":"write","key":"3","value":1}"#,
        r#""result":{}"#,
        r#""op":{"f":"read","key":"3"}"#,
        r#""result":{"value":1}"#,
    ];
    assert_eq!(said(edn), expected);
    let named = edn.replace(":w ", ":write ").replace(":r ", ":read ");
    assert_eq!(said(&named), expected, "as Knossos writes them");
}

#[test]
fn transactions_of_several_operations_are_of_texts_that_change_together() {
    let edn = "{:process 0, :type :invoke, :f :txn, :value [[:append 3 1] [:r 4 nil]]}
               {:process 0, :type :ok, :f :txn, :value [[:append 3 1] [:r 4 [7 8]]]}";
    let expected = [
        r#""op":{"f":"txn","ops":[{"f":"append","key":"3","value":"1 "},{"f":"get","key":"4"}]}"#,
        r#""result":{"responses":[{},{"value":"7 8 "}]}"#,
    ];
    assert_eq!(said(edn), expected);
    // Registers that were at 0 before anybody wrote.
    let edn = "{:process 0, :type :invoke, :f :txn, :value [[:read :x nil] [:write :y 2]]}
               {:process 0, :type :ok, :f :txn, :value [[:read :x 0] [:write :y 2]]}";
    let expected = [
        r#""op":{"f":"txn","ops":[{"f":"put","key":":x","value":"0"},{"f":"put","key":":y","value":"0"}]}"#,
        r#""result":{"responses":[{},{}]}"#,
        r#""op":{"f":"txn","ops":[{"f":"get","key":":x"},{"f":"put","key":":y","value":"2"}]}"#,
        r#""result":{"responses":[{"value":"0"},{}]}"#,
    ];
    assert_eq!(said(edn), expected);
}

#[test]
fn json_means_the_same_as_edn() {
    let edn = "[{:process 0, :type :invoke, :f :txn, :value [[:append 3 1]], :time 5, :index 0}
                {:process :nemesis, :type :info, :f :start, :value nil, :time 6, :index 1}
                {:process 0, :type :ok, :f :txn, :value [[:append 3 1]], :time 7, :index 2}
                {:process 1, :type :invoke, :f :txn, :value [[:r 3 nil]], :time 8, :index 3}
                {:process 1, :type :ok, :f :txn, :value [[:r 3 [1]]], :time 9, :index 4}]";
    let json = r#"[{"process": 0, "type": "invoke", "f": "txn", "value": [["append", 3, 1]], "time": 5, "index": 0},
        {"process": "nemesis", "type": "info", "f": "start", "value": null, "time": 6.0, "index": 1},
        {"process": 0, "type": "ok", "f": "txn", "value": [["append", 3, 1]], "time": 7, "index": 2},
        {"process": 1.0, "type": "ok", "f": "txn", "value": [["r", 3, [1]]], "time": 9, "index": 4},
        {"process": 1, "type": "invoke", "f": "txn", "value": [["r", 3, null]], "time": 8, "index": 3}]"#;
    let by_line = json.trim_matches(['[', ']']).replace("},\n", "}\n");
    for json in [json, &by_line] {
        assert_eq!(said(json), said(edn), "though its last two events are out of order");
        let history = read(None, json).expect("a history");
        assert_eq!(history.header().source["format"], "jepsen-json");
    }
    let text = r#"{"process":0,"type":"invoke","f":"write","value":"\ud83d\ude00\/"}"#;
    assert!(said(text)[0].contains("\u{1f600}/"), "{:?}", said(text));
}

#[test]
fn events_that_cannot_have_happened_in_the_order_of_the_file_are_sorted_by_time() {
    let edn = "{:process 1, :type :ok, :f :read, :value 1, :time 4}
               {:process 0, :type :invoke, :f :write, :value 1, :time 1}
               {:process 0, :type :ok, :f :write, :value 1, :time 2}
               {:process 1, :type :invoke, :f :read, :value nil, :time 3}";
    assert_eq!(said(edn)[3], r#""result":{"value":1}"#);
}

#[test]
fn numbers_that_a_table_made_decimal_and_old_line_ends_are_read() {
    let own = "{\"format\":\"quorate-history\",\"version\":1.0,\"model\":\"register\",\"source\":{}}
{\"time\":3.0,\"client\":1.0,\"id\":1.0,\"type\":\"invoke\",\"op\":{\"f\":\"write\",\"key\":\"x\",\"value\":2.0}}\n";
    let expected =
        r#"{"time":3,"client":1,"id":1,"type":"invoke","op":{"f":"write","key":"x","value":2}}"#;
    for text in [own.to_owned(), own.replace('\n', "\r")] {
        assert_eq!(lines(&read(None, &text).expect("a history")).trim_end(), expected);
    }
    let error = read(None, &own.replace("\"id\":1.0", "\"id\":0.3")).expect_err("an id is whole");
    assert!(error.contains("floating point `0.3`, expected a whole number"), "{error}");
    let log = "0\t:invoke\t:write\t3\r0\t:ok\t:write\t3\r1\t:invoke\t:read\tnil\r";
    assert_eq!(read(None, log).expect("a history").operations(), 2);
}

/// An operation of process 0 that is invoked with one value and answered with another.
fn answered(f: &str, asked: &str, answer: &str) -> String {
    format!(
        "{{:process 0 :type :invoke :f :{f} :value {asked}}}\n{{:process 0 :type :ok :f :{f} :value {answer}}}\n"
    )
}

#[test]
fn values_are_compared_as_values_in_registers_and_in_lists() {
    let equal = [
        ("{:a 1, :b #{2 3}}", "{:b #{3 2} :a 1}"),
        ("[1 2]", "(1, 2N)"),
        ("1.50", "15e-1"),
        ("2.50M", "2.5M"),
        ("007", "+7"),
        ("\"a b\"", "\"\\u0061 b\""),
        ("[\\] a#b]", "[\\] #_ [0] a#b ; ]\n]"),
    ];
    let different = [
        ("[1 2]", "[2 1]"),
        ("[1 2]", "[3 2]"),
        ("[1 2]", "#{1 2}"),
        ("1.5", "\"1.5\""),
        ("1.0", "1"),
        ("{1 2 3 4}", "{1 4 3 2}"),
        ("99999999999999999998", "99999999999999999999"),
    ];
    let shapes = [
        ("write", "X", "read", "nil", "X"),
        ("write", "[9 X]", "read", "[9 nil]", "[9 X]"),
        ("txn", "[[:w 9 X]]", "txn", "[[:r 9 nil]]", "[[:r 9 X]]"),
        ("txn", "[[:w 9 X] [:w 8 0]]", "txn", "[[:r 9 nil]]", "[[:r 9 X]]"),
        ("txn", "[[:append 9 X]]", "txn", "[[:r 9 nil]]", "[[:r 9 [X]]]"),
        ("add", "X", "read", "nil", "#{X}"),
    ];
    for (one, other) in equal.into_iter().chain(different) {
        for (write, written, read, asked, answer) in shapes {
            let text = answered(write, written, written).replace('X', one)
                + &answered(read, asked, answer).replace('X', other);
            let said = said(&text);
            let value = |part: &str| {
                let (_, rest) = part.split_once("\"value\":").expect("it has a value");
                let mut values =
                    serde_json::Deserializer::from_str(rest).into_iter::<serde_json::Value>();
                values.next().unwrap().unwrap()
            };
            let (put, got) = (value(&said[0]), value(&said[3]));
            assert_eq!(put == got, equal.contains(&(one, other)), "{text}{said:?}");
            if written.contains("append") {
                assert_eq!(
                    put.to_string().matches(' ').count(),
                    1,
                    "only its end is a space: {put}"
                );
            }
        }
    }
}

#[test]
fn transactions_need_no_function_no_process_and_no_invocations() {
    let whole = answered("txn", "[[:append 1 4] [:r 2 nil]]", "[[:append 1 4] [:r 2 []]]")
        + &answered("txn", "[[:r 1 nil]]", "[[:r 1 [ 4, 10 ]]]");
    assert!(said(&whole)[3].contains("\"4 10 \""));
    let bare = whole.replace(":f :txn", "").replace(":process 0", ":time -1");
    assert_eq!(read(None, &bare), read(None, &whole));
    let completions: String = whole.lines().skip(1).step_by(2).collect();
    assert_eq!(said(&completions), said(&whole));
    let history = read(None, &completions).expect("a history");
    assert!(history.events().iter().all(|event| event.time.0 == 0), "all are concurrent");
    assert_eq!(history.header().not_judged(), ["real-time order (the file has no invocations)"]);
    assert_eq!(history.header().source["workload"], "list-append");
}

#[test]
fn a_long_file_of_transactions_means_the_same_in_any_order() {
    let transaction = |n| {
        answered("txn", "[[:w 1 X] [:r 1 nil]]", "[[:w 1 X] [:r 1 X]]")
            .replace('X', &format!("{n}"))
    };
    let text: String = (0..200).map(transaction).collect();
    let numbered =
        |(index, line): (usize, &str)| line.replace('}', &format!(" :index {index}}}\n"));
    let mut lines: Vec<String> = text.lines().enumerate().map(numbered).collect();
    lines[390..].rotate_left(2);
    assert_eq!(said(&lines.concat()), said(&text));
    let workload =
        |text: &str| read(None, text).expect("a history").header().source["workload"].clone();
    assert_eq!(workload(&text), "rw-register");
    assert_eq!(
        workload(&(text + &answered("txn", "[[:append 2 1]]", "[[:append 2 1]]"))),
        "list-append"
    );
}

#[track_caller]
fn expect_refusals(format: Option<FileFormat>, cases: &[(&str, &str)]) {
    for (text, expected) in cases {
        let error = read(format, text).expect_err(expected);
        assert!(error.contains(expected), "{text}\ngives: {error}\nnot: {expected}");
    }
}

#[test]
fn an_unknown_format_is_refused_with_the_known_ones() {
    let unknown = "line 1: the history's format is unknown: it has neither a header like";
    let part = "line 1, column 1: this is what one client of etcd's robustness tests saw";
    expect_refusals(
        None,
        &[
            ("hello\n", unknown),
            ("{\"seed\": 1}", unknown),
            ("\u{fffd}", unknown),
            ("", "line 1: the input is empty"),
            ("{\"ClientId\":1,\"Input\":{}}", part),
        ],
    );
    expect_refusals(Some(FileFormat::EtcdReport), &[("{}", part)]);
    let error = History::read_any(&b"{:process 0 :f\xff"[..], None, "a file").expect_err("no text");
    let expected = "line 1, column 15: this is not UTF-8 text: save the file as UTF-8";
    assert_eq!(error.to_string(), expected);
}

#[test]
fn a_log_that_cannot_be_read_is_refused_with_its_place() {
    let cases = [
        (
            "\u{1F980} jepsen.util - 0 :invoke :write 1\njepsen.util - 0 :invoke :read nil",
            "line 2, column 15: process 0 begins an operation before its last one is complete",
        ),
        (
            "jepsen.util - 0\t:ok\t:read\t1\n",
            "line 1, column 15: process 0 completes a :read that it has not begun",
        ),
        (
            "jepsen.util - 0\t:invoke\t:read\tnil\njepsen.util - 0\t:ok\t:re",
            "line 2, column 15: an operation has a process, a type, a function and a value: if the \
             file was cut off, copy it again",
        ),
        (
            "jepsen.util - 0\t:invoke\t:cas\t[1 ",
            "line 1, column 30: this [ is never closed: if the file was cut off",
        ),
        (
            "jepsen.util - 0\t:invoke\t:cas\t3\n",
            "line 1, column 30: 3 is not a register's value, of the form [old new]",
        ),
        (
            "jepsen.util - 0\t:begin\t:read\tnil\n",
            "line 1, column 17: a type is :invoke, :ok, :fail or :info",
        ),
    ];
    expect_refusals(Some(FileFormat::JepsenLog), &cases);
}

#[test]
fn events_that_make_no_history_are_refused_with_their_place() {
    let cases = [
        ("[{:process 0, :type :invoke, :f :read}", "line 1, column 1: this [ is never closed"),
        ("5", "line 1, column 1: an operation has to be a map"),
        (
            "{:type :invoke, :f :read}\n{:type :invoke, :f :read}",
            "line 2, column 1: this operation has no :process, which it needs",
        ),
        (
            "{:type :invoke, :f :read}\n{:process 0, :type :fail, :f :read}",
            "line 1, column 1: this operation has no :process, and others have one",
        ),
        ("{:process 0, :type :invoke, :value 3}", "line 1, column 1: this operation has no :f"),
        (
            "{:process 0, :type :invoke, :f :write, :value 1, :time -5}",
            "column 56: a time is a number of nanoseconds",
        ),
        (
            "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :write}",
            "line 2, column 1: process 0 completes a :write that it has not begun",
        ),
    ];
    expect_refusals(Some(FileFormat::JepsenEdn), &cases);
    let cases = [
        (
            "{:process 0, :type :invoke, :f :get, :value nil}",
            "line 1, column 1: this operation has no :key",
        ),
        (
            "{:process 0, :type :invoke, :f :put, :key \"1\", :value 5}",
            "column 55: a value is text in quotation marks, not 5",
        ),
    ];
    expect_refusals(Some(FileFormat::PorcupineKv), &cases);
}

#[test]
fn an_event_whose_value_is_missing_or_misspelt_is_refused() {
    let misspelt = "line 1, column 1: this :write has no :value, but a :valeu: is it misspelt?";
    let missing = "line 1, column 1: this :cas has no :value";
    let read = "{:process 0, :type :invoke, :f :read}\n";
    let answer = format!("{read}{{:process 0, :type :ok, :f :read, :vlaue 3}}");
    let silent = format!("{read}{{:process 0, :type :ok, :f :read}}");
    let cases = [
        ("{:process 0, :type :invoke, :f :write, :valeu 3}", misspelt),
        (r#"{"process":0,"type":"invoke","f":"write","valeu":3}"#, misspelt),
        ("{:process 0, :type :invoke, :f :cas, :node 3}", missing),
        (&answer, "line 2, column 1: this :read has no :value, but a :vlaue"),
        (&silent, "line 2, column 1: this :read has no :value"),
    ];
    expect_refusals(None, &cases);
    let lock = "{:process 0, :type :invoke, :f :acquire}{:process 0, :type :ok, :f :acquire}";
    assert_eq!(said(lock).len(), 2, "a lock needs none");
}

#[test]
fn registers_start_with_the_value_read_first_only_if_nobody_had_tried_to_write_it() {
    let txn = |process: u32, value: &str| {
        format!(
            "{{:process {process}, :type :invoke, :f :txn, :value [[:read x nil] [:read y nil]]}}
             {{:process {process}, :type :ok, :f :txn, :value {value}}}"
        )
    };
    let write = "{:process 0, :type :invoke, :f :txn, :value [[:write x 5] [:write y 6]]}";
    let remarks = |text: &str| {
        let mut remarks = crate::Remarks::default();
        let history = History::read_any_noting(text.as_bytes(), None, "a file", &mut remarks);
        (history.expect("a history"), remarks.initial, remarks.doubtful_initial)
    };
    let same = txn(1, "[[:read x 7] [:read y 7]]") + &txn(2, "[[:read x 7] [:read y 7]]") + write;
    let (history, taken, doubtful) = remarks(&same);
    assert_eq!((history.operations(), taken, doubtful), (4, Some(7.into()), None));
    let null = history.starting_with(&crate::Value::Null);
    assert_eq!(null.operations(), 3, "another start takes its place");
    let (_, taken, doubtful) = remarks(&same.replace('7', "5"));
    assert_eq!((taken, doubtful), (Some(5.into()), None), "it is written only later");
    let failed = write.to_owned() + &write.replace(":invoke", ":fail");
    let (_, taken, doubtful) = remarks(&(failed + &same.replace('7', "5")));
    assert_eq!((taken, doubtful), (None, Some(5.into())), "its write has failed");
    let (_, taken, doubtful) = remarks(&(txn(1, "[[:read x 7] [:read y 7]]") + write));
    assert_eq!((taken, doubtful), (None, Some(7.into())), "one process saw it");
    let (_, taken, doubtful) = remarks(&same.replace(":read", ":r").replace(":write", ":w"));
    assert_eq!((taken, doubtful), (None, Some(7.into())), "Elle's registers start as nil");
}

#[test]
fn operations_that_fit_no_model_are_refused_with_the_reason() {
    let cases = [
        (
            ":f :push, :value nil",
            "column 1: this is read as a history of :read, :write and :cas, and :push is none of them",
        ),
        (
            ":f :txn, :value [[:r 1 nil]]} {:process 0, :type :ok, :f :txn, :value [[:r 2 5]]",
            "this does not match its invocation, which reads \"1\" here",
        ),
        (
            ":f :read, :value [1 nil]} {:process 0, :type :ok, :f :read, :value [2 5]",
            "column 96: this answers for \"2\", but its invocation reads \"1\"",
        ),
        (":f :txn, :value nil", "column 45: nil is not a list of operations"),
        (":f :txn, :value [[:swap 1 2]]", "column 46: [:swap 1 2] is not an append, read or write"),
        (
            ":f :add, :value 2} {:process 1, :type :invoke, :f :add, :value 2} \
             {:process 2, :type :invoke, :f :read} {:process 2, :type :ok, :f :read, :value #{2}",
            "column 92: 2 is added twice",
        ),
        (
            ":f :enqueue, :value 2} {:process 1, :type :invoke, :f :enqueue, :value 2",
            "column 100: 2 is enqueued twice",
        ),
        (":f :increment, :value 0.5", "column 51: 0.5 is not a whole number to add to a counter"),
        (
            ":f :add, :value 2} {:process 1, :type :invoke, :f :remove, :value 2",
            "column 48: this is read as a history of :add and :read, and :remove is none of them",
        ),
    ];
    for (operation, expected) in cases {
        let text = format!("{{:process 0, :type :invoke, {operation}}}");
        expect_refusals(Some(FileFormat::JepsenEdn), &[(&text, expected)]);
    }
}

fn report(files: &[(&str, &str)]) -> Result<History, String> {
    let files = files.iter();
    let files = files.map(|(name, text)| ReportFile { name: (*name).into(), text: (*text).into() });
    History::read_report(&files.collect::<Vec<_>>(), "a report").map_err(|error| error.to_string())
}

#[test]
fn a_report_is_one_history_of_all_clients_in_order_of_time() {
    let put = r#"{"ClientId":3,"Input":{"Type":"txn","Txn":{"Conditions":null,"OperationsOnSuccess":[{"Type":"put-operation","Put":{"Key":"a","Value":{"Value":"12345678901234567890"},"LeaseID":0}}],"OperationsOnFailure":null}},"Call":10,"Output":{"Txn":{"Failure":false,"Results":[{"KVs":null,"Count":0,"Deleted":0}]},"Revision":2,"Error":""},"Return":20}"#;
    let get = r#"{"ClientId":4,"Input":{"Type":"range","Range":{"Start":"a","End":"","Limit":0,"Revision":0}},"Call":15,"Output":{"Range":{"KVs":[{"Key":"a","Value":{"Hash":686313437},"ModRevision":2,"Version":1}],"Count":1},"Revision":2},"Return":25}
                 {"ClientId":4,"Input":{"Type":"compact","Compact":{"Revision":2}},"Call":26,"Output":{"Revision":-1},"Return":27}
                 {"ClientId":4,"Input":{"Type":"defragment"},"Call":28,"Output":{"Revision":-1},"Return":29}
                 {"ClientId":4,"Input":{"Type":"range","Range":{"Start":"a","End":"b","Revision":1}},"Call":30,"Output":{"Error":"etcdserver: mvcc: required revision has been compacted"},"Return":31}
                 {"ClientId":4,"Input":{"Type":"leaseRevoke","LeaseRevoke":{"LeaseID":9}},"Call":32,"Output":{"Error":"etcdserver: request timed out"},"Return":33}"#;
    let watch = r#"{"Request":{"Key":"a","Revision":2,"WithPrefix":true,"WithPrevKV":true},"Responses":[
                   {"Events":[{"Type":"put-operation","Key":"a","Value":{"Hash":686313437},"Revision":2,"IsCreate":true,"PrevValue":null}],"Revision":2,"Time":22}]}"#;
    let files = [
        ("client-1/watch.json", watch),
        ("client-2/operations.json", put),
        ("client-3/operations.json", get),
    ];
    let expected = r#"{"time":10,"client":5,"id":1,"type":"invoke","op":{"f":"watch","key":"a","range_end":"b","start":2,"prev_kv":true}}
{"time":10,"client":3,"id":2,"type":"invoke","op":{"f":"put","key":"a","value":"fnv1a:28e84fdd"}}
{"time":15,"client":4,"id":3,"type":"invoke","op":{"f":"range","key":"a"}}
{"time":20,"client":3,"id":2,"type":"ok","result":{"revision":2}}
{"time":22,"client":5,"id":1,"type":"watch","result":{"revision":2,"events":[{"type":"put","kv":{"key":"a","value":"fnv1a:28e84fdd","create":2,"mod":2,"version":1},"prev_kv":null}]}}
{"time":25,"client":4,"id":3,"type":"ok","result":{"revision":2,"kvs":[{"key":"a","value":"fnv1a:28e84fdd","mod":2,"version":1}],"count":1}}
{"time":26,"client":4,"id":4,"type":"invoke","op":{"f":"compact","at":2}}
{"time":27,"client":4,"id":4,"type":"ok","result":{}}
{"time":30,"client":4,"id":5,"type":"invoke","op":{"f":"range","key":"a","range_end":"b","at":1}}
{"time":31,"client":4,"id":5,"type":"fail","error":"etcdserver: mvcc: required revision has been compacted"}
{"time":32,"client":4,"id":6,"type":"invoke","op":{"f":"lease_revoke","id":9}}
{"time":33,"client":4,"id":6,"type":"info","error":"etcdserver: request timed out"}
"#;
    assert_eq!(lines(&report(&files).expect("a report")), expected);
}

#[test]
fn an_older_report_says_nothing_by_a_field_that_it_lacks_or_is_refused() {
    let watch = |more: &str| {
        let text = format!(
            r#"{{"Request":{{"Key":"a"}},"Responses":[{{"Time":1,"Events":[{{"Type":"put-operation","Key":"a","Revision":2{more}}},{{"Type":"put-operation","Key":"a","Revision":3}}]}}]}}"#
        );
        lines(&report(&[("client-1/watch.json", &text)]).expect("a report"))
    };
    assert!(!watch("").contains("prev_kv"), "no event says whether the key existed");
    assert_eq!(watch(r#","IsCreate":true"#).matches("prev_kv").count(), 1);

    let request = |input: &str, output: &str| {
        let text =
            format!(r#"{{"ClientId":1,"Call":1,"Return":2,"Input":{input},"Output":{output}}}"#);
        report(&[("client-1/operations.json", &text)])
    };
    for output in [r#"{"Err":{}}"#, r#"{"PartialResponse":true}"#, r#"{"ResultUnknown":true}"#] {
        let read = request(r#"{"Type":"leaseRevoke","LeaseRevoke":{"LeaseID":9}}"#, output);
        assert!(lines(&read.expect("a report")).contains(r#""type":"info""#), "{output}");
    }
    for input in [
        r#"{"Type":"range","Range":{"Key":"a","WithPrefix":true}}"#,
        r#"{"Type":"txn","Txn":{"Conds":null,"Ops":[]}}"#,
        r#"{"Type":"txn","Txn":{"OperationsOnSuccess":[{"Type":"put-operation","Key":"a"}]}}"#,
    ] {
        let refusal = request(input, "{}").expect_err(input);
        assert!(refusal.contains("an older or a newer format"), "{refusal}");
    }
}

#[test]
fn a_report_that_cannot_be_read_is_refused_with_file_and_place() {
    let request = |client: u64, call: u64, end: u64, input: &str| {
        format!(
            r#"{{"ClientId":{client},"Input":{input},"Call":{call},"Output":{{"Revision":1}},"Return":{end}}}"#
        )
    };
    let revoke = r#"{"Type":"leaseRevoke","LeaseRevoke":{"LeaseID":9}}"#;
    let whole = request(1, 10, 20, revoke);
    for (text, expected) in [
        (whole[..40].to_owned(), "line 1, column 1: the file ends in the middle of this object"),
        (format!("{whole}\n{{\"ClientId\":-1}}"), "line 2, column 14: invalid value: integer `-1`"),
        (
            format!("{whole}\n\n  {}", request(1, 15, 30, revoke)),
            "line 3, column 3: client 1 invokes operation 2 while its operation 1 is open",
        ),
        (
            request(1, 30, 20, revoke),
            "line 1, column 1: this request was answered before it was made",
        ),
        (
            request(1, 10, 20, r#"{"Type":"elect"}"#),
            "a request of type \"elect\" is not known here",
        ),
        (request(1, 10, 20, r#"{"Type":"range"}"#), "a request of type \"range\" has no arguments"),
        (
            request(1, 10, 20, r#"{"Type":"range","Range":{"Start":"a"}}"#),
            "an answer that does not fit the request, range",
        ),
    ] {
        let error = report(&[("client-7/operations.json", &text)]).expect_err(expected);
        let expected = format!("client-7/operations.json: {expected}");
        assert!(
            error.contains(expected.trim_start_matches("client-7/operations.json: ")),
            "{text}\ngives: {error}\nnot: {expected}"
        );
        assert!(error.starts_with("client-7/operations.json: line "), "{error}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2000, ..quorate_testing::proptest_config() })]

    #[test]
    fn no_text_makes_an_import_panic(which: prop::sample::Index, at: prop::sample::Index, new in ".{0,3}") {
        let texts = [
            "jepsen.util - 0\t:invoke\t:cas\t[3 4]\njepsen.util - 0\t:fail\t:cas\t[3 4]\n",
            "[#x{:process 0, :type :invoke, :f :write, :value [\"\\u0041\" [nil 3]], :time 5}]",
            "{:process 0 :type :invoke :f :txn :value [[:r 1 nil]]} ; \u{e9}\n\
             {:process 0 :type :ok :f :txn :value [[:r 1 [2 3]]]}",
            "{:process 0 :type :invoke :f :add :value 1}{:process 0 :type :info :f :add :value 1}",
            "{:process 0, :type :invoke, :f :append, :key \"0\", :value \"a1;\"}",
            r#"{"ClientId":1,"Input":{"Type":"compact","Compact":{"Revision":2}},"Call":26,"Output":{"Revision":-1},"Return":27}"#,
            r#"{"Request":{"Key":"a","Revision":2,"WithPrefix":true},"Responses":[{"Events":[{"Type":"put-operation","Key":"a","Revision":2}],"Revision":2,"Time":22}]}"#,
        ];
        let text = texts[which.index(texts.len())];
        let boundaries: Vec<usize> = text.char_indices().map(|(at, _)| at).collect();
        let at = boundaries[at.index(boundaries.len())];
        let after = text[at..].chars().next().map_or(at, |c| at + c.len_utf8());
        for changed in [format!("{}{new}{}", &text[..at], &text[after..]), text[..at].to_owned()] {
            let _ = read(None, &changed);
            for format in [FileFormat::JepsenLog, FileFormat::JepsenEdn, FileFormat::PorcupineKv] {
                let _ = read(Some(format), &changed);
            }
            let _ = report(&[("client-1/operations.json", &changed)]);
            let _ = report(&[("client-1/watch.json", &changed)]);
        }
    }
}

#[test]
fn a_completion_that_writes_another_value_than_its_invocation_is_refused() {
    for asked in ["[[:append 0 1]]", "[[:w 0 1]]", "[[:w 0 1] [:r 5 nil]]"] {
        let refused = read(None, &answered("txn", asked, &asked.replace('1', "2"))).unwrap_err();
        assert!(refused.contains("writes another value"), "{refused}");
    }
}

#[test]
fn a_string_is_another_key_than_the_number_that_it_spells() {
    for operation in [
        ":f :txn :value [[:append KEY 5] [:r KEY nil]]",
        ":f :txn :value [[:w KEY 5]]",
        ":f :read :value [KEY nil]",
        ":f :add :key KEY :value 5",
        ":f :acquire :key KEY",
        ":f :get :key KEY",
    ] {
        for (other_key, name) in [("1", r#""key":"\"1\"""#), ("2", r#""key":"1""#)] {
            let text = format!(
                "{{:process 0 :type :invoke {}}}\n{{:process 1 :type :invoke {}}}",
                operation.replace("KEY", other_key),
                operation.replace("KEY", "\"1\"")
            );
            let imported = lines(&read(None, &text).expect(operation));
            assert!(imported.contains(name), "{text}\n{imported}");
        }
    }
}
