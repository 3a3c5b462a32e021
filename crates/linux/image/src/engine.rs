//! Has the user's Docker or Podman pull, build and save images. It never starts a container.
//!
//! An error here is the reason alone: one line, and then the end of what the engine has printed.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::catalog::PLATFORM;
use crate::digest::Digest;
use crate::reference::Name;

/// Enough for the step of a build that has failed.
const QUOTED_LINES: usize = 20;

/// How an engine builds an image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Build {
    /// A folder or a URL.
    pub context: String,
    /// A relative path starts at the context.
    pub dockerfile: Option<PathBuf>,
    /// The text of the Dockerfile.
    pub dockerfile_inline: Option<String>,
    /// The stage to build.
    pub target: Option<String>,
    /// The values of its `ARG`s.
    pub arguments: BTreeMap<String, String>,
    /// Further options of `docker build`.
    pub options: Vec<String>,
    /// The variables from which those options take secrets.
    pub secret_variables: BTreeMap<String, String>,
    /// If `docker compose` can build this service, the other fields are not used.
    pub compose: Option<ComposeService>,
}

/// A service, as `docker compose` is told of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ComposeService {
    /// The options that choose its project.
    pub project_options: Vec<OsString>,
    /// Its key in `services`.
    pub name: String,
}

pub(crate) struct Engine {
    pub(crate) program: String,
    /// It may be installed under the name `docker`.
    is_podman: bool,
}

impl Engine {
    /// Fails if it is not installed, or its daemon does not answer.
    pub(crate) fn connect(program: &str) -> Result<Engine, String> {
        let mut engine = Engine { program: program.to_owned(), is_podman: false };
        engine.is_podman = engine.run(&mut engine.command(&["version"]))?.contains("Podman");
        Ok(engine)
    }

    /// The ID of an image that it has. With containerd's store that is the digest of a manifest.
    pub(crate) fn id_of(&self, name: &str) -> Option<Digest> {
        let output =
            self.run(&mut self.command(&["image", "inspect", "--format", "{{.Id}}", name]));
        output
            .ok()?
            .rsplit(|it: char| !it.is_ascii_alphanumeric())
            .find_map(|it| Digest::parse(it).ok())
    }

    /// Podman would ask which registry a short name means.
    pub(crate) fn pull(&self, name: &Name) -> Result<Digest, String> {
        let name = name.to_string();
        self.run(&mut self.command(&["pull", "--platform", PLATFORM, &name]))?;
        self.id_of_new(&name)
    }

    pub(crate) fn build(&self, name: &str, build: &Build, base: &Path) -> Result<Digest, String> {
        let mut command = match &build.compose {
            Some(service) if self.can_compose(service, name) => self.compose(service, &["build"]),
            _ => self.plain_build(name, build, base)?,
        };
        // An attestation has the time of the build, and would give the same image a new ID.
        self.run(command.env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1"))?;
        self.id_of_new(name)
    }

    /// Whether Compose is installed, accepts the files, and gives the image this name. Podman only
    /// passes the command on to another tool, which may need a service that does not run.
    fn can_compose(&self, service: &ComposeService, image: &str) -> bool {
        let list_images = &mut self.compose(service, &["config", "--images"]);
        !self.is_podman && self.run(list_images).is_ok_and(|all| all.lines().any(|it| it == image))
    }

    fn compose(&self, service: &ComposeService, action: &[&str]) -> Command {
        let mut command = self.command(&["compose"]);
        command.args(&service.project_options).args(action).args(["--", &service.name]);
        command.env("DOCKER_DEFAULT_PLATFORM", PLATFORM);
        command
    }

    fn plain_build(&self, name: &str, build: &Build, base: &Path) -> Result<Command, String> {
        let mut command = self.command(&["build", "--platform", PLATFORM, "--tag", name]);
        command.current_dir(base).envs(&build.secret_variables);
        // Podman's default format drops `HEALTHCHECK` and `SHELL`.
        command.env("BUILDAH_FORMAT", "docker");
        if let Some(text) = &build.dockerfile_inline {
            let file =
                file_with(text).map_err(|it| format!("cannot write the Dockerfile: {it}"))?;
            command.args(["--file", "-"]).stdin(file);
        } else if let Some(file) = &build.dockerfile {
            let context = base.join(&build.context);
            command.arg("--file").arg(if context.is_dir() {
                context.join(file)
            } else {
                file.clone()
            });
        }
        if let Some(target) = &build.target {
            command.args(["--target", target]);
        }
        for (name, value) in &build.arguments {
            command.args(["--build-arg", &format!("{name}={value}")]);
        }
        command.args(&build.options).args(["--", &build.context]);
        Ok(command)
    }

    pub(crate) fn save(&self, id: &Digest, to: &File) -> Result<(), String> {
        let to = to.try_clone().map_err(|error| error.to_string())?;
        self.run(self.command(&["save", &id.to_string()]).stdout(to)).map(drop)
    }

    fn id_of_new(&self, name: &str) -> Result<Digest, String> {
        self.id_of(name)
            .ok_or_else(|| format!("{} has succeeded, but has no such image", self.program))
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(arguments).stdin(Stdio::null());
        command
    }

    fn run(&self, command: &mut Command) -> Result<String, String> {
        let program = &self.program;
        let output = command.output().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => format!("{program} is not installed"),
            _ => format!("{program} cannot be started: {error}"),
        })?;
        let printed = String::from_utf8_lossy(&output.stdout);
        if output.status.success() {
            return Ok(printed.into_owned());
        }
        let verb = command.get_args().next().unwrap_or_default().to_string_lossy();
        let errors = String::from_utf8_lossy(&output.stderr);
        let steps = printed.lines().filter(|_| verb == "build" || verb == "compose");
        let lines = Vec::from_iter(steps.chain(errors.lines()).filter(|it| !it.trim().is_empty()));
        let first = format!("'{program} {verb}' has failed");
        let quoted = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
        Err([&[&*first], quoted].concat().join("\n    "))
    }
}

fn file_with(text: &str) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    file.write_all(text.as_bytes())?;
    file.rewind()?;
    Ok(file)
}
