//! The form in which a failing run is kept in the package. Users commit it, so it says nothing about
//! their machine: neither their `PATH` nor their folders, nor what the nodes have printed.

use serde_json::Value;

/// These fields of `[schedule]` are those of the machine.
const LOCAL_FIELDS: [&str; 4] = ["directory", "cluster_file", "origin", "path"];
const SCHEDULE: &str = "\n[schedule]\n";
/// Stands for the package's folder, which a setting may name.
const PACKAGE: &str = "QUORATE_HARNESS_PACKAGE";

/// The text of a repro file that was written in the package at `root`, for any machine.
pub(super) fn portable(repro: &str, root: &str) -> String {
    // The message and the record of the host quote paths, and a replay needs neither.
    let repro = repro.rsplit_once("\n# If a replay diverges").map_or(repro, |(before, _)| before);
    let Some((head, schedule)) = repro.rsplit_once(SCHEDULE) else { return repro.to_owned() };
    let head = match head.split_once("\nmessage = ").zip(head.rfind("\ntrace_hash = ")) {
        Some(((before, _), after)) => format!("{before}{}", &head[after..]),
        None => head.to_owned(),
    };
    let (first, rest) = split_first_fields(schedule);
    let is_local = |line: &str| LOCAL_FIELDS.iter().any(|field| has_field(line, field));
    let first = String::from_iter(first.split_inclusive('\n').filter(|line| !is_local(line)));
    format!("{head}{SCHEDULE}{first}{rest}").replace(&within_string(root), PACKAGE)
}

/// A saved run as a repro file for the package at `root`. `None` if it has its own folder and `PATH`,
/// as those of 0.7.0 do.
pub(super) fn local(saved: &str, root: &str, cluster_file: &str) -> Option<String> {
    let (head, schedule) = saved.rsplit_once(SCHEDULE)?;
    if split_first_fields(schedule).0.lines().any(|line| has_field(line, "directory")) {
        return None;
    }
    let file = Value::from(cluster_file);
    let fields =
        format!("directory = \"{PACKAGE}\"\norigin = \"{PACKAGE}\"\ncluster_file = {file}\n");
    Some(format!("{head}{SCHEDULE}{fields}{schedule}").replace(PACKAGE, &within_string(root)))
}

/// The fields that come before any text of the user's, and the others.
fn split_first_fields(schedule: &str) -> (&str, &str) {
    schedule.split_at(schedule.find("workload_seed = ").unwrap_or(0))
}

fn has_field(line: &str, field: &str) -> bool {
    line.strip_prefix(field).is_some_and(|rest| rest.starts_with(" = "))
}

/// A text as it is between the quotes of TOML.
pub(super) fn within_string(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}
