//! Derives the JSON Schema and the reference page of cluster files, and checks their defaults.

use std::path::Path;

use quorate_engine::Seed;
use quorate_engine::workload::TransactionKind;
use quorate_history::{Consistency, Model};
use quorate_linux::fault_points::OperationKind;
use quorate_linux::machine_settings::{FileSystem, Moment, Stall, User};
use quorate_linux::request_points::RequestFault;
use quorate_testing::file_schema::{
    assert_defaults, assert_page, assert_schema_file, field_mut, normalize, render_file,
};
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use super::layout::fields_of;
use super::toml_tables::ClusterFile;
use crate::cluster::conditions::CHOICES;
use crate::cluster::{Cluster, FaultTables, LINK_FAULTS};
use crate::plan::placeholders::NAMES;
use crate::plan::start_fault::INTERRUPTED_START;
use crate::plan::{OUTPUT, Plan};
use crate::workloads::maelstrom::Workload;

/// The schema of all that [`ClusterFile`] reads. `root` is where it will stand in its document.
pub(crate) fn schema_at(root: &str) -> Value {
    let mut settings = SchemaSettings::draft07();
    settings.inline_subschemas = true;
    settings.meta_schema = None;
    let derived = settings.into_generator().into_root_schema_for::<ClusterFile>();
    let mut schema = normalize(derived.to_value());
    add_names(&mut schema);
    add_trigger_points(&mut schema);
    share_fault_tables(&mut schema, root);
    field_mut(&mut schema, "node")["propertyNames"] = json!({ "title": "ID", "pattern": r"^\d+$" });
    field_mut(&mut schema, "vary")["title"] = "table of lists".into();
    *field_mut(&mut schema, "vary.*.*") = json!({ "type": ["string", "number", "boolean"] });
    schema
}

fn fault_names() -> Vec<&'static str> {
    let tables = fields_of::<FaultTables>();
    let deaths =
        RequestFault::ALL.map(RequestFault::name).into_iter().filter(|it| !tables.contains(it));
    tables.iter().copied().chain(deaths).chain([Stall::KIND, INTERRUPTED_START]).collect()
}

/// Lists the values of the fields that are read as strings, or as types of other crates.
fn add_names(schema: &mut Value) {
    let levels = Vec::from_iter(Consistency::all().map(Consistency::name));
    let workloads = [fields_of::<TransactionKind>(), fields_of::<Workload>()].concat();
    let of_group = Vec::from_iter(fault_names().into_iter().filter(|kind| *kind != "noise"));
    let choices = CHOICES.map(|it| it.to_string());
    let choices = choices.each_ref().map(String::as_str);
    // Files with the spellings of earlier releases stay valid.
    let old_choices = CHOICES.map(|it| it.name());
    for (path, names) in [
        ("user", fields_of::<User>()),
        ("leave_out.*", &[&fault_names()[..], &choices, &old_choices].concat()),
        ("group.*.leave_out.*", &of_group),
        ("nodes.file_system", fields_of::<FileSystem>()),
        ("clients.model", fields_of::<Model>()),
        ("clients.workload", &workloads),
        ("clients.consistency", &levels),
        ("maelstrom.consistency", &levels),
    ] {
        field_mut(schema, path)["enum"] = names.into();
    }
    // An alias, which schemars does not see.
    field_mut(schema, "maelstrom.topology")["enum"].as_array_mut().unwrap().push("tree".into());
}

fn add_trigger_points(schema: &mut Value) {
    let restrict = |string: &mut Value| {
        string["pattern"] = format!("^({}|{OUTPUT}(:.*)?)$", Moment::NAMES.join("|")).into();
        string["examples"] = Moment::NAMES.into_iter().chain([OUTPUT]).collect();
    };
    restrict(field_mut(schema, "triggered.*.on"));
    field_mut(schema, "triggered.*.before")["enum"] =
        json!(OperationKind::ALL.map(OperationKind::name));
    let choices = &mut field_mut(schema, "triggers.moments")["anyOf"];
    restrict(&mut choices[0]);
    restrict(&mut choices[1]["items"]);
}

/// A group refers to the cluster's tables of faults, so that schema and page have them only once.
fn share_fault_tables(schema: &mut Value, root: &str) {
    let faults = field_mut(schema, "group.*.faults");
    faults.as_object_mut().unwrap().retain(|key, _| key == "description" || key == "x-default");
    faults["title"] = "table".into();
    faults["allOf"] = json!([{ "$ref": format!("{root}/properties/faults") }]);
    let of_network = [&LINK_FAULTS[..], &["noise"]].concat();
    faults["propertyNames"] = json!({ "not": { "enum": of_network } });
}

fn schema() -> Value {
    let mut schema = schema_at("#");
    // Only a Compose file has services.
    field_mut(&mut schema, "clients")["properties"].as_object_mut().unwrap().remove("service");
    schema
}

#[test]
fn the_schema_and_the_page_are_current() {
    let first = ["nodes", "node", "group", "clients", "faults", "triggered", "actions"];
    assert_page("cluster-file", &render_file(&schema(), &first));
    assert_schema_file("cluster", "quorate cluster file", schema());
}

/// Completes a file so that it is valid, and draws some plans. Many defaults apply only then.
fn plans(mut file: Value) -> Vec<Plan> {
    if file.get("nodes").is_none() {
        file["nodes"]["count"] = 3.into();
    }
    file["nodes"]["command"] = "server".into();
    if let Some(group) = file.pointer_mut("/group/example") {
        group["command"] = "server".into();
    }
    if let Some(clients) = file.get_mut("clients") {
        clients["model"] = "etcd".into();
    }
    for step in ["/actions/example/steps/0", "/actions/example"] {
        if let Some(step) = file.pointer_mut(step) {
            step["command"] = "true".into();
            break;
        }
    }
    let text = toml::to_string(&file).unwrap();
    let cluster = Cluster::from_text(Path::new("c.toml"), &text).expect(&text);
    (0..8).map(|seed| cluster.plan(Seed(seed))).collect()
}

#[test]
fn the_documented_defaults_are_those_of_the_code() {
    let checked = assert_defaults(&schema(), plans);
    assert!(checked > 70, "{checked}");
}

#[test]
fn each_documented_kind_of_fault_can_be_left_out() {
    for plan in plans(json!({ "leave_out": fault_names() })) {
        assert_eq!(plan.world.faults, []);
        assert_eq!(plan.actions, []);
    }
}

#[test]
fn the_page_has_each_placeholder_and_trigger_point_and_a_valid_example() {
    let page = include_str!("../../../../../../docs/reference/cluster-file.md");
    for name in NAMES {
        assert!(page.contains(&format!("| `{{{name}}}` |")), "{name}");
    }
    let on = field_mut(&mut schema(), "triggered.*.on")["description"].take();
    for name in Moment::NAMES {
        assert!(on.as_str().unwrap().contains(&format!("`\"{name}\"`")), "{name}");
    }
    let example = &quorate_testing::markdown::blocks(page, "toml")[0];
    assert_eq!(Cluster::from_text(Path::new("c.toml"), example).unwrap().warnings(), []);
}
