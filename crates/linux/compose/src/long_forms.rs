//! Gives each value of a document its long form, so that merging and reading meet only that.
//!
//! It also resolves what depends on where the document is: relative paths, and variables that are
//! named without a value.

use std::mem::take;
use std::path::Path;

use crate::files::{absolute, clean, is_remote};
use crate::interpolate::Variables;
use crate::problem::Result;
use crate::tree::{Node, Value};

/// What a document's paths and variables refer to.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) folder: &'a Path,
    pub(crate) variables: &'a Variables,
}

type Rule = fn(&mut Node, Scope<'_>) -> Result<()>;

/// They apply in this order. `*` stands for all values or items, and `|` separates keys.
const RULES: &[(&str, Rule)] = &[
    ("services|networks|volumes|secrets|configs", check_names),
    ("services|networks|volumes|secrets|configs.*", check_mapping),
    ("include.*", |node, _| wrap_in_mapping(node, "path")),
    ("include.*.path|env_file", wrap_in_list),
    ("networks.*.ipam", check_mapping),
    ("volumes.*.driver_opts", bound_device),
    ("secrets|configs.*.file", host_path),
    ("secrets|configs.*.environment", name_and_value),
    ("services.*.extends", |node, _| wrap_in_mapping(node, "service")),
    ("services.*.healthcheck|deploy", check_mapping),
    ("services.*.deploy.restart_policy|resources", check_mapping),
    ("services.*.deploy.resources.limits|reservations", check_mapping),
    ("services.*.build", |node, _| wrap_in_mapping(node, "context")),
    ("services.*.build.context", build_context),
    ("services.*.build.args", environment),
    ("services.*.build.additional_contexts|ssh", assignments),
    ("services.*.build.additional_contexts.*", build_context),
    ("services.*.build.ssh.*", host_path),
    ("services.*.build.extra_hosts", hosts),
    ("services.*.build.no_cache_filter", wrap_in_list),
    ("services.*.build.secrets.*", |node, _| wrap_in_mapping(node, "source")),
    ("services.*.environment", environment),
    ("services.*.sysctls", assignments),
    ("services.*.post_start|pre_stop.*.environment", environment),
    ("services.*.env_file|tmpfs", wrap_in_list),
    ("services.*.env_file.*", |node, _| wrap_in_mapping(node, "path")),
    ("services.*.env_file.*.path", host_path),
    ("services.*.depends_on", dependencies),
    ("services.*.networks", names),
    ("services.*.depends_on|networks.*", check_mapping),
    ("services.*.extra_hosts", hosts),
    ("services.*.volumes.*", volume),
    ("services.*.volumes.*.bind|volume|tmpfs", check_mapping),
    ("services.*.secrets.*", |node, _| mounted_file(node, "/run/secrets")),
    ("services.*.configs.*", |node, _| mounted_file(node, "/")),
];

pub(crate) fn expand(document: &mut Node, scope: Scope<'_>) -> Result<()> {
    RULES.iter().try_for_each(|(path, rule)| apply(document, path, *rule, scope))
}

fn apply(node: &mut Node, path: &str, rule: Rule, scope: Scope<'_>) -> Result<()> {
    match path.split_once('.').unwrap_or((path, "")) {
        _ if node.is_null() => Ok(()),
        ("", _) => rule(node, scope),
        ("*", rest) => {
            node.children_mut().into_iter().try_for_each(|child| apply(child, rest, rule, scope))
        }
        (keys, rest) => keys.split('|').try_for_each(|key| {
            node.get_mut(key).map_or(Ok(()), |child| apply(child, rest, rule, scope))
        }),
    }
}

fn check_mapping(node: &mut Node, _: Scope<'_>) -> Result<()> {
    node.entries().map(drop)
}

fn check_names(node: &mut Node, _: Scope<'_>) -> Result<()> {
    match node.entries()?.iter().find(|entry| !is_name(&entry.key)) {
        Some(entry) => {
            let what = format!("`{}` cannot be a name", entry.key);
            Err(entry.place.problem(what, "use letters, digits, `.`, `_` and `-`"))
        }
        None => Ok(()),
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    !matches!(text, "" | "." | "..") && text.bytes().all(is_allowed)
}

fn wrap_in_mapping(node: &mut Node, key: &str) -> Result<()> {
    if !matches!(node.value, Value::Map(_)) {
        node.set(key, Value::String(node.text_or(&format!("a mapping with `{key}`"))?));
    }
    Ok(())
}

fn wrap_in_list(node: &mut Node, _: Scope<'_>) -> Result<()> {
    if !matches!(node.value, Value::List(_)) {
        node.value = Value::List(vec![Node::new(&node.place, take(&mut node.value))]);
    }
    Ok(())
}

fn list_to_mapping(node: &mut Node, split: fn(&str) -> (&str, Value)) -> Result<()> {
    let items = match &mut node.value {
        Value::List(items) => take(items),
        Value::Map(_) => return Ok(()),
        _ => return Err(node.expected("a list or a mapping")),
    };
    node.value = Value::Map(Vec::new());
    for item in items {
        let text = item.text()?;
        let (key, value) = split(&text);
        node.insert(key, Node::new(&item.place, value));
    }
    Ok(())
}

fn names(node: &mut Node, _: Scope<'_>) -> Result<()> {
    list_to_mapping(node, |name| (name, Value::Null))
}

fn assignments(node: &mut Node, _: Scope<'_>) -> Result<()> {
    list_to_mapping(node, |text| match text.split_once('=') {
        Some((name, value)) => (name, value.into()),
        None => (text, Value::Null),
    })
}

fn environment(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    assignments(node, scope)?;
    if let Value::Map(entries) = &mut node.value {
        for entry in entries.iter_mut().filter(|entry| entry.node.is_null()) {
            entry.node.value = variable(&entry.key, scope);
        }
    }
    Ok(())
}

fn name_and_value(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    let name = node.text()?;
    node.set("value", variable(&name, scope));
    node.set("name", Value::String(name));
    Ok(())
}

fn variable(name: &str, scope: Scope<'_>) -> Value {
    scope.variables.get(name).cloned().map_or(Value::Null, Value::String)
}

/// The short form overrides the condition of an earlier file, so it has to name its own.
fn dependencies(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    names(node, scope)?;
    for dependency in node.children_mut().into_iter().filter(|node| node.is_null()) {
        dependency.set("condition", "service_started".into());
        dependency.set("required", Value::Bool(true));
    }
    Ok(())
}

/// Makes a list of `name=address`, since a name may have several.
fn hosts(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    let entries = match &mut node.value {
        Value::Map(entries) => entries,
        Value::List(_) => return Ok(()),
        _ => return Err(node.expected("a list or a mapping")),
    };
    let mut items = Vec::new();
    for entry in entries {
        wrap_in_list(&mut entry.node, scope)?;
        for address in entry.node.items()? {
            let text = format!("{}={}", entry.key, address.text()?);
            items.push(Node::new(&address.place, Value::String(text)));
        }
    }
    node.value = Value::List(items);
    Ok(())
}

fn host_path(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    let text = node.text()?;
    if let [b'A'..=b'Z' | b'a'..=b'z', b':', b'\\' | b'/', ..] = text.as_bytes() {
        return Err(node
            .place
            .problem(format!("{text} is a path of Windows"), "use a relative one"));
    }
    let path = match (text.strip_prefix('~'), scope.variables.get("HOME")) {
        (None, _) => scope.folder.join(&text),
        (Some(rest), Some(home)) => format!("{home}/{rest}").into(),
        (Some(_), None) => {
            return Err(node.place.problem("`~` needs the variable `HOME`", "set it"));
        }
    };
    node.value = path_value(&absolute(&path));
    Ok(())
}

pub(crate) fn path_value(path: &Path) -> Value {
    Value::String(path.to_string_lossy().into_owned())
}

fn build_context(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    if is_remote(&node.text()?) { Ok(()) } else { host_path(node, scope) }
}

fn bound_device(options: &mut Node, scope: Scope<'_>) -> Result<()> {
    if is_bind(options)? { apply(options, "device", host_path, scope) } else { Ok(()) }
}

/// Whether the `driver_opts` of a volume make it a folder of the host.
pub(crate) fn is_bind(options: &Node) -> Result<bool> {
    let flags = options.text_at("o")?.unwrap_or_default();
    Ok(flags.split(',').any(|flag| matches!(flag.trim(), "bind" | "rbind")))
}

fn mounted_file(node: &mut Node, folder: &str) -> Result<()> {
    wrap_in_mapping(node, "source")?;
    let target = node.text_at("target")?.unwrap_or(node.required("source")?.text()?);
    node.set("target", path_value(&clean(&Path::new(folder).join(target))));
    Ok(())
}

fn volume(node: &mut Node, scope: Scope<'_>) -> Result<()> {
    if !matches!(node.value, Value::Map(_)) {
        short_volume(node)?;
    }
    let target = node.required("target")?.text()?;
    node.set("target", path_value(&clean(Path::new(&target))));
    if node.required("type")?.text()? == "bind" {
        apply(node, "source", host_path, scope)?;
    }
    Ok(())
}

/// Options for SELinux, for mounts within mounts, and for the file sharing of Docker Desktop.
const OPTIONS_WITHOUT_EFFECT: &str =
    "z Z shared slave private rshared rslave rprivate cached delegated consistent";

fn short_volume(node: &mut Node) -> Result<()> {
    let text = node.text_or("a mapping with `type` and `target`")?;
    let parts: Vec<_> = text.split(':').collect();
    if parts.len() > 3 || parts.contains(&"") {
        return Err(node.expected("`TARGET`, `SOURCE:TARGET` or `SOURCE:TARGET:OPTIONS`"));
    }
    let is_bind = parts.len() > 1 && text.starts_with(['.', '/', '~']);
    node.set("type", if is_bind { "bind" } else { "volume" }.into());
    if let [source, target, ..] = parts[..] {
        node.set("source", source.into());
        node.set("target", target.into());
    } else {
        node.set("target", parts[0].into());
    }
    let mut details = Node::new(&node.place, Value::Null);
    if is_bind {
        details.set("create_host_path", Value::Bool(true));
    }
    for option in parts.iter().skip(2).flat_map(|options| options.split(',')) {
        match option {
            "ro" | "rw" => node.set("read_only", Value::Bool(option == "ro")),
            "nocopy" => details.set("nocopy", Value::Bool(true)),
            _ if OPTIONS_WITHOUT_EFFECT.split(' ').any(|known| known == option) => {}
            _ => node.set("unknown_option", option.into()),
        }
    }
    node.insert(if is_bind { "bind" } else { "volume" }, details);
    Ok(())
}
