//! What a user can write to name an image.
//!
//! Beside a name, that is a path: `./image`, `./image:v1`, `app.tar`, `oci:DIR:TAG`,
//! `oci-archive:FILE` or `docker-archive:FILE:NAME`. An image that has only a tag is named after
//! its file, so the layout `postgres/` with the tag `15` provides `postgres:15`. A name with
//! `@sha256:…` matches only that digest.

use std::fmt;
use std::path::{Path, PathBuf};

use quorate_base::Error;

use crate::digest::Digest;

const ARCHIVE_ENDINGS: [&str; 5] = [".tar", ".tar.gz", ".tgz", ".tar.zst", ".tar.zstd"];
/// Skopeo's and Podman's prefixes for images in files.
const TRANSPORTS: [&str; 3] = ["oci:", "oci-archive:", "docker-archive:"];
const DEFAULT_REGISTRY: &str = "docker.io";
pub(crate) const DEFAULT_TAG: &str = "latest";

pub(crate) enum Reference {
    /// A layout or an archive, and perhaps the tag or the name of an image in it.
    Path(PathBuf, Option<String>),
    Name(Name),
}

impl Reference {
    pub(crate) fn parse(text: &str, base: &Path) -> Result<Reference, Error> {
        let after_transport = TRANSPORTS.iter().find_map(|it| text.strip_prefix(it));
        let rest = after_transport.unwrap_or(text);
        // A path may have colons too.
        let ends = || rest.match_indices(':').map(|(at, _)| at).chain([rest.len()]);
        let end = ends().rfind(|at| base.join(&rest[..*at]).exists()).or(ends().next());
        let (path, tag) = rest.split_at(end.unwrap_or(rest.len()));
        if after_transport.is_some() || path.starts_with(['.', '/']) || archive_stem(path).is_some()
        {
            return Ok(Reference::Path(path.into(), tag.strip_prefix(':').map(str::to_owned)));
        }
        Name::parse(text).map(Reference::Name).ok_or_else(|| {
            Error::with_remedy(
                format!("{text:?} is not a valid image name"),
                "write one in lower case such as postgres:15, or a path such as ./image or app.tar",
            )
        })
    }
}

/// The name of an archive without its ending.
pub(crate) fn archive_stem(name: &str) -> Option<&str> {
    ARCHIVE_ENDINGS.iter().find_map(|ending| name.strip_suffix(ending))
}

/// A name with the parts that Docker adds to a short one.
pub(crate) struct Name {
    repository: String,
    tag: String,
    /// If it has one, the rest does not matter.
    pub(crate) digest: Option<Digest>,
}

impl Name {
    pub(crate) fn parse(text: &str) -> Option<Name> {
        let (text, digest) = match text.split_once('@') {
            Some((text, digest)) => (text, Some(Digest::parse(digest).ok()?)),
            None => (text, Digest::parse(text).ok()),
        };
        let is_registry = |it: &str| it.contains(['.', ':']) || it == "localhost";
        let (registry, rest) = match text.split_once('/') {
            Some(("index.docker.io", rest)) => (DEFAULT_REGISTRY, rest),
            Some((registry, rest)) if is_registry(registry) => (registry, rest),
            _ => (DEFAULT_REGISTRY, text),
        };
        let (path, tag) = rest.split_once(':').unwrap_or((rest, DEFAULT_TAG));
        let is_word = |word: &str| {
            word.starts_with(|it: char| it != '-' && it != '.')
                && word.chars().all(|it| it.is_ascii_alphanumeric() || "._-".contains(it))
        };
        let is_valid = registry.split(':').chain(path.split('/')).chain([tag]).all(is_word)
            && !path.contains(char::is_uppercase);
        let repository = match registry == DEFAULT_REGISTRY && !path.contains('/') {
            true => format!("{registry}/library/{path}"),
            false => format!("{registry}/{path}"),
        };
        is_valid.then(|| Name { repository, tag: tag.to_owned(), digest })
    }

    /// Whether an image has this name, if it is stored under another spelling. Podman puts
    /// `localhost/` before the short name of what it builds.
    pub(crate) fn matches(&self, stored: &str) -> bool {
        let spellings = [stored, stored.trim_start_matches("localhost/")];
        spellings.into_iter().filter_map(Name::parse).any(|it| it.to_string() == self.to_string())
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.digest {
            Some(digest) => write!(f, "{}@{digest}", self.repository),
            None => write!(f, "{}:{}", self.repository, self.tag),
        }
    }
}
