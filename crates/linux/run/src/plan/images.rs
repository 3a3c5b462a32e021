//! How a plan names the images of its containers, and how a run opens them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use quorate_base::Error;
use quorate_image::{Finder, Image, LocatedImage, Request};
use quorate_linux::host_check::require_executable_folder;
use quorate_linux::host_files::Use;
use serde::{Deserialize, Serialize};

/// The images of the cache that this process has opened, by their digests.
static OPENED: Mutex<BTreeMap<String, Arc<Image>>> = Mutex::new(BTreeMap::new());

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ImageRef {
    /// As the user has written it. It may mean another image by now.
    pub(crate) name: String,
    pub(crate) digest: String,
    /// The layout or archive in which it was found. A relative path starts at the plan's directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) path: Option<PathBuf>,
    /// The part of it that an archive has brought along. Nothing proves that this has the digest,
    /// so no other plan gets it.
    #[serde(skip)]
    pub(crate) packed: Option<Arc<Image>>,
}

/// A run is the same wherever its images lie.
impl PartialEq for ImageRef {
    fn eq(&self, other: &ImageRef) -> bool {
        self.name == other.name && self.digest == other.digest
    }
}

impl Eq for ImageRef {}

impl ImageRef {
    /// The finder's base has to be the plan's directory.
    pub(crate) fn find(
        finder: &Finder<'_>,
        request: &Request,
    ) -> Result<(ImageRef, Arc<Image>), Error> {
        let LocatedImage { image, path } = finder.find(request)?;
        require_executable_folder(&image.folder, "QUORATE_CACHE")?;
        let digest = image.digest.clone();
        let mut opened = OPENED.lock().unwrap_or_else(PoisonError::into_inner);
        let image = Arc::clone(opened.entry(digest.clone()).or_insert(image));
        // A repro file can store only text.
        let path = path.filter(|path| path.to_str().is_some());
        Ok((ImageRef { name: request.reference.clone(), digest, path, packed: None }, image))
    }

    /// The image with this very digest. `directory` is the plan's.
    pub(crate) fn open(&self, directory: &Path) -> Result<Arc<Image>, Error> {
        self.open_in(&[], directory)
    }

    /// Like [`ImageRef::open`], but looks in these archives and layouts first.
    pub(crate) fn open_in(&self, paths: &[PathBuf], directory: &Path) -> Result<Arc<Image>, Error> {
        // The other jobs wait here while one unpacks.
        let mut opened = OPENED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(image) = self.packed.as_ref().or(opened.get(&self.digest)) {
            return Ok(Arc::clone(image));
        }
        let finder = Finder::new(directory, &[paths, self.path.as_slice()].concat(), &|_| {})?;
        let image = finder.find_again(&self.name, &self.digest)?;
        require_executable_folder(&image.folder, "QUORATE_CACHE")?;
        opened.insert(self.digest.clone(), Arc::clone(&image));
        Ok(image)
    }
}

type Uses = BTreeMap<PathBuf, Use>;

/// The files of these images that a run has used, and those of the host.
pub(crate) fn split_uses(uses: Uses, images: &[(&str, Arc<Image>)]) -> (Uses, Uses) {
    let is_of_image = |real: &Path| images.iter().any(|(_, image)| real.starts_with(&image.folder));
    uses.into_iter().partition(|(real, _)| is_of_image(real))
}
