//! Looks for an image: at its path, among the listed layouts and archives, or with an engine.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::env;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;

use quorate_base::Error;

use crate::cache::Cache;
use crate::catalog::{Candidate, OCI_INDEX};
use crate::digest::Digest;
use crate::engine::{Build, Engine};
use crate::image::Image;
use crate::private_builds::PrivateBuilds;
use crate::reference::{Name, Reference, archive_stem};
use crate::source::{REMEDY_FOR_FLAW, Source, listed};

/// The image that a service asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// A name, or the path of a layout or an archive.
    pub reference: String,
    /// How to build it, if no listed path has that name.
    pub build: Option<Build>,
    /// With `build`, it applies only under [`TagPolicy::Reuse`].
    pub pull: PullPolicy,
}

/// When an engine pulls an image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PullPolicy {
    /// If no engine has it.
    #[default]
    Missing,
    /// Each time. If that fails, an image that is present has to do.
    Always,
    /// A registry's image of that name may be somebody else's.
    Never,
}

/// What may become of the images that an engine has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TagPolicy {
    /// Builds and pulls move their tags, as those of `docker compose` do.
    #[default]
    Replace,
    /// No tag moves. Builds get private ones, and only a missing image is pulled.
    Keep,
    /// The same, and only an image that can be neither found nor pulled is built.
    Reuse,
}

/// An image, and where it came from.
#[derive(Clone, Debug)]
pub struct LocatedImage {
    /// It is unpacked.
    pub image: Arc<Image>,
    /// Its layout or archive, unless an engine had it. A relative path starts at the base.
    pub path: Option<PathBuf>,
}

/// Where images are looked for, and where they are kept.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Layouts, archives, or folders of those. The first that has a name counts.
    pub paths: Vec<PathBuf>,
    /// The programs to ask otherwise, in order.
    pub engines: Vec<String>,
    /// The folder of the cache.
    pub cache: Option<PathBuf>,
}

impl Settings {
    /// What `QUORATE_IMAGES`, `QUORATE_ENGINE` and `QUORATE_CACHE` say, or the defaults.
    pub fn from_environment() -> Settings {
        let variable = |name: &str| env::var_os(name).filter(|it| !it.is_empty());
        let folder = |name: &str| variable(name).map(PathBuf::from).filter(|it| it.is_absolute());
        let caches = folder("XDG_CACHE_HOME").or_else(|| Some(folder("HOME")?.join(".cache")));
        let paths = variable("QUORATE_IMAGES").unwrap_or_default();
        Settings {
            paths: env::split_paths(&paths).flat_map(std::path::absolute).collect(),
            engines: match variable("QUORATE_ENGINE") {
                None => vec!["docker".into(), "podman".into()],
                Some(name) if name == "none" => Vec::new(),
                Some(name) => vec![name.to_string_lossy().into_owned()],
            },
            cache: variable("QUORATE_CACHE")
                .map(PathBuf::from)
                .or(caches.map(|it| it.join("quorate"))),
        }
    }
}

/// Finds and unpacks images. It touches neither the cache nor an engine before it needs them.
pub struct Finder<'a> {
    base: PathBuf,
    settings: Settings,
    progress: &'a dyn Fn(&str),
    tags: TagPolicy,
    private_builds: RefCell<PrivateBuilds>,
    cache: OnceCell<Result<Cache, Error>>,
    engines: OnceCell<Vec<Result<Engine, String>>>,
    sources: RefCell<BTreeMap<PathBuf, Rc<Source>>>,
    answers: RefCell<Vec<(Request, LocatedImage)>>,
}

impl<'a> Finder<'a> {
    /// Looks in `paths` before those of the environment. Relative paths start at `base`.
    /// `progress` gets a line before each step that takes long.
    ///
    /// # Errors
    /// If `base` has no absolute path.
    pub fn new(base: &Path, paths: &[PathBuf], progress: &'a dyn Fn(&str)) -> Result<Self, Error> {
        let mut settings = Settings::from_environment();
        settings.paths = [paths, &settings.paths].concat();
        let absolute = std::path::absolute(Path::new(".").join(base));
        let base = absolute.map_err(|error| Error::unreadable(base, &error))?;
        Ok(Finder::with_settings(base, settings, progress))
    }

    /// One that does not depend on the environment. `base` is absolute.
    pub fn with_settings(base: PathBuf, settings: Settings, progress: &'a dyn Fn(&str)) -> Self {
        Finder {
            base,
            settings,
            progress,
            tags: TagPolicy::default(),
            private_builds: RefCell::default(),
            cache: OnceCell::new(),
            engines: OnceCell::new(),
            sources: RefCell::default(),
            answers: RefCell::default(),
        }
    }

    /// The same finder with another policy.
    #[must_use]
    pub fn with_tag_policy(self, tags: TagPolicy) -> Self {
        Finder { tags, ..self }
    }

    /// Whether the image of this name is one that it has built under a private tag.
    pub fn has_built_privately(&self, reference: &str) -> bool {
        self.private_builds.borrow().tag_of(reference).is_some()
    }

    /// The image that a request means now.
    ///
    /// # Errors
    /// What was tried, or why the image cannot be built or unpacked.
    pub fn find(&self, request: &Request) -> Result<LocatedImage, Error> {
        if let Some((_, found)) = self.answers.borrow().iter().find(|(it, _)| it == request) {
            return Ok(found.clone());
        }
        let found = match Reference::parse(&request.reference, &self.base)? {
            Reference::Path(path, tag) => {
                let source = self.source(&path)?;
                let image =
                    self.unpack(&source, source.by_tag(tag.as_deref())?, &request.reference)?;
                LocatedImage { image, path: Some(path) }
            }
            Reference::Name(name) => self.find_by_name(&name, request)?,
        };
        self.answers.borrow_mut().push((request.clone(), found.clone()));
        Ok(found)
    }

    /// The image that `reference` has once meant. Nothing is pulled or built for it.
    ///
    /// # Errors
    /// If no image with this very digest is to be had.
    pub fn find_again(&self, reference: &str, digest: &str) -> Result<Arc<Image>, Error> {
        let id = Digest::parse(digest).map_err(|it| Error::new(it.to_string()).about(reference))?;
        if let Some(image) = self.cache()?.image(&id)? {
            return Ok(Arc::new(image));
        }
        let mut tried = vec!["it is not in the cache".to_owned()];
        for path in self.listed_paths() {
            match self.source(&path).as_ref().map(|it| (it, it.by_id(&id))) {
                Ok((source, Some(candidate))) => return self.unpack(source, candidate, reference),
                Ok(_) => tried.push(format!("{} has only other images", path.display())),
                Err(error) => tried.push(error.what.clone()),
            }
        }
        if let Reference::Name(_) = Reference::parse(reference, &self.base)? {
            for engine in self.engines(&mut tried) {
                let own_id = engine.id_of(digest).or_else(|| engine.id_of(reference));
                match own_id.map(|it| self.import(engine, &it, reference)).transpose()? {
                    Some(image) if image.digest == id.to_string() => return Ok(image),
                    Some(_) => {
                        tried.push(format!("{} has another image of that name", engine.program))
                    }
                    None => tried.push(format!("{} does not have it", engine.program)),
                }
            }
        }
        Err(Error::with_remedy(
            format!("cannot find the image {reference} with the ID {id}\n  {}", tried.join("\n  ")),
            "name an archive of it with --images, or use 'quorate pack' where the run replays",
        ))
    }

    fn find_by_name(&self, name: &Name, request: &Request) -> Result<LocatedImage, Error> {
        let reference = &request.reference;
        // Without a cache each source fails, which would look like a missing image.
        self.cache()?;
        let mut other_names = Vec::new();
        let mut flaws = Vec::new();
        for path in self.listed_paths() {
            let source = match self.source(&path) {
                Err(error) if !self.settings.paths.contains(&path) => {
                    (self.progress)(&format!("skipped: {}", error.what));
                    continue;
                }
                source => source?,
            };
            if let Some(candidate) = source.by_name(name)? {
                if request.build.is_some() {
                    (self.progress)(&format!(
                        "not building {reference}: {} has it",
                        path.display()
                    ));
                }
                return Ok(LocatedImage {
                    image: self.unpack(&source, candidate, reference)?,
                    path: Some(path),
                });
            }
            other_names.extend(source.names());
            if let Some(flaw) = source.flaw_of(name) {
                flaws.push(format!("{} lists it, but {flaw}", path.display()));
            }
        }
        let mut tried = flaws.clone();
        if !other_names.is_empty() {
            tried.push(format!("the listed images are {}", listed(other_names)));
        } else if flaws.is_empty() {
            tried.push("--images, x-quorate.images and QUORATE_IMAGES list no image".to_owned());
        }
        if let Some((engine, id)) = self.ask_engines(name, request, &mut tried)? {
            return Ok(LocatedImage { image: self.import(engine, &id, reference)?, path: None });
        }
        Err(Error::with_remedy(
            format!("cannot find the image {reference}\n  {}", tried.join("\n  ")),
            if flaws.is_empty() { how_to_save(reference) } else { REMEDY_FOR_FLAW.to_owned() },
        ))
    }

    /// An engine that has the image, after a build or a pull if need be, and its ID there.
    fn ask_engines(
        &self,
        name: &Name,
        Request { reference, build, pull }: &Request,
        tried: &mut Vec<String>,
    ) -> Result<Option<(&Engine, Digest)>, Error> {
        let engines = self.engines(tried);
        let Some(&first) = engines.first() else { return Ok(None) };
        if let Some(build) = build.as_ref().filter(|_| self.tags != TagPolicy::Reuse) {
            return Ok(Some((first, self.build(first, reference, build)?)));
        } else if let Some(tag) = self.private_builds.borrow().tag_of(reference) {
            return Ok(first.id_of(tag).map(|id| (first, id)));
        }
        let present = engines.iter().find_map(|it| Some((*it, it.id_of(reference)?)));
        if present.is_some() && (*pull != PullPolicy::Always || self.tags != TagPolicy::Replace) {
            if build.is_some() || *pull == PullPolicy::Always {
                (self.progress)(&format!("using the present {reference}"));
            }
            return Ok(present);
        } else if *pull == PullPolicy::Never {
            tried.push("no engine has it, and its `pull_policy` forbids a pull".to_owned());
        } else {
            (self.progress)(&format!("pulling {reference} with {}", first.program));
            match first.pull(name) {
                Ok(id) => return Ok(Some((first, id))),
                Err(why) if present.is_some() => {
                    (self.progress)(&format!("keeping the present {reference}: {why}"))
                }
                Err(why) => tried.push(why),
            }
        }
        match build {
            Some(build) => Ok(Some((first, self.build(first, reference, build)?))),
            None => Ok(present),
        }
    }

    fn build(&self, engine: &Engine, reference: &str, build: &Build) -> Result<Digest, Error> {
        let program = &engine.program;
        let built = if self.tags == TagPolicy::Replace {
            (self.progress)(&format!("building {reference} with {program}"));
            engine.build(reference, build, &self.base)
        } else {
            let (tag, build) = self.private_builds.borrow_mut().add(reference, build, &self.base);
            (self.progress)(&format!("building {reference} as {tag} with {program}"));
            engine.build(&tag, &build, &self.base)
        };
        built.map_err(|why| {
            Error::with_remedy(
                format!("cannot build the image {reference}: {why}"),
                "fix the build, or name an archive of the image with --images",
            )
        })
    }

    /// The engines that work. `tried` gets what is wrong with the others.
    fn engines(&self, tried: &mut Vec<String>) -> Vec<&Engine> {
        let connect = || self.settings.engines.iter().map(|it| Engine::connect(it)).collect();
        let engines = self.engines.get_or_init(connect);
        tried.extend(engines.iter().filter_map(|it| it.as_ref().err().cloned()));
        engines.iter().flatten().collect()
    }

    /// `own_id` is the engine's, which need not be the digest of the configuration that it saves.
    fn import(&self, engine: &Engine, own_id: &Digest, name: &str) -> Result<Arc<Image>, Error> {
        let cache = self.cache()?;
        if let Some(image) = cache.image(cache.memo(own_id).as_ref().unwrap_or(own_id))? {
            return Ok(Arc::new(image));
        }
        (self.progress)(&format!("reading {name} from {}", engine.program));
        let failed = |why: String| {
            let remedy = "check the space in the cache, or name an archive of it with --images";
            Error::with_remedy(format!("cannot read the image {name}: {why}"), remedy)
        };
        let file = cache.temporary_file().map_err(|error| failed(error.to_string()))?;
        engine.save(own_id, &file).map_err(failed)?;
        let source = Source::saved(name, file)?;
        let candidate = source.by_tag(None)?;
        cache.memoize(own_id, &candidate.id);
        self.unpack(&source, candidate, name)
    }

    fn unpack(
        &self,
        source: &Source,
        candidate: &Candidate,
        name: &str,
    ) -> Result<Arc<Image>, Error> {
        if let Some(image) = self.cache()?.image(&candidate.id)? {
            return Ok(Arc::new(image));
        }
        (self.progress)(&format!("unpacking {name}"));
        source.unpack(candidate, self.cache()?).map(Arc::new)
    }

    /// The listed paths, with the layouts and archives in a folder in the place of that.
    fn listed_paths(&self) -> Vec<PathBuf> {
        let is_layout = |path: &Path| self.base.join(path).join(OCI_INDEX).is_file();
        let expand = |path: &PathBuf| match self.base.join(path).read_dir() {
            Ok(children) if !is_layout(path) => {
                let mut paths =
                    Vec::from_iter(children.flatten().map(|it| path.join(it.file_name())));
                paths.retain(|it| is_layout(it) || archive_stem(&it.to_string_lossy()).is_some());
                paths.sort();
                paths
            }
            _ => vec![path.clone()],
        };
        self.settings.paths.iter().flat_map(expand).collect()
    }

    fn source(&self, path: &Path) -> Result<Rc<Source>, Error> {
        let path = PathBuf::from_iter(&self.base.join(path));
        if let Some(source) = self.sources.borrow().get(&path) {
            return Ok(Rc::clone(source));
        }
        let source = Rc::new(Source::open(&path, self.cache()?)?);
        self.sources.borrow_mut().insert(path, Rc::clone(&source));
        Ok(source)
    }

    fn cache(&self) -> Result<&Cache, Error> {
        let cache = self.cache.get_or_init(|| Cache::open(self.settings.cache.as_deref()));
        cache.as_ref().map_err(Error::clone)
    }
}

fn how_to_save(reference: &str) -> String {
    match reference.split_once('@') {
        // Docker's classic store keeps no manifest of a registry, so nothing in its archive has
        // that digest.
        Some((name, _)) => format!(
            "'docker save' may drop the digest, so run 'docker tag {reference} {name}' and \
             'docker save -o FILE {name}', name that with --images, and set `image` to {name}"
        ),
        None => format!(
            "run 'docker save -o FILE {reference}' on a machine that has it, or make an OCI \
             layout of it, and name that with --images"
        ),
    }
}
