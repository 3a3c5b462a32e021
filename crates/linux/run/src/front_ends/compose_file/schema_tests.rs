//! Makes the JSON Schema and the reference page of `x-quorate` from the schema of cluster files, with
//! the differences that `settings` and `defaults` introduce.

use quorate_testing::file_schema::{
    assert_page, assert_schema_file, field_mut, for_each_schema, render_fields,
};
use serde_json::{Value, json};

use super::defaults::{self, HARSH_FAULTS};
use super::requests::KEYS;
use super::settings::{
    COMMAND_FIELDS, JOB, LIST_FIELDS, OWN_FIELDS, REQUESTS, SERVICE_FIELDS, WORKLOAD,
};
use crate::front_ends::cluster_file::schema_tests::schema_at;

const TOP_LEVEL: &str = "#/properties/x-quorate";

const JOB_DESCRIPTION: &str = "Whether the service is a job, such as a migration: it is ready once \
    it has exited with 0, and runs again only in an upgrade. Set it if quorate does not \
    [recognize the job](containers.md#jobs) by itself.";
const FAULTS_DESCRIPTION: &str = "The faults to inject, with [one entry for each \
    kind](cluster-file.md#faults). They replace the default mixture, so `{}` means none. Set it to \
    test failing disks or wrong clocks, as in `faults: { disk_full: { count: 1, lasts: 2s } }`.";
const CLOCKS_DESCRIPTION: &str = "How wrong the containers' clocks are between faults. Set it if \
    your services run on different hosts in production.";
const WORKLOAD_DESCRIPTION: &str = "A command that runs your [end-to-end \
    tests](../guides/compose.md#run-your-end-to-end-tests). They have to pass before and after the \
    faults, and may fail in between. `--workload` takes its place.";
const REQUESTS_DESCRIPTION: &str = "[Writes and reads](requests.md), as curl commands or in a HAR \
    file. quorate makes a workload and its check of them.";
/// In the order of `KEYS`.
const REQUEST_DESCRIPTIONS: [&str; 7] = [
    "curl commands that each add something, such as an order.",
    "curl commands whose answers show the writes.",
    "curl commands that change what one write has added.",
    "curl commands that remove what one write has added.",
    "curl commands that log in. Later requests get their cookies and their token.",
    "A browser's recording, from which quorate takes all kinds of requests.",
    "The names of fields that are not compared.",
];

/// The fields whose default differs from that in a cluster file.
fn own_defaults() -> [(&'static str, String); 6] {
    let start = defaults::start_timeout(&[]);
    let recovery = defaults::recovery_timeout(&[]);
    [
        ("time_unit", defaults::description().time_unit.to_string()),
        ("start_timeout", format!("{start}, plus time for each service and its health checks")),
        (
            "recovery_timeout",
            format!(
                "{recovery}, plus the longest `stop_grace_period` and `start_period` of a service"
            ),
        ),
        ("faults", format!("a mixture of all kinds except `{}`", HARSH_FAULTS.join("`, `"))),
        (
            "upgrade_strategy",
            "`rolling` if a service has `update_config` or several replicas, and otherwise `recreate`"
                .to_owned(),
        ),
        ("clocks", "the defaults of [its fields](cluster-file.md#clocks)".to_owned()),
    ]
}

fn top_level() -> Value {
    let mut schema = schema_at(TOP_LEVEL);
    schema["title"] = "quorate's settings for the application".into();
    schema["type"] = json!(["object", "null"]);
    for (path, default) in own_defaults() {
        let field = field_mut(&mut schema, path);
        field.as_object_mut().unwrap().remove("default");
        field["x-default"] = default.into();
    }
    for path in ["setup", "check"] {
        let text = &mut field_mut(&mut schema, path)["description"];
        assert!(text.as_str().unwrap().contains("first node"));
        *text = text.as_str().unwrap().replace("first node", "first client").into();
    }
    field_mut(&mut schema, "faults")["description"] = FAULTS_DESCRIPTION.into();
    field_mut(&mut schema, "clocks")["description"] = CLOCKS_DESCRIPTION.into();
    schema["properties"][WORKLOAD] =
        json!({ "type": "string", "x-default": "none", "description": WORKLOAD_DESCRIPTION });
    let kinds = KEYS.into_iter().zip(REQUEST_DESCRIPTIONS).map(|(key, text)| {
        let items = json!({ "type": "string" });
        (key, json!({ "type": ["array", "string"], "items": items, "description": text }))
    });
    schema["properties"][REQUESTS] = json!({
        "type": "object",
        "x-default": "none",
        "description": REQUESTS_DESCRIPTION,
        "properties": Value::from_iter(kinds),
        "additionalProperties": false,
    });
    schema
}

fn of_service() -> Value {
    let mut fields = field_mut(&mut top_level(), "group.*")["properties"].take();
    fields[JOB] = json!({ "type": "boolean", "default": false, "description": JOB_DESCRIPTION });
    json!({
        "title": "quorate's settings for this service",
        "type": ["object", "null"],
        "properties": Value::from_iter(SERVICE_FIELDS.map(|name| (name, fields[name].take()))),
        "additionalProperties": false,
    })
}

/// Widens a table by what only a Compose file may write.
fn allow_yaml_forms(table: &mut Value) {
    // Another of the merged files may have the rest.
    table.as_object_mut().unwrap().remove("required");
    let Some(Value::Object(fields)) = table.get_mut("properties") else { return };
    let like_string = json!(["string", "number", "boolean", "array"]);
    for (name, field) in fields {
        if name == "environment" {
            field["additionalProperties"]["type"] = like_string.clone();
        } else if COMMAND_FIELDS.contains(&name.as_str()) {
            field["type"] = like_string.clone();
        } else if LIST_FIELDS.contains(&name.as_str()) {
            field["type"] = json!(["array", "string"]);
        }
    }
}

/// Any single value may come from one of Compose's variables.
fn allow_variable(schema: &mut Value) {
    if let Some(Value::String(pattern)) = schema.get_mut("pattern") {
        pattern.push_str(r"|\$");
    } else if let Some(name @ ("integer" | "number" | "boolean")) = schema["type"].as_str() {
        schema["type"] = json!([name, "string"]);
        schema["pattern"] = r"\$".into();
    }
    for keyword in ["enum", "oneOf"] {
        if let Some(values) = schema.as_object_mut().unwrap().remove(keyword) {
            schema["anyOf"] = json!([{ keyword: values }, { "type": "string", "pattern": r"\$" }]);
        }
    }
}

#[test]
fn the_schema_is_current() {
    let service = json!({ "properties": { "x-quorate": of_service() } });
    let mut schema = json!({
        "properties": { "x-quorate": top_level(), "services": { "additionalProperties": service } },
    });
    for_each_schema(&mut schema, allow_yaml_forms);
    for_each_schema(&mut schema, allow_variable);
    assert_schema_file("compose", "x-quorate in a Compose file", schema);
}

#[test]
fn the_page_is_current() {
    let mut top_level = top_level();
    let mut differing = json!({});
    let paths = own_defaults().map(|(path, _)| path);
    for path in paths.into_iter().chain(["setup", "check", "clients.service"]).chain(OWN_FIELDS) {
        let mut field = field_mut(&mut top_level, path).take();
        // The page on cluster files has the fields of the tables.
        if field.as_object_mut().unwrap().remove("properties").is_some() {
            field["title"] = "table".into();
        }
        differing["properties"][path] = field;
    }
    let page = format!(
        "\n## Top-level fields that differ from a cluster file\n{}\n## Fields of a service\n{}",
        render_fields("", &differing),
        render_fields("SERVICE.", &of_service()),
    );
    assert_page("x-quorate", &page);
}
