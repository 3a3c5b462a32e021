//! Reads how a service's image is built.

use super::reader::{Reader, variables_at};
use super::units;
use crate::model::Build;
use crate::problem::Result;
use crate::tree::Node;

pub(super) fn read(reader: &mut Reader<'_>, node: &Node) -> Result<Build> {
    let dockerfile_inline = node.text_at("dockerfile_inline")?;
    let dockerfile = match (node.text_at("dockerfile")?, &dockerfile_inline) {
        (Some(_), Some(_)) => {
            let what = "`dockerfile` and `dockerfile_inline` exclude each other";
            return Err(node.place.problem(what, "remove one"));
        }
        (None, None) => Some("Dockerfile".to_owned()),
        (dockerfile, _) => dockerfile,
    };
    for entry in node.entries_at("additional_contexts")? {
        if let Some(service) = entry.node.text()?.strip_prefix("service:") {
            reader.root.definition("services", service, &entry.place)?;
        }
    }
    let mut build = Build {
        context: node.required("context")?.text()?,
        dockerfile,
        dockerfile_inline,
        args: variables_at(node, "args")?,
        target: node.text_at("target")?,
        additional_contexts: variables_at(node, "additional_contexts")?,
        flags: flags(node)?,
        platforms: node.texts_at("platforms")?,
        ..Build::default()
    };
    for item in node.items_at("secrets")? {
        add_secret(&mut build, reader, item)?;
    }
    Ok(build)
}

fn flags(node: &Node) -> Result<Vec<String>> {
    let mut flags = Vec::new();
    for (key, flag) in [("no_cache", "--no-cache"), ("pull", "--pull")] {
        flags.extend(node.flag_at(key)?.then(|| flag.to_owned()));
    }
    for (key, flag) in
        [("no_cache_filter", "--no-cache-filter"), ("entitlements", "--allow"), ("tags", "--tag")]
    {
        flags.extend(node.texts_at(key)?.iter().map(|value| format!("{flag}={value}")));
    }
    flags.extend(node.text_at("network")?.map(|network| format!("--network={network}")));
    flags.extend(node.optional("shm_size", units::bytes)?.map(|size| format!("--shm-size={size}")));
    for host in node.texts_at("extra_hosts")? {
        flags.push(format!("--add-host={}", host.replace('=', ":")));
    }
    for entry in node.entries_at("ssh")? {
        flags.push(match entry.node.is_null() {
            true => format!("--ssh={}", entry.key),
            false => format!("--ssh={}={}", entry.key, entry.node.text()?),
        });
    }
    Ok(flags)
}

fn add_secret(build: &mut Build, reader: &mut Reader<'_>, item: &Node) -> Result<()> {
    let source = item.required("source")?.text()?;
    let secret = &reader.resource("secrets", &source, &item.place)?.node;
    let id = item.text_at("target")?.unwrap_or(source);
    let variable = secret.text_at("environment.name")?;
    build.flags.push(match &variable {
        Some(variable) => format!("--secret=id={id},env={variable}"),
        None => format!("--secret=id={id},src={}", secret.required("file")?.text()?),
    });
    build.secret_variables.extend(variable.zip(secret.text_at("environment.value")?));
    Ok(())
}
