//! Builds that leave all of the user's tags as they are.
//!
//! Each gets a tag of quorate's own. What would have found it by its name is sent to that tag: a
//! service that only names the image, and a build that starts from it.

use std::path::Path;

use crate::digest::Digest;
use crate::engine::Build;
use crate::reference::Name;

const REPOSITORY: &str = "quorate-upgrade";
const TAG_DIGITS: usize = 16;
const IMAGE_CONTEXT: &str = "=docker-image://";

/// The names that the builds so far would have had, each with its private tag.
#[derive(Default)]
pub(crate) struct PrivateBuilds(Vec<(String, String)>);

impl PrivateBuilds {
    /// The tag for the build of an image, and how to build it. Each start gives a build the same
    /// tag, so that tags do not pile up.
    pub(crate) fn add(&mut self, reference: &str, build: &Build, base: &Path) -> (String, Build) {
        let mut names = vec![reference.to_owned()];
        let mut options = Vec::new();
        for option in &build.options {
            match option.strip_prefix("--tag=") {
                Some(name) => names.push(name.to_owned()),
                // With Podman and the classic builder, it moves the tag of the base.
                None if option == "--pull" => {}
                None => options.push(self.with_private_context(option)),
            }
        }
        // A context of an image's name takes its place in the Dockerfile. The classic builder has no
        // contexts, so only a build that may need one gets it.
        let mentions = mentions_of_images(build, base);
        for (name, tag) in self.0.iter().filter(|(name, _)| !names.contains(name)) {
            let context = format!("--build-context={name}=");
            if mentions.contains(repository_of(name))
                && !options.iter().any(|it| it.starts_with(&context))
            {
                options.push(format!("{context}docker-image://{tag}"));
            }
        }
        let Build { context, dockerfile, dockerfile_inline, target, arguments, .. } = build;
        let inputs = (base, reference, context, dockerfile, dockerfile_inline, target, arguments);
        let hash = Digest::of(format!("{inputs:?} {options:?}").as_bytes());
        let tag = format!("{REPOSITORY}:{}", &hash.hex()[..TAG_DIGITS]);
        self.0.extend(names.into_iter().map(|name| (name, tag.clone())));
        // Compose would tag the image, and the services that it builds along with it.
        (tag, Build { options, compose: None, ..build.clone() })
    }

    pub(crate) fn tag_of(&self, reference: &str) -> Option<&str> {
        let name = Name::parse(reference)?;
        self.0.iter().rfind(|(built, _)| name.matches(built)).map(|(_, tag)| tag.as_str())
    }

    fn with_private_context(&self, option: &str) -> String {
        let redirected = option.split_once(IMAGE_CONTEXT).and_then(|(start, image)| {
            Some(format!("{start}{IMAGE_CONTEXT}{}", self.tag_of(image)?))
        });
        redirected.unwrap_or_else(|| option.to_owned())
    }
}

/// The lines of its Dockerfile and the arguments that can name an image.
fn mentions_of_images(build: &Build, base: &Path) -> String {
    let file = build.dockerfile.as_deref().unwrap_or("Dockerfile".as_ref());
    let path = base.join(&build.context).join(file);
    let text = build.dockerfile_inline.clone().or_else(|| std::fs::read_to_string(path).ok());
    let text = text.unwrap_or_default().to_lowercase();
    let lines = text.lines().map(str::trim_start).filter(|line| {
        line.starts_with("from") || line.starts_with("arg") || line.contains("from=")
    });
    Vec::from_iter(lines.chain(build.arguments.values().map(String::as_str))).join("\n")
}

/// A Dockerfile may have the tag in a variable.
fn repository_of(name: &str) -> &str {
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(start, _)| start)
}
