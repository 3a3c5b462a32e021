//! Makes assertions of each kind with Antithesis' SDK. The argument names the one that fails.

use antithesis_sdk::prelude::*;

#[expect(clippy::disallowed_methods, reason = "an ordinary program has arguments")]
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
}
