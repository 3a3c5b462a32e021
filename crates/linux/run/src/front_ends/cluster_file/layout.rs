//! Finds tables and fields that stand in the wrong place or have the wrong form.
//!
//! The reader of the tables would call each of their entries unknown, and advise to remove it. This
//! names the one mistake instead.

use quorate_base::spelling::closest;
use quorate_engine::document::{Misfit, misfit};
use serde::de::{self, DeserializeOwned, Visitor};
use toml::{Table, Value};

use super::toml_tables::{ClientsTable, ClusterFile, NodesTable};
use crate::cluster::{Checked, Group, NodeOverride, require};

/// The engine's kinds of faults that need to know a program's files or messages.
const UNSUPPORTED_FAULTS: [&str; 6] =
    ["bit_rot", "misdirected_write", "misdirected_read", "intercept", "failed_read", "bad_sector"];

impl ClusterFile {
    /// The fields at the top and then those of the two large tables, each with its path after a dot.
    pub(crate) fn fields() -> [(&'static str, &'static [&'static str]); 3] {
        [
            ("", fields_of::<ClusterFile>()),
            (".clients", fields_of::<ClientsTable>()),
            (".nodes", fields_of::<NodesTable>()),
        ]
    }
}

/// The first mistake of each table.
pub(super) fn mistakes(file: &Table) -> Vec<Misfit> {
    let mut checks = vec![
        require_names(file, "", "node", "[nodes] for all nodes, or [node.0] for the first"),
        require_names(file, "", "group", "[group.NAME]"),
        require_names(file, "", "actions", "[actions.NAME]"),
        check_lists(file),
        check_place(file, "", fields_of::<ClusterFile>()),
        check_faults(file, ""),
    ];
    if let Some(Value::Table(clients)) = file.get("clients") {
        checks.push(check_place(clients, "clients.", fields_of::<ClientsTable>()));
    }
    if let Some(Value::Table(nodes)) = file.get("nodes") {
        checks.push(check_place(nodes, "nodes.", fields_of::<NodesTable>()));
        checks.push(require_names(nodes, "nodes.", "program", "[nodes.program.NAME]"));
    }
    for (path, node) in tables_in(file, "node") {
        checks.push(check_place(node, &path, fields_of::<NodeOverride>()));
    }
    for (path, group) in tables_in(file, "group") {
        checks.push(check_place(group, &path, fields_of::<Group>()));
        checks.push(require_names(group, &path, "program", &format!("[{path}program.NAME]")));
        checks.push(check_faults(group, &path));
    }
    checks.into_iter().filter_map(Result::err).collect()
}

/// The tables within one, each with its path and a dot.
fn tables_in<'a>(file: &'a Table, outer: &'a str) -> impl Iterator<Item = (String, &'a Table)> {
    let entries = file.get(outer).and_then(Value::as_table).into_iter().flatten();
    entries.filter_map(move |(name, value)| Some((format!("{outer}.{name}."), value.as_table()?)))
}

/// Requires that an entry holds only tables, which have names. Here and below, `path` is that of
/// `table` with its dot.
fn require_names(table: &Table, path: &str, entry: &str, header: &str) -> Checked {
    let has_names = match table.get(entry) {
        Some(Value::Table(inner)) => inner.values().all(Value::is_table),
        Some(Value::Array(_)) => false,
        _ => true,
    };
    let what = format!("each entry of `{entry}` has to be a table with a name of its own");
    require(has_names, &format!("{path}{entry}"), what, format!("write its fields below {header}"))
}

fn check_lists(file: &Table) -> Checked {
    let is_list = |name: &str| file.get(name).is_some_and(Value::is_array);
    if let Some(name) = ["trigger", "triggers"].into_iter().find(|name| is_list(name)) {
        return misfit(name, format!("there is no list [[{name}]]"), "did you mean [[triggered]]?");
    }
    require(
        !is_list("nodes"),
        "nodes",
        "[[nodes]] cannot be a list of tables",
        "write [nodes] with a `count`, or [group.NAME] for each kind of nodes",
    )
}

fn check_faults(table: &Table, path: &str) -> Checked {
    let Some(faults) = table.get("faults") else { return Ok(()) };
    let path = format!("{path}faults");
    let remedy = format!("write [{path}.KIND] for each kind");
    require(faults.is_table(), &path, "the faults are tables", remedy)?;
    for kind in UNSUPPORTED_FAULTS {
        let what = "this fault needs to know a program's files or messages";
        require(faults.get(kind).is_none(), &format!("{path}.{kind}"), what, "leave it out")?;
    }
    require(
        faults.get("stall").is_none(),
        &format!("{path}.stall"),
        "threads stall in any case, unless `leave_out` has \"stall\"",
        "remove this table",
    )
}

/// Refuses a field that is not among a table's `own`, but that another table has.
fn check_place(table: &Table, path: &str, own: &[&str]) -> Checked {
    let is_of_machines = path.starts_with("group.") || path.starts_with("node.");
    // An entry that is close to a field of its own table is more likely to be misspelt. But nobody
    // writes `command` for `command_timeout`.
    let is_misspelt = |name: &str| {
        let longer = format!("{name}_");
        closest(name, own.iter().copied().filter(|field| !field.starts_with(&longer))).is_some()
    };
    for name in table.keys() {
        let is_in = |fields: &[&str]| fields.contains(&name.as_str());
        let remedy = if is_in(fields_of::<ClusterFile>()) {
            match table[name].is_table() {
                true => format!("begin its header with [{name}"),
                false => "move it above the file's first header".to_owned(),
            }
        } else if is_in(fields_of::<NodesTable>()) && is_of_machines {
            "move it below [nodes], which describes the machines of all nodes".to_owned()
        } else if is_in(fields_of::<NodesTable>()) {
            "move it below the header [nodes]".to_owned()
        } else if is_in(fields_of::<ClientsTable>()) {
            "move it below the header [clients]".to_owned()
        } else {
            continue;
        };
        if is_misspelt(name) {
            continue;
        }
        let what = match path.strip_suffix('.') {
            Some(table) => format!("[{table}] has no field '{name}'"),
            None => format!("the field '{name}' belongs in a table"),
        };
        return misfit(&format!("{path}{name}"), what, remedy);
    }
    Ok(())
}

/// The names of a struct's fields, or of an enum's variants, in a file.
pub(super) fn fields_of<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut fields: &[&str] = &[];
    T::deserialize(FieldRecorder(&mut fields)).ok();
    fields
}

/// A deserializer without any data, which only notes the fields that it is asked for.
struct FieldRecorder<'a>(&'a mut &'static [&'static str]);

impl<'de> de::Deserializer<'de> for FieldRecorder<'_> {
    type Error = de::value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Self::Error> {
        Err(de::Error::custom("there is no data"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        *self.0 = fields;
        self.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        self.deserialize_struct(name, variants, visitor)
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map identifier ignored_any
    }
}
