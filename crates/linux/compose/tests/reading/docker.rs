//! Compares projects with what `docker compose config` makes of the same files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use quorate_compose::{
    Cidr, Content, Hook, Mount, MountSource, MountedFile, NetworkMode, Options, Port, Project,
    Restart, Service,
};
use quorate_testing::{NotRun, need, require};
use serde_json::{Value, json};

use crate::cases::{INVALID, VALID, cases};

/// Versions differ in details of merging and of commands. The cases follow this one.
const MIN_VERSION: [u32; 2] = [5, 5];

#[test]
fn docker_compose_agrees_on_each_case() {
    let docker = require!(Docker::find());
    let mut differences = Vec::new();
    for (title, case) in cases(VALID).chain(cases(INVALID)) {
        let found = docker.compare(&case.options).err().unwrap_or_default();
        differences.extend(found.iter().map(|difference| format!("{title}: {difference}")));
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
#[ignore = "it needs files or folders in QUORATE_COMPOSE_FILES, one a line"]
fn docker_compose_agrees_on_outside_files() {
    let docker = Docker::find().expect("Docker Compose is installed");
    let mut differing = 0;
    for path in std::env::var("QUORATE_COMPOSE_FILES").expect("it is set").lines() {
        let environment = [("HOME".to_owned(), "/home/user".to_owned())].into();
        let options = Options { files: vec![path.into()], environment, ..Options::default() };
        let verdict = docker.compare(&options);
        differing += usize::from(verdict.is_err());
        println!(
            "{path}: {}",
            verdict.unwrap_or_else(|all| format!("differs: {}", all.join("; ")))
        );
    }
    assert_eq!(differing, 0);
}

struct Docker(&'static [&'static str]);

impl Docker {
    fn find() -> Result<Docker, NotRun> {
        let plugin = Docker(&["docker", "compose"]);
        let docker = if plugin.is_recent() { plugin } else { Docker(&["docker-compose"]) };
        let [major, minor] = MIN_VERSION;
        need(&format!("Docker Compose {major}.{minor} or later"), docker.is_recent())?;
        Ok(docker)
    }

    fn is_recent(&self) -> bool {
        self.command().args(["version", "--short"]).output().is_ok_and(|output| {
            let version = String::from_utf8_lossy(&output.stdout);
            // Some distributions' builds say only `dev`.
            let numbers: Vec<u32> = version.split(['v', '.']).flat_map(str::parse).collect();
            output.status.success() && (numbers.is_empty() || numbers[..] >= MIN_VERSION[..])
        })
    }

    fn command(&self) -> Command {
        let mut command = Command::new(self.0[0]);
        command
            .args(&self.0[1..])
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command
    }

    /// How the two agree, or else their differences.
    fn compare(&self, options: &Options) -> Result<String, Vec<String>> {
        let mut command = self.command();
        match &options.files[0] {
            folder if folder.is_dir() => command.current_dir(folder),
            file => command.arg("--file").arg(file),
        };
        command.args(["config", "--format", "json"]).envs(&options.environment);
        let output = command.output().expect("it has run before");
        // It escapes dollar signs, so that its output is a Compose file again.
        let theirs =
            serde_json::from_str(&String::from_utf8_lossy(&output.stdout).replace("$$", "$"));
        let mut comparison = Comparison { root: Value::Null, differences: Vec::new() };
        match (quorate_compose::load(options), theirs) {
            (Ok(project), Ok(root)) => {
                comparison.root = root;
                comparison.project(&project);
            }
            (Err(_), Err(_)) => return Ok("both refuse it".to_owned()),
            (Err(problem), Ok(_)) => return Err(vec![format!("only we refuse it: {problem}")]),
            (Ok(_), Err(_)) => {
                let error = String::from_utf8_lossy(&output.stderr);
                return Err(vec![format!("only Docker refuses it: {:?}", error.lines().last())]);
            }
        }
        if comparison.differences.is_empty() {
            Ok("the same".to_owned())
        } else {
            Err(comparison.differences)
        }
    }
}

struct Comparison {
    root: Value,
    differences: Vec<String>,
}

impl Comparison {
    fn same(&mut self, what: &str, ours: &Value, theirs: &Value) {
        if ours != theirs {
            self.differences.push(format!("{what}: we have {ours}, and Docker has {theirs}"));
        }
    }

    /// Compares each key of `ours`, which may be a path. Docker leaves out empty values.
    fn fields(&mut self, ours: &Value, theirs: &Value) {
        let empty =
            [json!(false), json!(""), json!(0), json!("0"), json!("0s"), json!([]), json!({})];
        let present = |value: Option<&Value>| json!(value.filter(|value| !empty.contains(value)));
        for (key, value) in entries(ours) {
            self.same(key, &present(Some(value)), &present(theirs.pointer(&format!("/{key}"))));
        }
    }

    fn each<T>(
        &mut self,
        what: &str,
        ours: &[T],
        theirs: &[Value],
        compare: impl Fn(&mut Self, &T, &Value),
    ) {
        self.same(&format!("the number of {what}"), &json!(ours.len()), &json!(theirs.len()));
        for (ours, theirs) in ours.iter().zip(theirs) {
            compare(self, ours, theirs);
        }
    }

    fn project(&mut self, project: &Project) {
        let root = self.root.clone();
        self.same("name", &json!(project.name), &root["name"]);
        self.same(
            "services",
            &json!(project.services.len()),
            &json!(entries(&root["services"]).len()),
        );
        for service in &project.services {
            let theirs = &root["services"][&service.name];
            self.program(service, theirs);
            self.lifecycle(service, theirs);
            self.names(service, theirs);
            self.mounts(service, theirs);
        }
        let cidr = |range: Cidr| format!("{}/{}", range.address, range.prefix);
        for (key, network) in &project.networks {
            let theirs = &root["networks"][key];
            self.same("a network", &json!(network.name), &theirs["name"]);
            let mut pools = items(&theirs["ipam"]["config"]).to_vec();
            pools.retain(|pool| !text(&pool["subnet"]).contains(':'));
            self.each("subnets", &network.subnets, &pools, |this, ours, theirs| {
                this.fields(&json!({"subnet": cidr(ours.subnet), "gateway": ours.gateway}), theirs);
                this.fields(&json!({"ip_range": ours.ip_range.map(cidr)}), theirs);
            });
        }
    }

    fn program(&mut self, service: &Service, theirs: &Value) {
        let mut ours = json!(service);
        for name in &service.unset_environment {
            ours["environment"][name] = Value::Null;
        }
        let keys = "image platform environment user group_add working_dir init stdin_open tty \
            privileged stop_signal read_only container_name hostname domainname sysctls";
        self.fields(&keys.split(' ').map(|key| (key, ours[key].clone())).collect(), theirs);
        for key in ["entrypoint", "command"] {
            self.same(key, &ours[key], &theirs[key]);
        }
        for key in ["cap_add", "cap_drop"] {
            let names = texts(&theirs[key]).map(|name| name.to_uppercase().replace("CAP_", ""));
            self.same(key, &ours[key], &names.collect());
        }
        match ours["build"].as_object_mut() {
            Some(build) => {
                build.remove("flags");
                self.fields(&json!(build), &theirs["build"]);
            }
            None => self.same("build", &Value::Null, &theirs["build"]),
        }
    }

    fn lifecycle(&mut self, service: &Service, theirs: &Value) {
        let replicas = theirs["scale"].as_u64().or(theirs["deploy"]["replicas"].as_u64());
        self.same("replicas", &json!(service.replicas), &json!(replicas.unwrap_or(1)));
        let mut dependencies = json!({});
        for (name, dependency) in entries(&theirs["depends_on"]) {
            if self.root["services"].get(name).is_some() {
                let condition = text(&dependency["condition"]).replace("service_", "");
                dependencies[name] =
                    json!({"condition": condition, "required": dependency["required"]});
                if dependency["restart"] == true {
                    dependencies[name]["restart"] = true.into();
                }
            }
        }
        self.same("depends_on", &json!(service.depends_on), &dependencies);
        let mut theirs = theirs.clone();
        if theirs["healthcheck"]["disable"] == true {
            theirs["healthcheck"]["test"] = json!(["NONE"]);
        }
        let check = &service.healthcheck;
        let ours = json!({
            "healthcheck/test": check.test,
            "healthcheck/retries": check.retries,
            "healthcheck/interval": check.interval.map(go_duration),
            "healthcheck/timeout": check.timeout.map(go_duration),
            "healthcheck/start_period": check.start_period.map(go_duration),
            "healthcheck/start_interval": check.start_interval.map(go_duration),
            "stop_grace_period": service.stop_grace_period.map(go_duration),
        });
        self.fields(&ours, &theirs);
        self.same("restart", &json!(service.restart), &json!(restart(&theirs)));
        let hook = |this: &mut Self, ours: &Hook, theirs: &Value| this.fields(&json!(ours), theirs);
        self.each("hooks", &service.post_start, items(&theirs["post_start"]), hook);
        self.each("hooks", &service.pre_stop, items(&theirs["pre_stop"]), hook);
    }

    fn names(&mut self, service: &Service, theirs: &Value) {
        let mode = match &service.network_mode {
            Some(NetworkMode::Service(name)) => json!(format!("service:{name}")),
            other => json!(other),
        };
        self.same("network_mode", &mode, &theirs["network_mode"]);
        let mut networks = Vec::new();
        for (name, network) in entries(&theirs["networks"]) {
            let mut network = network.clone();
            network["network"] = json!(name);
            networks.push(network);
        }
        networks.sort_by_key(|network| -network["priority"].as_i64().unwrap_or(0));
        self.each("networks", &service.networks, &networks, |this, ours, theirs| {
            this.fields(&json!(ours), theirs)
        });
        let link = |link: &str| {
            let service = link.split(':').next();
            json!({"service": service, "alias": link.rsplit(':').next()})
        };
        self.same("links", &json!(service.links), &texts(&theirs["links"]).map(link).collect());
        let hosts = texts(&theirs["extra_hosts"]).rev().filter_map(|host| host.split_once('='));
        let hosts = hosts.filter(|(_, address)| address.contains('.')).collect();
        self.same("extra_hosts", &json!(service.extra_hosts), &hosts);
        let port = |port: &Value| format!("{}/{}", port["target"], text(&port["protocol"]));
        self.ports(&service.ports, items(&theirs["ports"]).iter().map(port));
        self.published(service, items(&theirs["ports"]));
        self.ports(&service.expose, texts(&theirs["expose"]).map(str::to_owned));
    }

    fn published(&mut self, service: &Service, theirs: &[Value]) {
        let ours = service.published.iter().map(|it| {
            let address = it.address.map(|it| it.to_string()).unwrap_or_default();
            format!("{address} {} {}", it.numbers.start(), it.target.number)
        });
        let theirs = theirs.iter().filter_map(|it| {
            let first = it["published"].as_str()?.split('-').next()?;
            let address = it["host_ip"].as_str().unwrap_or_default();
            (!["", "0"].contains(&first)).then(|| format!("{address} {first} {}", it["target"]))
        });
        let ours = std::collections::BTreeSet::from_iter(ours);
        self.same("published", &json!(ours), &json!(std::collections::BTreeSet::from_iter(theirs)));
    }

    fn ports(&mut self, ours: &[Port], theirs: impl Iterator<Item = String>) {
        let mut ports = BTreeMap::new();
        for range in theirs {
            let (numbers, protocol) = range.split_once('/').unwrap_or((&range, "tcp"));
            let ends: Vec<u16> = numbers.split('-').map(|end| end.parse().unwrap_or(0)).collect();
            for number in ends[0]..=ends[ends.len() - 1] {
                ports.insert(
                    (number, protocol.to_owned()),
                    json!({"number": number, "protocol": protocol}),
                );
            }
        }
        self.same("ports", &json!(ours), &ports.into_values().collect());
    }

    fn mounts(&mut self, service: &Service, theirs: &Value) {
        let all = [items(&theirs["volumes"]), items(&theirs["tmpfs"])].concat();
        self.each("mounts", &service.volumes, &all, Self::mount);
        let source = |text: &str| {
            let service = text.split(':').next();
            json!({"service": service, "read_only": text.ends_with(":ro")})
        };
        self.same(
            "volumes_from",
            &json!(service.volumes_from),
            &texts(&theirs["volumes_from"]).map(source).collect(),
        );
        for (kind, ours) in [("secrets", &service.secrets), ("configs", &service.configs)] {
            self.each(kind, ours, items(&theirs[kind]), |this, ours, theirs| {
                this.file(kind, ours, theirs)
            });
        }
    }

    fn mount(&mut self, ours: &Mount, theirs: &Value) {
        if let Some(tmpfs) = theirs.as_str() {
            return self.same(
                "tmpfs",
                &json!(ours.target),
                &path(tmpfs.split(':').next().unwrap_or("")),
            );
        }
        self.same("target", &json!(ours.target), &path(text(&theirs["target"])));
        self.fields(&json!({"read_only": ours.read_only}), theirs);
        let volume = self.root["volumes"][text(&theirs["source"])].clone();
        let options = &volume["driver_opts"];
        match &ours.source {
            MountSource::Named { key, name, nocopy } => {
                self.fields(
                    &json!({"type": "volume", "source": key, "volume/nocopy": nocopy}),
                    theirs,
                );
                self.same("a volume", &json!(name), &volume["name"]);
            }
            MountSource::Anonymous { nocopy } => {
                self.fields(
                    &json!({"type": "volume", "source": "", "volume/nocopy": nocopy}),
                    theirs,
                );
            }
            MountSource::Bind { path: bound, .. } => {
                let source = options.get("device").unwrap_or(&theirs["source"]);
                self.same("a bind", &json!(bound), &path(text(source)));
            }
            MountSource::Tmpfs { .. } if options["type"] == "tmpfs" => {}
            MountSource::Tmpfs { bytes, mode, .. } => {
                let size = bytes.map(|bytes| bytes.to_string());
                self.fields(
                    &json!({"type": "tmpfs", "tmpfs/size": size, "tmpfs/mode": mode}),
                    theirs,
                );
            }
        }
    }

    fn file(&mut self, kind: &str, ours: &MountedFile, theirs: &Value) {
        let folder = Path::new(if kind == "secrets" { "/run/secrets" } else { "/" });
        let target = folder.join(text(theirs.get("target").unwrap_or(&theirs["source"])));
        self.same("target", &json!(ours.target), &json!(target));
        self.fields(&json!({"uid": ours.uid.to_string(), "gid": ours.gid.to_string()}), theirs);
        self.same(
            "mode",
            &json!(format!("0{:o}", ours.mode)),
            theirs.get("mode").unwrap_or(&json!("0444")),
        );
        let definition = self.root[kind][text(&theirs["source"])].clone();
        match &ours.content {
            Content::File(file) => self.same("file", &json!(file), &definition["file"]),
            // Docker does not show the values of these variables.
            Content::Text(_) if definition["environment"].is_string() => {}
            Content::Text(text) => self.same("content", &json!(text), &definition["content"]),
        }
    }
}

fn restart(service: &Value) -> Restart {
    let short = text(&service["restart"]);
    let (name, attempts) = match service["deploy"].get("restart_policy") {
        Some(policy) => (text(&policy["condition"]), policy["max_attempts"].to_string()),
        None => {
            short.split_once(':').map_or((short, String::new()), |(name, max)| (name, max.into()))
        }
    };
    match name {
        "always" | "any" => Restart::Always,
        "unless-stopped" => Restart::UnlessStopped,
        "on-failure" => Restart::OnFailure { max_attempts: attempts.parse().ok() },
        _ => Restart::No,
    }
}

fn go_duration(time: Duration) -> String {
    let minutes = time.as_secs() / 60;
    let seconds = (time - Duration::from_secs(minutes * 60)).as_secs_f64();
    match minutes {
        0 if time.is_zero() => "0s".to_owned(),
        0 => format!("{time:?}"),
        1..60 => format!("{minutes}m{seconds}s"),
        _ => format!("{}h{}m{seconds}s", minutes / 60, minutes % 60),
    }
}

/// Without a slash at its end.
fn path(text: &str) -> Value {
    json!(Path::new(text).components().collect::<PathBuf>())
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn texts(value: &Value) -> impl DoubleEndedIterator<Item = &str> {
    items(value).iter().map(text)
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn entries(value: &Value) -> BTreeMap<&String, &Value> {
    value.as_object().into_iter().flatten().collect()
}
