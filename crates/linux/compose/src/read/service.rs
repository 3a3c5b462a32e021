//! Reads the services that the profiles enable: what each runs, and how it starts and stops.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::reader::{Reader, variables_at};
use super::{build, dependencies, mounts, network, units, words};
use crate::env_file::{self, Format};
use crate::keys;
use crate::long_forms::is_name;
use crate::model::{Healthcheck, Hook, Restart, Service};
use crate::problem::{Place, Result, suggest};
use crate::tree::{Entry, Node, Value};

/// The enabled services, and the names of the others.
pub(crate) fn services(
    reader: &mut Reader<'_>,
    profiles: &[String],
    main: &Place,
) -> Result<(Vec<Service>, Vec<String>)> {
    let mut services = Vec::new();
    let mut disabled = Vec::new();
    let mut known = BTreeSet::new();
    for entry in reader.root.entries_at("services")? {
        let own = entry.node.texts_at("profiles")?;
        if own.is_empty() || profiles.iter().any(|profile| profile == "*" || own.contains(profile))
        {
            services.push(service(reader, entry)?);
        } else {
            disabled.push(entry.key.clone());
        }
        known.extend(own);
    }
    for profile in profiles.iter().filter(|profile| *profile != "*" && !known.contains(*profile)) {
        let remedy = suggest(profile, known.iter().map(String::as_str), "leave it out");
        reader.context.warn(main, format!("no service has the profile `{profile}`"), &remedy);
    }
    if services.is_empty() {
        return Err(match known.first() {
            Some(profile) => main
                .problem("no service is enabled", format!("enable a profile such as `{profile}`")),
            None => main.problem("there are no services", "list them under `services`"),
        });
    }
    for service in &mut services {
        service.depends_on = dependencies::read(reader.root, service, &disabled)?;
    }
    dependencies::check_cycles(&services)?;
    check_container_names(&services)?;
    Ok((services, disabled))
}

fn service(reader: &mut Reader<'_>, entry: &Entry) -> Result<Service> {
    keys::report_unsimulated("services", entry, reader.context)?;
    let node = &entry.node;
    let mut service = Service {
        name: entry.key.clone(),
        image: node.text_at("image")?,
        build: node.optional("build", |node| build::read(reader, node))?,
        platform: node.text_at("platform")?,
        pull_policy: node.text_at("pull_policy")?,
        replicas: replicas(node)?,
        unsimulated: keys::unsimulated_in_service(node),
        has_update_config: node.at("deploy.update_config").is_some(),
        entrypoint: node.optional("entrypoint", |node| words::command(node, reader.context))?,
        command: node.optional("command", |node| words::command(node, reader.context))?,
        user: node.text_at("user")?,
        group_add: node.texts_at("group_add")?,
        working_dir: node.text_at("working_dir")?.map(PathBuf::from),
        init: node.flag_at("init")?,
        stdin_open: node.flag_at("stdin_open")?,
        tty: node.flag_at("tty")?,
        cap_add: capabilities(node, "cap_add")?,
        cap_drop: capabilities(node, "cap_drop")?,
        ulimits: node.entries_at("ulimits")?.iter().map(ulimit).collect::<Result<_>>()?,
        privileged: node.flag_at("privileged")?,
        healthcheck: node.optional("healthcheck", healthcheck)?.unwrap_or_default(),
        restart: restart(node)?,
        stop_signal: node.text_at("stop_signal")?,
        stop_grace_period: node.optional("stop_grace_period", units::duration)?,
        post_start: hooks(reader, node.items_at("post_start")?)?,
        pre_stop: hooks(reader, node.items_at("pre_stop")?)?,
        container_name: node.text_at("container_name")?,
        extension: keys::extension(node, reader.context)?,
        place: entry.place.clone(),
        definition: node.clone(),
        ..Service::default()
    };
    environment(reader, node, &mut service)?;
    mounts::read(reader, node, &mut service)?;
    network::read(reader, node, &mut service)?;
    if service.image.is_none() && service.build.is_none() {
        // An unset variable must not put the host's programs in the place of an image.
        if let Some(image) = node.entry("image") {
            return Err(image.place.problem("`image` is empty", "name an image"));
        }
        let what =
            format!("`{}` has no `image` or `build`, so it runs the host's programs", entry.key);
        reader.context.warn(&entry.place, what, "Docker needs one of them");
    }
    Ok(service)
}

fn replicas(node: &Node) -> Result<u32> {
    match (node.optional("scale", Node::count)?, node.optional("deploy.replicas", Node::count)?) {
        (Some(scale), Some(replicas)) if scale != replicas => {
            let what = format!("`scale` is {scale}, and `deploy.replicas` is {replicas}");
            Err(node.required("scale")?.place.problem(what, "remove one"))
        }
        (scale, replicas) => Ok(scale.or(replicas).unwrap_or(1)),
    }
}

fn capabilities(node: &Node, key: &str) -> Result<Vec<String>> {
    let normalized = |name: &String| name.to_uppercase().trim_start_matches("CAP_").to_owned();
    Ok(node.texts_at(key)?.iter().map(normalized).collect())
}

fn ulimit(Entry { key, node, .. }: &Entry) -> Result<(String, [i64; 2])> {
    let number =
        |node: &Node| node.parse("a whole number, or -1 for no limit", |text| text.parse().ok());
    let limits = match node.value {
        Value::Map(_) => [number(node.required("soft")?)?, number(node.required("hard")?)?],
        Value::List(_) => return Err(node.expected("a number, or a mapping of `soft` and `hard`")),
        _ => [number(node)?; 2],
    };
    Ok((key.clone(), limits))
}

fn environment(reader: &mut Reader<'_>, node: &Node, service: &mut Service) -> Result<()> {
    let own = variables_at(node, "environment")?;
    for file in node.items_at("env_file")? {
        let path = PathBuf::from(file.required("path")?.text()?);
        let format = file.optional("format", |node| node.one_of(&[("raw", Format::Raw)]))?;
        let format = format.unwrap_or(Format::Usual);
        if file.optional("required", Node::flag)?.unwrap_or(true) || path.exists() {
            let outer = [reader.variables, &own];
            env_file::read(
                &path,
                &file.place,
                format,
                &outer,
                &mut service.environment,
                reader.context,
            )?;
        }
    }
    service.environment.extend(own);
    for entry in node.entries_at("environment")?.iter().filter(|entry| entry.node.is_null()) {
        service.environment.remove(&entry.key);
        service.unset_environment.push(entry.key.clone());
    }
    service.unset_environment.sort();
    Ok(())
}

fn healthcheck(node: &Node) -> Result<Healthcheck> {
    let duration = |key| Ok(node.optional(key, units::duration)?.filter(|time| !time.is_zero()));
    let test = match node.flag_at("disable")? {
        true => Some(vec!["NONE".to_owned()]),
        false => node.optional("test", health_test)?.filter(|test| !test.is_empty()),
    };
    Ok(Healthcheck {
        test,
        interval: duration("interval")?,
        timeout: duration("timeout")?,
        retries: node.optional("retries", Node::count)?.filter(|retries| *retries > 0),
        start_period: duration("start_period")?,
        start_interval: duration("start_interval")?,
    })
}

fn health_test(node: &Node) -> Result<Vec<String>> {
    let Value::List(items) = &node.value else {
        return Ok(vec!["CMD-SHELL".to_owned(), node.text_or("a list that begins with `CMD`")?]);
    };
    let words = items.iter().map(Node::text).collect::<Result<Vec<_>>>()?;
    match (words.first().map(String::as_str), words.len()) {
        (None | Some("NONE"), _) | (Some("CMD" | "CMD-SHELL"), 2..) => Ok(words),
        _ => {
            let remedy = "write `[CMD, program, …]`, `[CMD-SHELL, script]` or `[NONE]`";
            Err(node.place.problem("this list is not a health check", remedy))
        }
    }
}

fn restart(node: &Node) -> Result<Restart> {
    let named = |text: &str, max_attempts: Option<u32>| match text {
        "" | "no" | "none" | "false" => Some(Restart::No),
        "always" | "any" => Some(Restart::Always),
        "unless-stopped" => Some(Restart::UnlessStopped),
        "on-failure" => {
            Some(Restart::OnFailure { max_attempts: max_attempts.filter(|max| *max > 0) })
        }
        _ => None,
    };
    if let Some(policy) = node.at("deploy.restart_policy") {
        let max_attempts = policy.optional("max_attempts", Node::count)?;
        // The specification's default is `any`, but only Swarm applies it.
        let Some(condition) = policy.get("condition") else { return Ok(Restart::No) };
        return condition.parse("`none`, `on-failure` or `any`", |text| named(text, max_attempts));
    }
    let Some(restart) = node.get("restart") else { return Ok(Restart::No) };
    let expected = "`no`, `always`, `unless-stopped`, `on-failure` or `on-failure:3`";
    restart.parse(expected, |text| match text.split_once(':') {
        Some((name @ "on-failure", max)) => named(name, Some(max.parse().ok()?)),
        _ => named(text, None),
    })
}

fn hooks(reader: &mut Reader<'_>, items: &[Node]) -> Result<Vec<Hook>> {
    let hook = |node: &Node| {
        let command = words::command(node.required("command")?, reader.context)?;
        if command.is_empty() {
            return Err(node.place.problem("the command of this hook is empty", "name a program"));
        }
        Ok(Hook {
            command,
            user: node.text_at("user")?,
            privileged: node.flag_at("privileged")?,
            working_dir: node.text_at("working_dir")?.map(PathBuf::from),
            environment: variables_at(node, "environment")?,
        })
    };
    items.iter().map(hook).collect()
}

fn check_container_names(services: &[Service]) -> Result<()> {
    let mut taken = BTreeSet::new();
    for service in services {
        let Some(name) = &service.container_name else { continue };
        let place = service.place_of("container_name");
        if !is_name(name) {
            let what = format!("`{name}` cannot be the name of a container");
            return Err(place.problem(what, "use letters, digits, `.`, `_` and `-`"));
        }
        if service.replicas > 1 || !taken.insert(name) {
            let what = format!("several containers would have the name `{name}`");
            return Err(place.problem(what, "remove `container_name`"));
        }
    }
    Ok(())
}
