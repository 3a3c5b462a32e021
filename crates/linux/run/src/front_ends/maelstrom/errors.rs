//! Why a request fails, and what Maelstrom's error codes say about its effect.

use serde_json::Value;

use crate::failures::early_exit::quote;

const TIMEOUT: i64 = 0;
const NODE_NOT_FOUND: i64 = 1;
const CRASH: i64 = 13;
const KEY_DOES_NOT_EXIST: i64 = 20;
const PRECONDITION_FAILED: i64 = 22;

const NAMES: [(i64, &str); 11] = [
    (TIMEOUT, "timeout"),
    (NODE_NOT_FOUND, "node-not-found"),
    (10, "not-supported"),
    (11, "temporarily-unavailable"),
    (12, "malformed-request"),
    (CRASH, "crash"),
    (14, "abort"),
    (KEY_DOES_NOT_EXIST, "key-does-not-exist"),
    (21, "key-already-exists"),
    (PRECONDITION_FAILED, "precondition-failed"),
    (30, "txn-conflict"),
];

#[derive(Clone, Debug)]
pub(super) struct Failure {
    /// `None` for a code of the node's own.
    code: Option<i64>,
    pub(super) text: String,
}

impl Failure {
    pub(super) fn of_error(body: &Value) -> Failure {
        let known = NAMES.into_iter().find(|(code, _)| body["code"] == *code);
        let name = known.map_or("unknown", |(_, name)| name);
        let text = body["text"].as_str().map(|text| format!(": {text}")).unwrap_or_default();
        let text = quote(&format!("error {} ({name}){text}", body["code"]));
        Failure { code: known.map(|(code, _)| code), text }
    }

    pub(super) fn of_timeout(text: String) -> Failure {
        Failure { code: Some(TIMEOUT), text }
    }

    pub(super) fn of_down_node() -> Failure {
        Failure { code: Some(NODE_NOT_FOUND), text: "it is down".to_owned() }
    }

    /// Whether the request has certainly had no effect.
    pub(super) fn is_definite(&self) -> bool {
        !matches!(self.code, None | Some(TIMEOUT | CRASH))
    }

    /// Whether a register that works may answer so.
    pub(super) fn is_refusal(&self) -> bool {
        matches!(self.code, Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED))
    }

    pub(super) fn is_missing_key(&self) -> bool {
        self.code == Some(KEY_DOES_NOT_EXIST)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_known_codes_other_than_timeout_and_crash_are_definite() {
        let is_definite = |code: &i64| Failure::of_error(&json!({ "code": code })).is_definite();
        assert_eq!(
            Vec::from_iter((-1..2000).filter(is_definite)),
            [1, 10, 11, 12, 14, 20, 21, 22, 30]
        );
    }
}
