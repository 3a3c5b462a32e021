//! Lists the images of an OCI layout, or of an archive of `docker save`.

use std::io;
use std::path::Path;

use oci_spec::image::{ANNOTATION_REF_NAME, Descriptor};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::config::{Config, RawConfig};
use crate::digest::Digest;
use crate::limits::exceeded;
use crate::store::Store;

pub(crate) const PLATFORM: &str = "linux/amd64";
pub(crate) const OCI_INDEX: &str = "index.json";
const DOCKER_MANIFEST: &str = "manifest.json";
/// Docker has the whole name here, and only the tag in the standard's annotation.
const ANNOTATION_FULL_NAME: &str = "io.containerd.image.name";
/// Indexes that name each other many times would take exponential time.
const MAX_MANIFESTS: usize = 10_000;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Catalog {
    pub(crate) candidates: Vec<Candidate>,
    /// With containerd's store, `docker save` also lists an image whose blobs it leaves out (moby
    /// issue 49473). That matters only to whoever wants this image.
    pub(crate) unreadable: Vec<UnreadableImage>,
}

/// What an image can be asked for by.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Aliases {
    /// Whole names, or bare tags.
    pub(crate) names: Vec<String>,
    /// The digests of its configuration, of its manifest, and of the indexes above that.
    pub(crate) digests: Vec<Digest>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct UnreadableImage {
    pub(crate) aliases: Aliases,
    pub(crate) reason: String,
}

/// An image for one platform.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Candidate {
    pub(crate) id: Digest,
    pub(crate) aliases: Aliases,
    pub(crate) platform: String,
    pub(crate) config: Config,
    pub(crate) layers: Vec<Layer>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Layer {
    pub(crate) file: String,
    pub(crate) diff_id: Digest,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DockerManifest {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

/// An index or a manifest, in OCI's format or in Docker's. Go writes an empty list as `null`.
#[derive(Deserialize)]
struct Manifest {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Configuration {
    os: Option<String>,
    architecture: Option<String>,
    config: Option<RawConfig>,
    rootfs: RootFs,
}

#[derive(Deserialize)]
struct RootFs {
    diff_ids: Option<Vec<Digest>>,
}

impl Catalog {
    /// An archive of a recent Docker has both formats, and so lists each image twice.
    pub(crate) fn read(store: &Store) -> io::Result<Catalog> {
        if !store.has(DOCKER_MANIFEST) && !store.has(OCI_INDEX) {
            return Err(io::Error::other(format!(
                "it has neither {OCI_INDEX} nor {DOCKER_MANIFEST}"
            )));
        }
        let mut catalog = Catalog::default();
        if store.has(DOCKER_MANIFEST) {
            catalog.add_docker_archive(store)?;
        }
        if store.has(OCI_INDEX) {
            catalog.add_layout(store)?;
        }
        Ok(catalog)
    }

    fn add_docker_archive(&mut self, store: &Store) -> io::Result<()> {
        let (manifests, _) = parse::<Option<Vec<DockerManifest>>>(store, DOCKER_MANIFEST)?;
        for DockerManifest { config, repo_tags, layers } in manifests.unwrap_or_default() {
            let aliases = Aliases { names: repo_tags.unwrap_or_default(), digests: Vec::new() };
            match candidate(store, &config, layers.unwrap_or_default(), aliases.clone()) {
                Ok(image) => self.candidates.push(image),
                Err(error) => self.add_unreadable(aliases, error)?,
            }
        }
        Ok(())
    }

    fn add_layout(&mut self, store: &Store) -> io::Result<()> {
        let mut pending = self.add_manifest(store, OCI_INDEX, Aliases::default())?;
        let mut count = pending.len();
        while let Some((descriptor, aliases)) = pending.pop() {
            if count > MAX_MANIFESTS {
                return Err(exceeded(&format!("{MAX_MANIFESTS} manifests")));
            }
            // An engine saves the index of all platforms, but only the images that it has pulled.
            match blob(&descriptor)
                .and_then(|file| self.add_manifest(store, &file, aliases.clone()))
            {
                Ok(children) => {
                    count += children.len();
                    pending.extend(children);
                }
                Err(error) => self.add_unreadable(aliases, error)?,
            }
        }
        Ok(())
    }

    /// Adds the image of a manifest. For an index it returns the entries, with the first at the end.
    fn add_manifest(
        &mut self,
        store: &Store,
        file: &str,
        mut aliases: Aliases,
    ) -> io::Result<Vec<(Descriptor, Aliases)>> {
        let (manifest, digest) = parse::<Manifest>(store, file)?;
        aliases.digests.push(digest);
        if let Some(config) = manifest.config.filter(is_configuration) {
            let layers = manifest.layers.iter().flatten().map(blob).collect::<Result<_, _>>()?;
            self.candidates.push(candidate(store, &blob(&config)?, layers, aliases.clone())?);
        }
        let mut children = Vec::new();
        for child in manifest.manifests.into_iter().flatten().rev().filter(|it| !is_attestation(it))
        {
            let mut aliases = aliases.clone();
            if aliases.names.is_empty() {
                aliases.names.extend(name_of(&child));
            }
            children.push((child, aliases));
        }
        Ok(children)
    }

    /// An error of this machine, or an exceeded limit, is no flaw of one image, and is passed on.
    fn add_unreadable(&mut self, aliases: Aliases, error: io::Error) -> io::Result<()> {
        if error.raw_os_error().is_some() || error.kind() == io::ErrorKind::FileTooLarge {
            return Err(error);
        }
        self.unreadable.push(UnreadableImage { aliases, reason: error.to_string() });
        Ok(())
    }
}

fn blob(descriptor: &Descriptor) -> io::Result<String> {
    Ok(format!("blobs/sha256/{}", Digest::parse(descriptor.digest().as_ref())?.hex()))
}

fn name_of(descriptor: &Descriptor) -> Option<String> {
    let annotations = descriptor.annotations().as_ref()?;
    annotations.get(ANNOTATION_FULL_NAME).or(annotations.get(ANNOTATION_REF_NAME)).cloned()
}

fn is_attestation(descriptor: &Descriptor) -> bool {
    descriptor.platform().as_ref().is_some_and(|it| it.os().to_string() == "unknown")
}

/// Signatures, charts and other artifacts have manifests too.
fn is_configuration(descriptor: &Descriptor) -> bool {
    ["application/vnd.oci.image.config.v1+json", "application/vnd.docker.container.image.v1+json"]
        .contains(&&*descriptor.media_type().to_string())
}

fn candidate(
    store: &Store,
    config_file: &str,
    files: Vec<String>,
    mut aliases: Aliases,
) -> io::Result<Candidate> {
    let (configuration, id) = parse::<Configuration>(store, config_file)?;
    let diff_ids = configuration.rootfs.diff_ids.unwrap_or_default();
    if diff_ids.len() != files.len() {
        return Err(io::Error::other(format!(
            "{config_file} and its manifest differ in their layers"
        )));
    }
    let os = configuration.os.filter(|it| !it.is_empty()).unwrap_or("linux".into());
    let architecture = configuration.architecture.filter(|it| !it.is_empty() && it != "x86_64");
    aliases.digests.push(id.clone());
    Ok(Candidate {
        id,
        aliases,
        platform: format!("{os}/{}", architecture.as_deref().unwrap_or("amd64")),
        config: configuration.config.unwrap_or_default().into(),
        layers: files
            .into_iter()
            .zip(diff_ids)
            .map(|(file, diff_id)| Layer { file, diff_id })
            .collect(),
    })
}

/// A document and its digest. A file that is named after a digest has to have that.
fn parse<T: DeserializeOwned>(store: &Store, file: &str) -> io::Result<(T, Digest)> {
    let bytes = store.document(file)?;
    let digest = Digest::of(&bytes);
    let stem = Path::new(file).file_stem().unwrap_or_default();
    if let Ok(expected) = Digest::parse(&stem.to_string_lossy()) {
        expected.verify(&digest)?;
    }
    let invalid = |error| io::Error::other(format!("{file}: {error}"));
    Ok((serde_json::from_slice(&bytes).map_err(invalid)?, digest))
}
