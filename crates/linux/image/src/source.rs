//! A layout or an archive: chooses among its images, and unpacks one.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufReader};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use quorate_base::Error;

use crate::cache::Cache;
use crate::catalog::{Aliases, Candidate, Catalog, PLATFORM};
use crate::digest::Digest;
use crate::image::Image;
use crate::index::Index;
use crate::layer;
use crate::reference::{DEFAULT_TAG, Name, archive_stem};
use crate::store::Store;
use crate::tree::Tree;

/// Saving it again would leave out the same blobs.
pub(crate) const REMEDY_FOR_FLAW: &str =
    "remove the image from the engine, pull or build it again, and then save it anew";

pub(crate) struct Source {
    /// Where it lies, or the name of the image that an engine has saved.
    path: PathBuf,
    /// A compressed archive is slow to open, and not needed if its image is in the cache.
    store: OnceCell<Store>,
    catalog: Catalog,
}

impl Source {
    pub(crate) fn open(path: &Path, cache: &Cache) -> Result<Source, Error> {
        let file = path.metadata().map_err(|error| Error::unreadable(path, &error))?;
        if !file.is_file() && !file.is_dir() {
            return Err(unreadable(path, &io::Error::other("it is neither a file nor a folder")));
        }
        let version = (file.dev(), file.ino(), file.len(), file.ctime(), file.ctime_nsec());
        let key = Digest::of(format!("catalog {path:?} {version:?}").as_bytes());
        if let Some(catalog) = cache.memo(&key) {
            return Ok(Source { path: path.to_owned(), store: OnceCell::new(), catalog });
        }
        let source = Source::read(path, Store::open(path, cache))?;
        if file.is_file() {
            cache.memoize(&key, &source.catalog);
        }
        Ok(source)
    }

    pub(crate) fn saved(name: &str, tar: File) -> Result<Source, Error> {
        Source::read(name.as_ref(), Store::of_tar(tar))
    }

    fn read(path: &Path, store: io::Result<Store>) -> Result<Source, Error> {
        let store = store.map_err(|error| unreadable(path, &error))?;
        let catalog = Catalog::read(&store).map_err(|error| unreadable(path, &error))?;
        Ok(Source { path: path.to_owned(), store: store.into(), catalog })
    }

    pub(crate) fn by_id(&self, id: &Digest) -> Option<&Candidate> {
        self.catalog.candidates.iter().find(|it| it.id == *id)
    }

    pub(crate) fn by_name(&self, name: &Name) -> Result<Option<&Candidate>, Error> {
        Ok(self.runnable(|it| self.has_name(&it.aliases, name))?.first().copied())
    }

    /// Why the image of this name cannot be read, if it is listed.
    pub(crate) fn flaw_of(&self, name: &Name) -> Option<&str> {
        let image = self.catalog.unreadable.iter().find(|it| self.has_name(&it.aliases, name))?;
        Some(&image.reason)
    }

    /// The image with this tag or name. Without one, the only image or else the latest.
    pub(crate) fn by_tag(&self, tag: Option<&str>) -> Result<&Candidate, Error> {
        let wanted = tag.unwrap_or(DEFAULT_TAG);
        let Catalog { candidates, unreadable: flawed } = &self.catalog;
        let flawed =
            flawed.iter().find(|it| candidates.is_empty() || self.has_tag(&it.aliases, wanted));
        // Another image must not take the place of a latest one that is incomplete.
        if tag.is_none()
            && flawed.is_none()
            && let Some(only) = the_only(&self.runnable(|_| true)?)
        {
            return Ok(only);
        }
        let matching = self.runnable(|it| self.has_tag(&it.aliases, wanted))?;
        if let Some(image) = flawed.filter(|_| matching.is_empty()) {
            let what = format!("cannot read the image {}: {}", self.path.display(), image.reason);
            return Err(Error::with_remedy(what, REMEDY_FOR_FLAW));
        }
        the_only(&matching).ok_or_else(|| {
            let path = self.path.display();
            let names = candidates
                .iter()
                .map(|it| it.aliases.names.first().cloned().unwrap_or(it.id.to_string()));
            let remedy = format!("name one of these after a colon: {}", listed(names));
            match tag {
                _ if candidates.is_empty() => {
                    unreadable(&self.path, &io::Error::other("it has no whole image"))
                }
                Some(tag) if matching.is_empty() => {
                    Error::with_remedy(format!("{path} has no image {tag}"), remedy)
                }
                _ => Error::with_remedy(format!("{path} has several images"), remedy),
            }
        })
    }

    /// The names by which its images are found.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> {
        self.catalog.candidates.iter().flat_map(|it| self.names_of(&it.aliases))
    }

    /// An image with a bare tag, or with none, is named after the layout or the archive.
    fn names_of(&self, aliases: &Aliases) -> Vec<String> {
        let file = self.path.file_name().unwrap_or_default().to_string_lossy();
        let stem = archive_stem(&file).unwrap_or(&file);
        let whole =
            |it: &String| if it.contains([':', '/']) { it.clone() } else { format!("{stem}:{it}") };
        match &aliases.names[..] {
            [] if self.catalog.candidates.iter().all(|it| it.aliases.names.is_empty()) => {
                vec![stem.to_owned()]
            }
            names => names.iter().map(whole).collect(),
        }
    }

    fn has_name(&self, aliases: &Aliases, name: &Name) -> bool {
        name.digest.as_ref().is_some_and(|it| aliases.digests.contains(it))
            || self.names_of(aliases).iter().chain(&aliases.names).any(|it| name.matches(it))
    }

    /// `tag` may be a whole name too.
    fn has_tag(&self, aliases: &Aliases, tag: &str) -> bool {
        aliases.names.iter().any(|it| it.rsplit(':').next() == Some(tag))
            || Name::parse(tag).is_some_and(|name| self.has_name(aliases, &name))
    }

    /// Fails if there are such images, but only for other platforms.
    fn runnable(&self, is_wanted: impl Fn(&Candidate) -> bool) -> Result<Vec<&Candidate>, Error> {
        let wanted = self.catalog.candidates.iter().filter(|it| is_wanted(it));
        let (runnable, others): (Vec<_>, Vec<_>) = wanted.partition(|it| it.platform == PLATFORM);
        if runnable.is_empty() && !others.is_empty() {
            let platforms = listed(others.iter().map(|it| it.platform.clone()));
            return Err(Error::with_remedy(
                format!(
                    "the image {} is for {platforms}, and quorate runs only {PLATFORM}",
                    self.path.display()
                ),
                format!("build or pull it with --platform {PLATFORM}"),
            ));
        }
        Ok(runnable)
    }

    pub(crate) fn unpack(&self, candidate: &Candidate, cache: &Cache) -> Result<Image, Error> {
        let mut tree = Tree::new();
        for (number, layer) in (1..).zip(&candidate.layers) {
            let unpacked = cache.layer(&layer.diff_id, |folder| {
                let blob = BufReader::new(self.store(cache)?.reader(&layer.file)?);
                layer::unpack(blob, &layer.diff_id, folder)
            });
            unpacked.and_then(|folder| tree.apply(&folder)).map_err(|error| {
                failed(&format!("unpack layer {number} of {}", self.path.display()), &error)
            })?;
        }
        let index = Index::new(candidate.id.to_string(), candidate.config.clone(), tree.entries());
        let image = cache.add_image(&candidate.id, index, &tree);
        image.map_err(|error| failed(&format!("unpack {}", self.path.display()), &error))
    }

    fn store(&self, cache: &Cache) -> io::Result<&Store> {
        match self.store.get() {
            Some(store) => Ok(store),
            None => Store::open(&self.path, cache).map(|store| self.store.get_or_init(|| store)),
        }
    }
}

/// Images under one name are variants for newer processors, of which the first is the plainest.
fn the_only<'a>(candidates: &[&'a Candidate]) -> Option<&'a Candidate> {
    let first = *candidates.first()?;
    let is_same = |it: &&Candidate| {
        it.id == first.id || !it.aliases.names.is_empty() && it.aliases.names == first.aliases.names
    };
    candidates.iter().all(is_same).then_some(first)
}

/// Sorted, each once, and with commas between them.
pub(crate) fn listed(words: impl IntoIterator<Item = String>) -> String {
    Vec::from_iter(BTreeSet::from_iter(words)).join(", ")
}

fn unreadable(path: &Path, error: &io::Error) -> Error {
    failed(&format!("read the image {}", path.display()), error)
}

fn failed(action: &str, error: &io::Error) -> Error {
    use io::ErrorKind as Kind;
    let remedy = match error.kind() {
        Kind::FileTooLarge | Kind::InvalidFilename => "build the image without what is too large",
        Kind::StorageFull | Kind::QuotaExceeded | Kind::ReadOnlyFilesystem => {
            "free some space, or set QUORATE_CACHE to another folder"
        }
        Kind::PermissionDenied => "check its permissions, and those of the cache",
        _ => "write it anew, with 'docker save' or as an OCI layout",
    };
    match error.kind() {
        Kind::UnexpectedEof => {
            Error::with_remedy(format!("cannot {action}: it is cut short"), remedy)
        }
        _ => Error::with_remedy(format!("cannot {action}: {error}"), remedy),
    }
}
