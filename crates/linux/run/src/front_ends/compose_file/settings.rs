//! The key `x-quorate`, which takes the settings of a cluster file.
//!
//! They are written out as one, with a line for each value. So both formats have one reader, and
//! the line of its error leads back to a place in the Compose file.

use quorate_base::spelling::closest;
use quorate_compose::{Entry, Node, Place, Problem, Project, Service, Value};
use quorate_engine::document::{self, DocumentError, Misfit};

use crate::cluster::require_known;
use crate::front_ends::cluster_file::ClusterFile;
use crate::plan::containers::command_line;

/// The fields of a group that a service's own keys stand for, with those keys.
const REPLACED_FIELDS: [(&str, &str); 4] = [
    ("count", "deploy.replicas"),
    ("command", "command"),
    ("program", "command"),
    ("image", "image"),
];
pub(super) const JOB: &str = "job";
pub(super) const REQUESTS: &str = "requests";
pub(super) const WORKLOAD: &str = "workload";
/// The top-level fields that a cluster file lacks.
pub(super) const OWN_FIELDS: [&str; 2] = [REQUESTS, WORKLOAD];
pub(super) const SERVICE_FIELDS: [&str; 9] = [
    "faults",
    "leave_out",
    "error_answers",
    "kill_children",
    "interrupt_start",
    "ready",
    "prepare",
    "environment",
    JOB,
];
/// The fields that also take a list of words.
pub(super) const COMMAND_FIELDS: [&str; 5] = ["command", "check", "setup", "prepare", WORKLOAD];
/// The lists that also take a single string.
pub(super) const LIST_FIELDS: [&str; 3] = ["images", "leave_out", "known_failures"];
/// The tables whose keys are the user's own names, and so may look like any field.
const TABLES_OF_NAMES: [&str; 5] = ["actions", "environment", "group", "program", "vary"];

#[derive(Debug, Default)]
pub(super) struct Settings {
    pub(super) text: String,
    /// For each line of the text.
    places: Vec<Place>,
}

impl Settings {
    pub(super) fn of(project: &Project) -> Result<Settings, Problem> {
        let mut settings = Settings::default();
        let top = entries(project.extension.as_ref())?;
        let of_services = project.services.iter().flat_map(|service| &service.extension);
        project.extension.iter().chain(of_services).try_for_each(check_forms)?;
        let first = project.extension.as_ref().map(|it| &it.place);
        let first = first.unwrap_or(&project.services[0].place);
        settings.add_line(first, String::new());
        for entry in top.iter().filter(|entry| entry.key != "group") {
            if OWN_FIELDS.contains(&entry.key.as_str()) {
                continue;
            }
            check_spelling(entry)?;
            check_place(entry, ClusterFile::fields()[0].1)?;
            settings.add_entry(entry, "")?;
        }
        let groups = entries(project.extension.as_ref().and_then(|it| it.get("group")))?;
        settings.add_line(first, "[group]".to_owned());
        for service in &project.services {
            let at_top = groups.iter().find(|entry| entry.key == service.name);
            settings.add_service(service, entries(at_top.map(|entry| &entry.node))?)?;
        }
        let is_service = |name| {
            project.service(name).is_some() || project.disabled_services.iter().any(|it| it == name)
        };
        for entry in groups.iter().filter(|entry| !is_service(&entry.key)) {
            settings.add_entry(entry, "")?;
        }
        Ok(settings)
    }

    pub(super) fn read(&self) -> Result<ClusterFile, Problem> {
        document::read_converted(&self.text).map_err(|error| self.relocate(error))
    }

    pub(super) fn locate(&self, Misfit { path, what, remedy, .. }: Misfit) -> Problem {
        self.relocate(document::error_at("", &self.text, &path, what, remedy))
    }

    fn relocate(&self, error: DocumentError) -> Problem {
        let line = error.place.line.clamp(1, self.places.len());
        self.places[line - 1].problem(error.what, error.remedy)
    }

    fn add_service(&mut self, service: &Service, further: &[Entry]) -> Result<(), Problem> {
        self.add_line(&service.place, format!("{} = {{", quoted(&service.name)));
        let own = entries(service.extension.as_ref())?.iter().filter(|entry| entry.key != JOB);
        for entry in own.chain(further) {
            if let Some((field, key)) =
                REPLACED_FIELDS.iter().find(|(field, _)| *field == entry.key)
            {
                let what = format!("`{field}` is not for a service");
                return Err(entry
                    .place
                    .problem(what, format!("use the service's own key `{key}`")));
            }
            check_place(entry, &SERVICE_FIELDS)?;
            require_known("", "setting of a service", &entry.key, &SERVICE_FIELDS)
                .map_err(|misfit| entry.place.problem(misfit.what, misfit.remedy))?;
            self.add_entry(entry, ",")?;
        }
        self.add_line(&service.place, "}".to_owned());
        Ok(())
    }

    fn add_entry(&mut self, entry: &Entry, end: &str) -> Result<(), Problem> {
        let start = format!("{} = ", quoted(&entry.key));
        let mut node = entry.node.clone();
        match (entry.key.as_str(), &mut node.value) {
            // YAML's users quote no numbers, and no `true` that is a command.
            ("environment", Value::Map(variables)) => {
                variables.iter_mut().for_each(|it| make_text(&mut it.node.value));
            }
            (key, value) if COMMAND_FIELDS.contains(&key) => make_text(value),
            (key, Value::String(_)) if LIST_FIELDS.contains(&key) => {
                node.value = Value::List(vec![entry.node.clone()]);
            }
            _ => {}
        }
        self.add_value(&entry.place, &start, &node, end)
    }

    fn add_value(
        &mut self,
        place: &Place,
        start: &str,
        node: &Node,
        end: &str,
    ) -> Result<(), Problem> {
        let last = match &node.value {
            Value::Null => {
                return Err(
                    place.problem("this has no value", "give one, or {} for an empty table")
                );
            }
            Value::Bool(flag) => format!("{start}{flag}"),
            Value::Integer(number) => format!("{start}{number}"),
            Value::Float(number) => format!("{start}{}", toml::Value::Float(*number)),
            Value::String(text) => format!("{start}{}", quoted(text)),
            Value::List(items) => {
                self.add_line(place, format!("{start}["));
                items.iter().try_for_each(|item| self.add_value(&item.place, "", item, ","))?;
                "]".to_owned()
            }
            Value::Map(entries) => {
                self.add_line(place, format!("{start}{{"));
                entries.iter().try_for_each(|entry| self.add_entry(entry, ","))?;
                "}".to_owned()
            }
        };
        self.add_line(place, last + end);
        Ok(())
    }

    fn add_line(&mut self, place: &Place, line: String) {
        self.text += &(line + "\n");
        self.places.push(place.clone());
    }
}

/// The entry of a top-level field.
pub(super) fn own_field<'a>(project: &'a Project, key: &str) -> Option<&'a Entry> {
    let all = entries(project.extension.as_ref()).ok()?;
    all.iter().find(|entry| entry.key == key)
}

/// The text of a field that is a command.
pub(super) fn command_of(entry: &Entry) -> Result<String, Problem> {
    let mut value = entry.node.value.clone();
    make_text(&mut value);
    match value {
        Value::String(command) if !command.trim().is_empty() => Ok(command),
        _ => Err(entry.place.problem(format!("`{}` is no command", entry.key), "give one")),
    }
}

/// The reader of cluster files cannot suggest a field that it lacks.
fn check_spelling(entry: &Entry) -> Result<(), Problem> {
    let is_known = ClusterFile::fields().iter().any(|(_, it)| it.contains(&entry.key.as_str()));
    match closest(&entry.key, OWN_FIELDS.into_iter()).filter(|_| !is_known) {
        Some(meant) => Err(entry.place.problem(
            format!("there is no setting `{}`", entry.key),
            format!("did you mean `{meant}`?"),
        )),
        None => Ok(()),
    }
}

/// Refuses a setting that is not among the `own` ones of its place, but belongs elsewhere.
fn check_place(entry: &Entry, own: &[&str]) -> Result<(), Problem> {
    let key = entry.key.as_str();
    let home = ClusterFile::fields().into_iter().find(|(_, fields)| fields.contains(&key));
    let home = if OWN_FIELDS.contains(&key) { Some("") } else { home.map(|(table, _)| table) };
    let Some(table) = home.filter(|_| !own.contains(&key)) else { return Ok(()) };
    let remedy = format!("move it below `x-quorate{table}`, at the top of the file");
    Err(entry.place.problem(format!("`{key}` does not belong here"), remedy))
}

/// Refuses a wrong value of a field that has more forms here than in a cluster file, whose reader
/// would name only one of them.
fn check_forms(node: &Node) -> Result<(), Problem> {
    match &node.value {
        Value::Map(fields) => fields.iter().try_for_each(check_form),
        Value::List(items) => items.iter().try_for_each(check_forms),
        _ => Ok(()),
    }
}

fn check_form(field: &Entry) -> Result<(), Problem> {
    let key = field.key.as_str();
    let remedy = match &field.node.value {
        Value::Map(named) if TABLES_OF_NAMES.contains(&key) => {
            return named.iter().try_for_each(|entry| check_forms(&entry.node));
        }
        Value::Map(_) if COMMAND_FIELDS.contains(&key) => {
            "give a command line in quotes, or a list of its words"
        }
        Value::Bool(_) | Value::Integer(_) | Value::Float(_) | Value::Map(_)
            if LIST_FIELDS.contains(&key) =>
        {
            "give a string, or a list of strings"
        }
        _ => return check_forms(&field.node),
    };
    Err(field.place.problem(format!("`{key}` cannot be a value of this type"), remedy))
}

/// Whether a service says of itself that it is a job.
pub(super) fn is_declared_job(service: &Service) -> Result<bool, Problem> {
    match service.extension.as_ref().and_then(|it| it.get(JOB)) {
        None => Ok(false),
        Some(Node { value: Value::Bool(is_job), .. }) => Ok(*is_job),
        Some(other) => Err(other.place.problem("`job` is a switch", "write true or false")),
    }
}

fn entries(node: Option<&Node>) -> Result<&[Entry], Problem> {
    match node {
        None | Some(Node { value: Value::Null, .. }) => Ok(&[]),
        Some(Node { value: Value::Map(entries), .. }) => Ok(entries),
        Some(other) => Err(other
            .place
            .problem("this is not a mapping of settings", "write `NAME: VALUE` on each line")),
    }
}

/// A list is taken for the words of a command.
fn make_text(value: &mut Value) {
    *value = Value::String(match value {
        Value::Bool(flag) => flag.to_string(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::List(items) => {
            items.iter_mut().for_each(|item| make_text(&mut item.value));
            let word = |item: &Node| {
                if let Value::String(it) = &item.value { Some(it.clone()) } else { None }
            };
            let Some(words) = items.iter().map(word).collect::<Option<Vec<_>>>() else { return };
            command_line(&words)
        }
        _ => return,
    });
}

/// A string of JSON is one of TOML on a single line, if it escapes one more character.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}
