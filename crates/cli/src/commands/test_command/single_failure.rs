//! Explains a failure outside of a campaign, for `quorate shrink` and `--verify`.

use std::time::Duration;

use quorate_cli_core::commands::shrink::Description;
use quorate_engine::campaign::Investigation;
use quorate_run_core::Plan;
use quorate_run_test::{Assertion, plans_beside_stored};
use serde_json::json;

use super::diagnosis_file::Diagnosis;
use super::{causes, failure_text};

pub(crate) fn describe(written: &Investigation<Plan>, time: Option<Duration>) -> Description {
    let others = &mut plans_beside_stored(&written.schedule);
    let explanation = causes::explain(written, others, time, &|_| {});
    let mut text = failure_text::format(written, None, explanation.as_ref());
    let explanation = explanation.unwrap_or_default();
    if let Some(signature) = &explanation.signature {
        let diagnosis = Diagnosis::new(written, Assertion::of_signature(signature), &explanation);
        text = text + "\n" + &diagnosis.save(&written.artifacts.directory);
    }
    let mut json = written.to_json();
    json["causes"] = json!(explanation.causes);
    Description { text, json }
}
