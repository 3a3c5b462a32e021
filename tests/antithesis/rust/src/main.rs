//! Makes assertions of each kind with Antithesis' SDK. The argument names the one that fails.

use antithesis_sdk::prelude::*;

#[expect(clippy::disallowed_methods, reason = "an ordinary program has arguments, and sleeps")]
fn main() {
    antithesis_init();
    let mistake = std::env::args().nth(1).unwrap_or_default();
    let details = &serde_json::json!({ "drawn": random::get_random() });
    lifecycle::setup_complete(details);
    assert_reachable!("reached", details);
    assert_sometimes!(true, "true at times", details);
    assert_sometimes!(false, "never true", details);
    assert_always!(mistake != "always", "always", details);
    if mistake == "unreachable" {
        assert_unreachable!("unreachable", details);
    }
    // The faults have begun by then, and the runs that share this start have their own seeds.
    std::thread::sleep(std::time::Duration::from_millis(500));
    assert_always!(mistake != "draw" || !random::get_random().is_multiple_of(8), "draw");
}
