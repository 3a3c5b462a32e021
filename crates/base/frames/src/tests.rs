//! The files in `testdata` are what real programs have printed, with shorter paths and fewer threads.

use super::*;

const GO_PANIC: &str = include_str!("../testdata/go_panic.txt");
const GO_DUMP: &str = include_str!("../testdata/go_dump.txt");
const JAVA_EXCEPTION: &str = include_str!("../testdata/java_exception.txt");
const NODE_EXCEPTION: &str = include_str!("../testdata/node_exception.txt");
const PYTHON_TRACEBACK: &str = include_str!("../testdata/python_traceback.txt");

fn own_frames(trace: &str) -> Vec<&str> {
    let pairs = trace.lines().zip(trace.lines().skip(1));
    let own = pairs.filter(|(previous, line)| is_frame(line) && is_own(previous, line));
    own.map(|(_, line)| line.trim()).collect()
}

fn threads(dump: &str) -> Vec<String> {
    let threads = threads_in_dump(&Vec::from_iter(dump.lines()));
    threads
        .iter()
        .map(|it| format!("{} [{}] {}", it.name, it.state, it.frames.join(", ")))
        .collect()
}

#[test]
fn go_has_its_library_skipped_wherever_that_lies() {
    for folder in ["/usr/local/go/src/", "/usr/lib/go-1.22/src/", ""] {
        let panic = GO_PANIC.replace("/usr/local/go/src/", folder);
        assert_eq!(own_frames(&panic), ["/shop/main.go:17 +0x46"]);
        assert_eq!(
            threads(&GO_DUMP.replace("/usr/local/go/src/", folder)),
            ["goroutine 4 [sync.Mutex.Lock] main.(*Seat).book (/shop/main.go:13), \
              main.main.gowrap1 (/shop/main.go:19)"]
        );
    }
}

#[test]
fn a_project_may_have_folders_like_those_of_gos_library() {
    for folder in ["/go/src/shop", "/shop/runtime", "/shop/src/log"] {
        assert_eq!(own_frames(&GO_PANIC.replace("/shop", folder)).len(), 1, "{folder}");
    }
}

#[test]
fn java_has_the_jdk_its_tools_and_generated_classes_skipped() {
    assert_eq!(own_frames(JAVA_EXCEPTION), ["at Seat.book(Seat.java:4)"]);
    assert_eq!(
        threads(include_str!("../testdata/java_dump.txt")),
        ["thread \"booker\" [timed_waiting sleeping] Seat.book (Seat.java:3)"]
    );
    assert!(!is_own("", "\tat app//org.junit.Assert.fail(Assert.java:89)"));
    assert!(!is_own("", "\tat java.base/java.lang.Thread.run(Thread.java:840) ~[na:na]"));
}

#[test]
fn node_has_its_modules_and_built_in_functions_skipped() {
    let own = ["at book (file:///shop/seat.mjs:1:48)", "at file:///shop/seat.mjs:1:77"];
    assert_eq!(own_frames(NODE_EXCEPTION), own);
}

#[test]
fn python_has_its_library_skipped_wherever_that_lies() {
    for folder in ["/usr/lib/python3.11", "/usr/lib64/python3.11", "/opt/site-packages"] {
        assert_eq!(
            own_frames(&PYTHON_TRACEBACK.replace("/usr/lib/python3.11", folder)),
            [
                r#"File "/shop/seat.py", line 6, in <module>"#,
                r#"File "/shop/seat.py", line 4, in book"#
            ]
        );
    }
    assert_eq!(
        threads(include_str!("../testdata/python_dump.txt")),
        ["a thread [wait] book (/shop/seat.py:3), <module> (/shop/seat.py:6)"]
    );
}

#[test]
fn rust_has_its_library_skipped() {
    assert_eq!(own_frames(include_str!("../testdata/rust_panic.txt")), ["at ./seat.rs:1:34"]);
}

#[test]
fn a_crash_keeps_the_place_by_which_users_know_it() {
    let go = place_of_crash(go::frames(&Vec::from_iter(GO_PANIC.lines())));
    assert_eq!(go.unwrap(), "/usr/local/go/src/log/log.go:451");
    for (trace, place) in [(JAVA_EXCEPTION, "Seat.java:4"), (NODE_EXCEPTION, "/shop/seat.mjs:1:48")]
    {
        assert_eq!(place_of_crash(trace.lines().filter_map(frame_of_exception)).unwrap(), place);
    }
    let places = PYTHON_TRACEBACK.lines().filter_map(python::frame).map(|it| it.place);
    assert_eq!(python::place_of_crash(&Vec::from_iter(places)), Some("/shop/seat.py:4"));
}
