//! Which image each service asks for, and in which order they are built.

use quorate_compose::{Problem, Project, Service};
use quorate_image::{Build, ComposeService, PullPolicy, Request};

/// All services, each after those on whose images it builds.
pub(super) fn build_order(project: &Project) -> Result<Vec<&Service>, Problem> {
    let (mut waiting, others): (Vec<_>, Vec<_>) =
        project.services.iter().partition(|it| it.build.is_some());
    let mut ordered = Vec::new();
    while let Some(first) = waiting.first() {
        let next = next_to_build(&waiting).ok_or_else(|| {
            first.place_of("build.additional_contexts").problem(
                "these contexts lead to services that are built from each other",
                "remove one `service:` context of that cycle",
            )
        })?;
        ordered.push(waiting.remove(next));
    }
    // These may name an image that another service builds.
    ordered.extend(others);
    Ok(ordered)
}

/// Compose's classic builder follows `depends_on`, and older files rely on that for a `FROM` of
/// another service's image. But a context comes first if the two disagree.
fn next_to_build(waiting: &[&Service]) -> Option<usize> {
    let is_waiting = |name: &str| waiting.iter().any(|it| it.name == name);
    let possible = (0..waiting.len()).filter(|at| !bases_of(waiting[*at]).any(is_waiting));
    possible.min_by_key(|at| waiting[*at].depends_on.keys().any(|name| is_waiting(name)))
}

fn bases_of(service: &Service) -> impl Iterator<Item = &str> {
    let contexts = service.build.iter().flat_map(|build| build.additional_contexts.values());
    contexts.filter_map(|source| source.strip_prefix("service:"))
}

/// `None` for a service that runs the host's programs.
pub(super) fn request(project: &Project, service: &Service) -> Option<Request> {
    (service.image.is_some() || service.build.is_some()).then(|| Request {
        reference: image_name(project, service),
        build: build(project, service),
        pull: pull_policy(project, service),
    })
}

fn image_name(project: &Project, service: &Service) -> String {
    service
        .image
        .clone()
        .unwrap_or_else(|| format!("{}-{}", project.name, service.name.to_lowercase()))
}

fn pull_policy(project: &Project, service: &Service) -> PullPolicy {
    let mut built = project.services.iter().filter(|it| it.build.is_some());
    match service.pull_policy.as_deref() {
        Some("never" | "build") => PullPolicy::Never,
        // Compose has made that name up.
        _ if service.image.is_none() => PullPolicy::Never,
        // A pull would replace what has just been built.
        Some("always") if built.all(|it| Some(image_name(project, it)) != service.image) => {
            PullPolicy::Always
        }
        _ => PullPolicy::Missing,
    }
}

fn build(project: &Project, service: &Service) -> Option<Build> {
    let build = service.build.as_ref()?;
    let contexts = build.additional_contexts.iter().map(|(name, source)| {
        match source.strip_prefix("service:").and_then(|name| project.service(name)) {
            Some(other) => {
                format!("--build-context={name}=docker-image://{}", image_name(project, other))
            }
            None => format!("--build-context={name}={source}"),
        }
    });
    Some(Build {
        context: build.context.clone(),
        dockerfile: build.dockerfile.as_ref().map(Into::into),
        dockerfile_inline: build.dockerfile_inline.clone(),
        target: build.target.clone(),
        arguments: build.args.clone(),
        options: contexts.chain(build.flags.clone()).collect(),
        secret_variables: build.secret_variables.clone(),
        compose: (!builds_for_foreign_platform(project)).then(|| ComposeService {
            project_options: project.docker_options.clone(),
            name: service.name.clone(),
        }),
    })
}

/// Compose cannot be told to build such a project only for the platform of a run.
fn builds_for_foreign_platform(project: &Project) -> bool {
    project.services.iter().any(|service| {
        let Some(build) = &service.build else { return false };
        build.platforms.iter().chain(&service.platform).any(|it| is_foreign(it))
    })
}

pub(super) fn is_foreign(platform: &str) -> bool {
    platform != "linux" && !platform.contains("amd64") && !platform.contains("x86_64")
}
