//! Reads what a service mounts: volumes, folders of the host, tmpfs, secrets and configs.

use std::path::{Path, PathBuf};

use super::reader::Reader;
use super::units;
use crate::files::clean;
use crate::long_forms::is_bind;
use crate::model::{Content, Mount, MountSource, MountedFile, Service, VolumesFrom};
use crate::problem::{Place, Result};
use crate::tree::{Node, Value};

/// The specification's default for secrets and configs.
const FILE_MODE: u32 = 0o444;

pub(super) fn read(reader: &mut Reader<'_>, node: &Node, service: &mut Service) -> Result<()> {
    service.read_only = node.flag_at("read_only")?;
    for item in node.items_at("volumes")? {
        service.volumes.push(volume(reader, item, service.replicas)?);
    }
    for item in node.items_at("tmpfs")? {
        let text = item.text()?;
        let (path, options) = text.split_once(':').unwrap_or((&text, ""));
        let target = target(path, &item.place)?;
        if service.volumes.iter().any(|mount| mount.target == target) {
            return Err(item.place.problem(format!("{path} is mounted twice"), "remove one mount"));
        }
        let source = tmpfs(reader, options, &item.place)?;
        let read_only = is_read_only(options);
        service.volumes.push(Mount { target, source, read_only, place: item.place.clone() });
    }
    service.volumes_from =
        node.items_at("volumes_from")?.iter().map(volumes_from).collect::<Result<_>>()?;
    for (kind, files) in [("secrets", &mut service.secrets), ("configs", &mut service.configs)] {
        for item in node.items_at(kind)? {
            files.push(mounted_file(reader, kind, item)?);
        }
    }
    Ok(())
}

fn target(text: &str, place: &Place) -> Result<PathBuf> {
    let path = clean(Path::new(text));
    if !path.has_root() || path.parent().is_none() {
        let what = format!("nothing can be mounted at `{text}`");
        return Err(place.problem(what, "name an absolute path in the container, other than /"));
    }
    Ok(path)
}

fn is_read_only(options: &str) -> bool {
    options.split(',').any(|option| option == "ro")
}

fn volume(reader: &mut Reader<'_>, node: &Node, replicas: u32) -> Result<Mount> {
    let place = node.place.clone();
    if let Some(option) = node.text_at("unknown_option")? {
        let what = format!("as in Docker, the option `{option}` of a volume is ignored");
        reader.context.warn(&place, what, "use `ro`, `rw` or `nocopy`");
    }
    let mut read_only = node.flag_at("read_only")?;
    let nocopy = node.flag_at("volume.nocopy")?;
    let kind = node.required("type")?;
    let source = match (kind.text()?.as_str(), node.text_at("source")?) {
        ("volume", None) => MountSource::Anonymous { nocopy },
        ("volume", Some(key)) if key.contains('/') => {
            let remedy = format!("for a path of the host, write `./{key}`");
            return Err(place.problem(format!("there is no volume `{key}`"), remedy));
        }
        ("volume", Some(key)) => {
            let definition = reader.resource("volumes", &key, &place)?;
            let name = reader.real_name(definition)?;
            read_only |=
                is_read_only(&definition.node.text_at("driver_opts.o")?.unwrap_or_default());
            let special =
                definition.node.optional("driver_opts", |options| by_driver(reader, options))?;
            match special.flatten() {
                Some(MountSource::Tmpfs { .. })
                    if replicas > 1 || is_shared(reader.root, &key)? =>
                {
                    let what = "a tmpfs of `driver_opts` that containers share is not simulated";
                    reader.context.warn(&definition.place, what, "the volume is a new local disk");
                    MountSource::Named { key, name, nocopy }
                }
                special => special.unwrap_or(MountSource::Named { key, name, nocopy }),
            }
        }
        ("bind", _) => MountSource::Bind {
            path: node.required("source")?.text()?.into(),
            create_host_path: node
                .optional("bind.create_host_path", Node::flag)?
                .unwrap_or(node.get("bind").is_some()),
        },
        ("tmpfs", _) => MountSource::Tmpfs {
            bytes: node.optional("tmpfs.size", units::bytes)?.filter(|bytes| *bytes > 0),
            mode: node.optional("tmpfs.mode", units::mode)?,
            uid: 0,
            gid: 0,
        },
        (other, _) => {
            let what = format!("`type: {other}` of `volumes` is not simulated");
            return Err(kind.place.problem(what, "use `volume`, `bind` or `tmpfs`"));
        }
    };
    Ok(Mount {
        target: target(&node.required("target")?.text()?, &place)?,
        source,
        read_only,
        place,
    })
}

fn is_shared(root: &Node, volume: &str) -> Result<bool> {
    let mut mounts = 0;
    for service in root.entries_at("services")? {
        for mount in service.node.items_at("volumes")? {
            mounts += usize::from(mount.text_at("source")?.as_deref() == Some(volume));
        }
    }
    Ok(mounts > 1)
}

/// What `driver_opts` make of a volume, if not a disk.
fn by_driver(reader: &mut Reader<'_>, options: &Node) -> Result<Option<MountSource>> {
    if is_bind(options)? {
        let path = options.required("device")?.text()?.into();
        return Ok(Some(MountSource::Bind { path, create_host_path: false }));
    }
    if options.text_at("type")?.as_deref() == Some("tmpfs") {
        return tmpfs(reader, &options.text_at("o")?.unwrap_or_default(), &options.place).map(Some);
    }
    if !options.entries()?.is_empty() {
        let what = "`driver_opts` of a volume are simulated only for a bind and a tmpfs";
        reader.context.warn(&options.place, what, "the volume is a new local disk");
    }
    Ok(None)
}

/// From options as `mount` takes them.
fn tmpfs(reader: &mut Reader<'_>, options: &str, place: &Place) -> Result<MountSource> {
    let mut values = Node::new(place, Value::Null);
    for option in options.split(',') {
        match option.split_once('=').unwrap_or((option, "")) {
            (key @ ("size" | "mode" | "uid" | "gid"), value) if !value.ends_with('%') => {
                values.set(key, value.into())
            }
            ("" | "defaults" | "ro" | "rw" | "exec" | "nodev" | "nosuid" | "noatime", _) => {}
            _ => {
                let what = format!("the option `{option}` of `tmpfs` is not simulated");
                reader.context.warn(place, what, "it is mounted without it");
            }
        }
    }
    Ok(MountSource::Tmpfs {
        bytes: values.optional("size", units::bytes)?.filter(|bytes| *bytes > 0),
        mode: values.optional("mode", units::mode)?,
        uid: values.optional("uid", Node::count)?.unwrap_or(0),
        gid: values.optional("gid", Node::count)?.unwrap_or(0),
    })
}

fn volumes_from(node: &Node) -> Result<VolumesFrom> {
    let text = node.text()?;
    match text.split_once(':').unwrap_or((&text, "rw")) {
        (service, access @ ("ro" | "rw")) => {
            Ok(VolumesFrom { service: service.to_owned(), read_only: access == "ro" })
        }
        ("container", _) => {
            Err(node.place.problem("`volumes_from` a container is not simulated", "name a service"))
        }
        _ => Err(node.expected("`SERVICE`, `SERVICE:ro` or `SERVICE:rw`")),
    }
}

fn mounted_file(reader: &mut Reader<'_>, kind: &str, node: &Node) -> Result<MountedFile> {
    let definition = reader.resource(kind, &node.required("source")?.text()?, &node.place)?;
    let content = match ["file", "environment", "content"].map(|key| definition.node.get(key)) {
        [Some(file), None, None] => Content::File(file.text()?.into()),
        [None, None, Some(content)] => Content::Text(content.text()?),
        [None, Some(variable), None] => {
            let Some(value) = variable.get("value") else {
                let what =
                    format!("the variable `{}` is not set", variable.required("name")?.text()?);
                return Err(variable.place.problem(what, "set it in the environment or in `.env`"));
            };
            Content::Text(value.text()?)
        }
        _ => {
            let what = format!("`{}` needs exactly one source", definition.key);
            let remedy = "give it `file` or `environment`, or `content` if it is a config";
            return Err(definition.place.problem(what, remedy));
        }
    };
    if matches!(content, Content::File(_))
        && ["uid", "gid", "mode"].iter().any(|key| node.get(key).is_some())
    {
        let what = "as in Docker, `uid`, `gid` and `mode` do not apply to what comes from a `file`";
        reader.context.warn(&node.place, what, "change the file's own permissions");
    }
    Ok(MountedFile {
        target: target(&node.required("target")?.text()?, &node.place)?,
        content,
        mode: node.optional("mode", units::mode)?.unwrap_or(FILE_MODE),
        uid: node.optional("uid", Node::count)?.unwrap_or(0),
        gid: node.optional("gid", Node::count)?.unwrap_or(0),
        place: node.place.clone(),
    })
}
