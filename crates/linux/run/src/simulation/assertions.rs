//! The messages of Antithesis' SDKs: assertions, the end of the setup, and events.
//!
//! The SDKs reach quorate through its own `/usr/lib/libvoidstar.so`, which every simulated machine
//! has. An error within an SDK only causes a warning in the summary. In JSON, `must_hit` defaults
//! to true, except for a `reachability` assertion whose `condition` is false.
//!
//! # Limits
//!
//! The library's functions for coverage and logging do nothing, so Antithesis' instrumentation does
//! not guide the search, and only makes a program slower.

use quorate_base::user_text::printable;
use quorate_engine::campaign::{Case, FeatureKind, MarkKind};
use quorate_engine::trace::{Entity, Kind};
use quorate_engine::{Nanos, NodeId};
use quorate_linux::kernel::features::{magnitude, name_of};
use serde_json::{Map, Value, json};

use super::context::{Context, RunResult};
use super::jobs::Job;
use super::quiet_periods;
use crate::failures::early_exit::{EarlyExit, Symptom, quote};
use crate::plan::project_folder::SHOWN_FOLDER;

/// An SDK that cannot load `libvoidstar.so` writes to the file that this variable names.
pub(super) const FILE_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// Scripts append to [`FILE_NAME`] in the folder that this variable names.
pub(super) const FOLDER_VARIABLE: &str = "ANTITHESIS_OUTPUT_DIR";
pub(super) const FILE_NAME: &str = "sdk.jsonl";
/// Some published harnesses write to this one, so containers have it too.
pub(super) const OTHER_FILE_NAME: &str = "sdk.json";
pub(super) const FOLDER: &str = "/run";

/// Go's SDK reports this assertion as false in each program that was built without cgo. It is about
/// Antithesis' instrumentation, and not about the program, whose assertions and draws work anyway.
const LACKS_CGO: &str = "Go application under test compiled with CGO enabled";

/// Whether an SDK, and not the program, has printed this line on standard output. Without the
/// library, Python's SDK prints a greeting and then an empty line.
pub(super) fn is_chatter(job: &mut Job, line: &str) -> bool {
    let is_greeting = line.starts_with("Assertion output will be sent to");
    let follows_greeting = std::mem::replace(&mut job.has_just_greeted, is_greeting);
    is_greeting || follows_greeting && line.is_empty()
}

/// What a message asks of the run.
#[derive(Clone, Copy, Debug)]
pub(super) enum Request {
    CompleteSetup,
    StopFaults(Nanos),
}

/// An evaluation of an assertion, or only its declaration.
#[derive(Debug)]
struct Assertion {
    message: String,
    /// Whether some run has to satisfy it.
    is_required: bool,
    is_satisfied: bool,
    /// The rest of a sentence about it, if it is violated.
    violation: Option<&'static str>,
}

impl Assertion {
    fn read(fields: &Value) -> Result<Assertion, &'static str> {
        let flag = |name: &str| fields[name].as_bool();
        let message = fields["message"].as_str().or(fields["id"].as_str());
        let message = printable(&quote(message.ok_or("it has no \"message\"")?)).into_owned();
        let is_hit = flag("hit").unwrap_or(true);
        let holds = || flag("condition").ok_or("it has no \"condition\" that is true or false");
        // The SDKs write `unreachable` with a false condition, and `reachable` with a true one.
        let is_unreachable = fields["assert_type"] == "reachability"
            && (fields["display_type"] == "Unreachable"
                || is_hit && flag("condition") == Some(false));
        let is_required = flag("must_hit").unwrap_or(!is_unreachable);
        let (is_satisfied, violation) = match fields["assert_type"].as_str() {
            Some("always" | "sometimes" | "reachability") if !is_hit => (false, None),
            Some("always") => (true, (!holds()?).then_some("is false")),
            Some("sometimes") => (holds()?, None),
            Some("reachability") => (true, (!is_required).then_some("is reached")),
            _ => return Err("its \"assert_type\" is not always, sometimes or reachability"),
        };
        Ok(Assertion { message, is_required, is_satisfied, violation })
    }
}

/// Where an assertion stands in the source, as far as its message says.
fn place(location: &Value) -> String {
    // Without its instrumenting tool, the SDK for Java gives each field its own name.
    let text =
        |name: &str| location[name].as_str().filter(|it| ![name, ""].contains(it)).map(quote);
    let line = location["begin_line"].as_u64().filter(|line| *line > 0);
    let line = line.map(|line| format!(":{line}")).unwrap_or_default();
    let file = text("file").map(|file| file.replace(&format!("{SHOWN_FOLDER}/"), ""));
    let file = file.map(|file| format!(", at {file}{line}"));
    let function = text("function").map(|function| format!(", in {function}"));
    file.into_iter().chain(function).collect()
}

/// Takes a line that a job has written to the file of assertions, or has sent through the library.
pub(super) fn handle_line(
    cx: &mut Context<'_>,
    node: NodeId,
    line: &str,
    mut carry_out: impl FnMut(&mut Context<'_>, Request) -> RunResult,
) -> RunResult {
    let name = cx.plan.name_of(node);
    let refuse = |cx: &Context<'_>, why: &str| {
        let line = quote(line);
        let lines = cx.jobs.output.last_lines_of(cx.plan, node);
        EarlyExit::cannot_run(
            format!(
                "a program on {name} has written `{line}` to the file of assertions, but {why}{lines}"
            ),
            "write one object a line, as docs/guides/assertions.md shows",
        )
    };
    for message in serde_json::Deserializer::from_str(line).into_iter::<Map<String, Value>>() {
        for (key, fields) in message.map_err(|_| refuse(cx, "it is not a JSON object"))? {
            match key.as_str() {
                "antithesis_assert" if fields["id"] == LACKS_CGO => {}
                "antithesis_assert" => {
                    let assertion = Assertion::read(&fields).map_err(|why| refuse(cx, why))?;
                    judge(cx, node, assertion, &fields)?;
                }
                "antithesis_setup" if fields["status"] == "complete" => {
                    let about = vec![Entity::topic("setup-complete")];
                    cx.note_step(node, "says that the setup is complete".to_owned(), about);
                    carry_out(cx, Request::CompleteSetup)?;
                }
                quiet_periods::MESSAGE => {
                    let seconds = fields.as_str().and_then(|text| text.parse::<f64>().ok());
                    let seconds =
                        seconds.ok_or_else(|| refuse(cx, "it has no number of seconds"))?;
                    carry_out(cx, Request::StopFaults(Nanos::from_nanos((seconds * 1e9) as u64)))?;
                }
                "antithesis_guidance" => note_guidance(cx, &fields),
                "antithesis_error" => note_error(cx, node, &fields),
                "antithesis_warning" => {
                    let text = message_in(&fields);
                    cx.note_step(node, format!("its SDK warns: {text}"), vec![Entity::Text(text)]);
                }
                _ if key == "assert_type" || fields.get("assert_type").is_some() => {
                    return Err(refuse(
                        cx,
                        "an assertion has to be the value of \"antithesis_assert\"",
                    ));
                }
                _ if key.starts_with("antithesis_") => {}
                _ => {
                    let event = format!("{key}: {fields}");
                    let about = vec![Entity::Text(quote(&event))];
                    cx.note_step(node, quote(&format!("event {event}")), about);
                }
            }
        }
    }
    Ok(())
}

/// An SDK has failed, as when it cannot write the details of an assertion. The tested system is not
/// to blame, but the user has to know that something is missing.
fn note_error(cx: &mut Context<'_>, node: NodeId, fields: &Value) {
    let text = message_in(fields);
    cx.checks.marks.insert(MarkKind::SdkError.key_of(&text), 1);
    cx.note_step(node, format!("its SDK has failed: {text}"), vec![Entity::Text(text)]);
}

fn message_in(fields: &Value) -> String {
    let text = fields["message"].as_str().map_or_else(|| fields.to_string(), str::to_owned);
    printable(&quote(&text)).into_owned()
}

/// An SDK says how near a comparison is to holding, or which parts of a condition hold.
fn note_guidance(cx: &mut Context<'_>, fields: &Value) {
    let data = &fields["guidance_data"];
    let state = match (data["left"].as_f64(), data["right"].as_f64()) {
        _ if fields["hit"] == false => return,
        (Some(left), Some(right)) => {
            let size = |number: f64| (number < 0.0, magnitude(number.abs() as u64));
            name_of((size(left), size(left - right)))
        }
        _ => name_of(data.to_string()),
    };
    let name = name_of((fields["id"].as_str().or(fields["message"].as_str()), state));
    cx.kernel.world.note_feature(FeatureKind::Assertions, name, 0);
}

fn judge(cx: &mut Context<'_>, node: NodeId, assertion: Assertion, fields: &Value) -> RunResult {
    let Assertion { message, is_required, is_satisfied, violation } = assertion;
    if let Some(violation) = violation {
        let is_of_code = fields["assert_type"] == "reachability";
        let kind = if is_of_code { "unreachable code" } else { "assertion" };
        let headline = format!("the {kind} \"{message}\" {violation}");
        let mut text =
            format!("{headline}\n  on {}{}", cx.plan.name_of(node), place(&fields["location"]));
        let details = Some(&fields["details"]).filter(|it| !it.is_null() && **it != json!({}));
        text.extend(details.map(|it| format!("\n  details: {}", quote(&it.to_string()))));
        let mut about = vec![Entity::text(&message)];
        about.extend(details.map(|it| Entity::Text(quote(&it.to_string()))));
        let symptom =
            Symptom { case: Case::Assertion(message.clone()), about, ..Symptom::new(text) };
        if let Err(exit) = cx.fail_unless_known(EarlyExit::AssertionFailed(symptom.on([node]))) {
            cx.trace_step(node, Kind::Run, |step| {
                step.error = Some(headline);
                // The message has only an excerpt of the details.
                step.notes.extend(details.cloned());
            });
            return Err(exit);
        }
    }
    // That something was reached shows nothing to be right.
    let could_fail = is_satisfied && fields["assert_type"] == "always"
        || !is_required && fields["assert_type"] == "reachability";
    cx.checks.has_checked |= could_fail;
    cx.checks.findings.has_check |= could_fail && cx.rules.judges_errors;
    if is_satisfied {
        cx.kernel.world.note_with_faults(FeatureKind::Assertions, name_of(&message));
    }
    if is_required {
        let count = cx.checks.marks.entry(MarkKind::Named.key_of(&message)).or_default();
        *count += u64::from(is_satisfied);
        if is_satisfied && *count == 1 {
            cx.trace_step(node, Kind::Run, |step| step.marks.push(message));
        }
    }
    Ok(())
}
