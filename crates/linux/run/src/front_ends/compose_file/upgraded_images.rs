//! Finds the services whose two versions are really one, since an upgrade between those proves nothing.

use quorate_compose::{Problem, Service};

use super::services::Services;
use crate::plan::images::ImageRef;

/// Gives each service whose new image has the contents of the old one that very image, so that it
/// does not look changed. Returns the warnings. The `workload` is no release, so it gets none.
///
/// # Errors
/// If the files name two releases, and both have been built from one source.
pub(super) fn compare(
    old: &Services<'_>,
    new: &mut Services<'_>,
    workload: Option<&str>,
) -> Result<Vec<Problem>, Problem> {
    let mut rebuilt = Vec::from_iter(old.project.services.iter());
    rebuilt.retain(|service| is_built_from_new_source(service, old, new));
    let mut unchanged = Vec::new();
    for (name, spec) in &mut new.specs {
        let Some(before) = old.specs.get(name) else { continue };
        let Some(((old_name, old_image), (new_name, new_image))) =
            before.image.as_ref().zip(spec.image.as_ref())
        else {
            continue;
        };
        if !old_image.has_same_contents(new_image) {
            continue;
        }
        let is_renamed = old_name.name != new_name.name;
        let is_rebuilt = rebuilt.iter().any(|it| it.name == *name);
        if is_rebuilt && is_renamed {
            let what = format!(
                "{} is not present, and building it gives the same image as {}",
                old_name.name, new_name.name
            );
            let remedy = "build or pull the old release under that name, or name an archive of it \
                          with --images";
            return Err(before.service.place_of("image").problem(what, remedy));
        } else if !is_rebuilt
            && (is_renamed || new.built.contains(name) || may_differ(before.service, spec.service))
        {
            unchanged.push(spec.service);
        }
        let reference = ImageRef { name: new_name.name.clone(), ..old_name.clone() };
        spec.image = Some((reference, old_image.clone()));
    }
    for services in [&mut rebuilt, &mut unchanged] {
        services.retain(|service| Some(service.name.as_str()) != workload || service.replicas > 0);
    }
    let warnings = [
        warning(&rebuilt, "the old version is built from the source of the new one"),
        warning(&unchanged, "the old and the new version have the same image"),
    ];
    Ok(warnings.into_iter().flatten().collect())
}

/// Gives a service of the old file the image that the new one builds in the same way. A workload is no
/// release, so an image of it that is present is only out of date.
pub(super) fn use_new_build(name: &str, old: &mut Services<'_>, new: &Services<'_>) {
    if let Some((before, after)) = old.specs.get_mut(name).zip(new.specs.get(name))
        && before.service.build.is_some()
        && before.service.build == after.service.build
    {
        before.image.clone_from(&after.image);
    }
}

fn is_built_from_new_source(service: &Service, old: &Services<'_>, new: &Services<'_>) -> bool {
    let Some(build) = &service.build else { return false };
    let mut builds = new.project.services.iter().flat_map(|it| &it.build);
    old.built.contains(service.name.as_str()) && builds.any(|it| it.context == build.context)
}

/// Whether the user may expect another image under the same name.
fn may_differ(old: &Service, new: &Service) -> bool {
    old.build.is_some() || new.build.is_some() || new.pull_policy.as_deref() == Some("always")
}

fn warning(services: &[&Service], what: &str) -> Option<Problem> {
    let first = services.first()?;
    let names = Vec::from_iter(services.iter().map(|it| it.name.as_str())).join(", ");
    Some(first.place_of(if first.build.is_some() { "build" } else { "image" }).problem(
        format!("the code of {names} is tested against itself: {what}"),
        "if it has changed, give each version its own `image`, and build, pull or save the old \
         release under its name",
    ))
}
