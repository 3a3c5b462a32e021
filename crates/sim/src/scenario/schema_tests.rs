//! Derives the JSON Schema and the reference page of scenarios, and checks their defaults.

use quorate_testing::file_schema::{
    assert_defaults, assert_page, assert_schema_file, field_mut, normalize, render_file,
};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use super::Choices;
use super::toml_tables::{Reachable, Spec};
use crate::document;
use crate::schedule::{MessageKind, Moment};

fn derive<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::draft07().with(|settings| settings.inline_subschemas = true);
    normalize(settings.into_generator().into_root_schema_for::<T>().to_value())
}

fn schema() -> Value {
    let mut schema = derive::<Spec>();
    field_mut(&mut schema, "must_reach.*")["enum"] = Reachable::names().collect();
    // The engine reads these as strings, since each system has names of its own.
    field_mut(&mut schema, "triggers.moments")["anyOf"] =
        derive::<Choices<Moment>>()["anyOf"].take();
    let kinds = json!(MessageKind::ALL.map(MessageKind::name));
    let messages = &mut field_mut(&mut schema, "faults.intercept.messages")["anyOf"];
    messages[0]["enum"] = kinds.clone();
    messages[1]["items"]["enum"] = kinds;
    schema
}

#[test]
fn the_schema_and_the_page_are_current() {
    let first = ["cluster", "phases", "floors", "workload", "faults", "network", "disk", "clocks"];
    assert_page("scenario", &render_file(&schema(), &first));
    assert_schema_file("scenario", "quorate scenario", schema());
}

#[test]
fn the_documented_defaults_are_those_of_the_code() {
    let checked = assert_defaults(&schema(), |file| -> Spec {
        document::read("example.toml", &toml::to_string(&file).unwrap()).unwrap()
    });
    assert!(checked > 100, "{checked}");
}
