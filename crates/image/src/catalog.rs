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

/// An image for one platform.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Candidate {
    pub(crate) id: Digest,
    /// Whole names, or bare tags.
    pub(crate) names: Vec<String>,
    /// The digests of its manifest, and of the indexes above that.
    pub(crate) manifests: Vec<Digest>,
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

/// An archive of a recent Docker has both formats, and so lists each image twice.
pub(crate) fn read(store: &Store) -> io::Result<Vec<Candidate>> {
    if !store.has(DOCKER_MANIFEST) && !store.has(OCI_INDEX) {
        return Err(io::Error::other(format!("it has neither {OCI_INDEX} nor {DOCKER_MANIFEST}")));
    }
    let mut candidates = Vec::new();
    if store.has(DOCKER_MANIFEST) {
        let (manifests, _) = parse::<Option<Vec<DockerManifest>>>(store, DOCKER_MANIFEST)?;
        for manifest in manifests.unwrap_or_default() {
            let image = candidate(store, &manifest.config, manifest.layers.unwrap_or_default())?;
            candidates.push(Candidate { names: manifest.repo_tags.unwrap_or_default(), ..image });
        }
    }
    if store.has(OCI_INDEX) {
        candidates.extend(read_layout(store)?);
    }
    Ok(candidates)
}

/// An index or a manifest that is still to be read, with what those above it say.
struct Pending {
    file: String,
    name: Option<String>,
    above: Vec<Digest>,
}

fn read_layout(store: &Store) -> io::Result<Vec<Candidate>> {
    let mut candidates = Vec::new();
    let mut pending = vec![Pending { file: OCI_INDEX.into(), name: None, above: Vec::new() }];
    let mut count = 0;
    while let Some(Pending { file, name, mut above }) = pending.pop() {
        let (manifest, digest) = parse::<Manifest>(store, &file)?;
        above.push(digest);
        for child in manifest.manifests.iter().flatten().rev() {
            count += 1;
            if count > MAX_MANIFESTS {
                return Err(exceeded(&format!("{MAX_MANIFESTS} manifests")));
            }
            let file = blob(child)?;
            // An engine saves the index of all platforms, but only the images that it has pulled.
            if store.has(&file) && !is_attestation(child) {
                let name = name.clone().or_else(|| name_of(child));
                pending.push(Pending { file, name, above: above.clone() });
            }
        }
        if let Some(config) = manifest.config.filter(is_configuration)
            && store.has(&blob(&config)?)
        {
            let layers = manifest.layers.iter().flatten().map(blob).collect::<Result<_, _>>()?;
            let image = candidate(store, &blob(&config)?, layers)?;
            candidates.push(Candidate { names: Vec::from_iter(name), manifests: above, ..image });
        }
    }
    Ok(candidates)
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

fn candidate(store: &Store, config_file: &str, files: Vec<String>) -> io::Result<Candidate> {
    let (configuration, id) = parse::<Configuration>(store, config_file)?;
    let diff_ids = configuration.rootfs.diff_ids.unwrap_or_default();
    if diff_ids.len() != files.len() {
        return Err(io::Error::other(format!(
            "{config_file} and its manifest differ in their layers"
        )));
    }
    let os = configuration.os.filter(|it| !it.is_empty()).unwrap_or("linux".into());
    let architecture = configuration.architecture.filter(|it| !it.is_empty() && it != "x86_64");
    Ok(Candidate {
        id,
        names: Vec::new(),
        manifests: Vec::new(),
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
