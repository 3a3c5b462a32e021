//! Reads which service waits for which, and checks that all can start.

use std::collections::BTreeMap;

use crate::model::{Condition, Dependency, Service};
use crate::problem::Result;
use crate::tree::Node;

const CONDITIONS: [(&str, Condition); 3] = [
    ("service_started", Condition::Started),
    ("service_healthy", Condition::Healthy),
    ("service_completed_successfully", Condition::CompletedSuccessfully),
];

/// The dependencies of a service whose other keys have been read.
pub(super) fn read(
    root: &Node,
    service: &Service,
    disabled: &[String],
) -> Result<BTreeMap<String, Dependency>> {
    let mut named = BTreeMap::new();
    let started = Dependency { condition: Condition::Started, required: true, restart: false };
    let restarting = Dependency { restart: true, ..started };
    for link in &service.links {
        named.insert(link.service.clone(), (restarting, service.place_of("links")));
    }
    for source in &service.volumes_from {
        named.insert(source.service.clone(), (started, service.place_of("volumes_from")));
    }
    for key in ["network_mode", "ipc", "uts"] {
        let namespace = service.definition.text_at(key)?.unwrap_or_default();
        if let Some(other) = namespace.strip_prefix("service:") {
            named.insert(other.to_owned(), (restarting, service.place_of(key)));
        }
    }
    for entry in service.definition.entries_at("depends_on")? {
        let condition = entry.node.required("condition")?.one_of(&CONDITIONS)?;
        let required = entry.node.optional("required", Node::flag)?.unwrap_or(true);
        let restart = entry.node.flag_at("restart")?;
        let dependency = Dependency { condition, required, restart };
        named.insert(entry.key.clone(), (dependency, entry.place.clone()));
    }
    let mut dependencies = BTreeMap::new();
    for (name, (dependency, place)) in named {
        let other = root.definition("services", &name, &place)?;
        if !disabled.contains(&name) {
            dependencies.insert(name, dependency);
        } else if dependency.required {
            let what = format!("`{}` depends on `{name}`, which is not enabled", service.name);
            let profiles = other.node.texts_at("profiles")?.join("` or `");
            return Err(place.problem(what, format!("enable the profile `{profiles}`")));
        }
    }
    Ok(dependencies)
}

pub(super) fn check_cycles(services: &[Service]) -> Result<()> {
    let mut unchecked: BTreeMap<_, _> =
        services.iter().map(|service| (&service.name, service)).collect();
    for start in services {
        let mut path = vec![start];
        while let Some(last) = path.last() {
            let Some(next) = last.depends_on.keys().find_map(|name| unchecked.get(name)) else {
                unchecked.remove(&last.name);
                path.pop();
                continue;
            };
            if let Some(index) = path.iter().position(|service| service.name == next.name) {
                let cycle: Vec<_> =
                    path[index..].iter().chain([next]).map(|service| &*service.name).collect();
                let what = format!("services depend on each other: {}", cycle.join(" → "));
                let place = last.place_of(&format!("depends_on.{}", next.name));
                return Err(place.problem(what, "remove one of these dependencies"));
            }
            path.push(next);
        }
    }
    Ok(())
}
