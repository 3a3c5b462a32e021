//! Runs a plan, and writes it into an archive with the files that it has used.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufWriter, Read, Write as _};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_base::Error;
use quorate_base::secrets::{self, Secrets, variable_of};
use quorate_base::user_text::shell_path;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _};
use quorate_engine::campaign::{Expected, Outcome, Program};
use quorate_image::Image;
use quorate_linux::host_files::{Attributes, HostFiles, MAX_LINKS, Use};
use tempfile::NamedTempFile;

use super::audience::{Audience, Audiences};
use super::machine::Machine;
use super::manifest::{Entry, FORMAT, FORMAT_WITH_IMAGES, Manifest};
use super::masked_files::{Candidates, Mask, Masking};
use super::masked_variables::with_masks;
use super::packed_image::{Member, PackedImage};
use super::{CONTENTS, LIBRARIES, MANIFEST, REPRO, unpack};
use crate::Plan;
use crate::plan::images::split_uses;

/// The manifest and the repro file.
const OWN_MEMBERS: usize = 2;

/// What an archive holds.
#[derive(Debug)]
#[non_exhaustive]
pub struct Packed {
    /// The run, which the archive has repeated.
    pub outcome: Outcome,
    /// The files whose contents it has, with their sizes. One of an image is `IMAGE:PATH`.
    pub files: Vec<(PathBuf, u64)>,
    /// The folders of which it has all names.
    pub listed: Vec<PathBuf>,
    /// How many other files, folders and links it has, by name and attributes alone.
    pub names: usize,
    /// The variables on which a test depends, and whose values a replay takes from its own caller.
    pub needed_variables: Vec<String>,
    /// The files of which it has a part or all only as a row of `x`.
    pub masked: Vec<PathBuf>,
    /// Those with a credential that the run needs, and which git tracks or the user has allowed.
    pub with_credentials: Vec<PathBuf>,
}

/// What the user lets an archive have, even if it is secret.
#[derive(Debug, Default)]
pub struct Allowed {
    /// As in [`Packed::files`].
    pub files: Vec<PathBuf>,
    /// The names of variables.
    pub variables: Vec<String>,
}

/// Writes the archive `to`, once it has seen it replay. `violation` is how the plan has to fail.
///
/// # Errors
/// Why the plan cannot be run or packed, and what to do.
pub fn pack(
    plan: &Plan,
    violation: Option<&str>,
    program: &Program,
    allowed: &Allowed,
    to: &Path,
) -> Result<Packed, Error> {
    let cannot = |error: io::Error| {
        Error::with_remedy(format!("cannot write {}: {error}", to.display()), "name another file")
    };
    let mut plan = with_masks(plan)?;
    plan.project.host = HostFiles::Recorded(Arc::default());
    // The caller's `PATH` is inherited like any other variable.
    if !plan.runs_as_caller() {
        plan.project.path = Some(plan.search_path());
    }
    let plan = Arc::new(plan);
    let outcome = plan.run(RunFor::Verdict)?;
    let expected = Expected::new(outcome.failure.as_ref(), outcome.trace_hash, program);
    if expected.violation.as_deref() != violation {
        let in_words = |it: Option<&str>| it.map_or("passes".into(), |it| format!("violates {it}"));
        let [is, was] = [expected.violation.as_deref(), violation].map(in_words);
        return Err(Error::with_remedy(
            format!("the recorded run {was}, but here it {is}"),
            "pack it where 'quorate replay' repeats it",
        ));
    }
    let images = plan.images()?;
    let audiences = Audiences::around(&plan.project.directory);
    let contents =
        contents(&plan, &images, &audiences, allowed, &plan.to_text(&expected)).map_err(cannot)?;
    let secrets = known_secrets(&images, allowed, &audiences);
    let is_allowed = |member: &Member| allowed.files.contains(&member.shown);
    let candidates = Candidates::among(&contents.members, secrets, is_allowed).map_err(cannot)?;
    let replaying = |masks: &[Mask], compression, folder: &Path| {
        let file = NamedTempFile::new_in(folder).map_err(cannot)?;
        write(file.as_file(), &contents, masks, compression).map_err(cannot)?;
        require_trace(file.path(), &outcome).map(|()| file)
    };
    // A trial still has credentials, so it must not lie in a folder that may be uploaded.
    let trial = |masks: &[Mask]| replaying(masks, Compression::none(), &std::env::temp_dir());
    let shown = |positions: BTreeSet<usize>| {
        Vec::from_iter(positions.into_iter().map(|at| contents.members[at].shown.clone()))
    };
    let Masking { masks, with_credentials } = match candidates.try_all(|masks| trial(masks).is_ok())
    {
        Ok(masking) => masking,
        Err(needed) => {
            // The masks are to blame only if it replays without them.
            trial(&[])?;
            return Err(needs_credentials(&shown(needed)));
        }
    };
    // The file gets its name only when it is known to be good, and only its owner can read it.
    let folder = to.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let file = replaying(&masks, Compression::new(3), folder)?;
    file.persist(to).map_err(|failed| cannot(failed.error))?;
    let files = contents.members[OWN_MEMBERS..].iter().map(|it| (it.shown.clone(), it.len));
    let files = Vec::from_iter(files);
    Ok(Packed {
        names: contents.names - files.len(),
        files,
        needed_variables: plan.needed_variables(),
        masked: shown(masks.iter().map(|it| it.member).collect()),
        with_credentials: shown(with_credentials),
        listed: contents.listed,
        outcome,
    })
}

/// Those of this process and of the images, but not the ones that are allowed or committed.
fn known_secrets(
    images: &[(&str, Arc<Image>)],
    allowed: &Allowed,
    audiences: &Audiences,
) -> Secrets {
    let known = secrets::known();
    let is_open = |label: &str| {
        allowed.variables.iter().any(|name| name == variable_of(label))
            || label.split_once('@').is_some_and(|(_, file)| audiences.is_tracked(file.as_ref()))
    };
    let (open, hidden): (Vec<_>, Vec<_>) = known.list().iter().partition(|it| is_open(&it.0));
    let mut secrets = Secrets::default();
    for (label, text, is_secret) in hidden {
        if open.iter().all(|it| !it.1.contains(text)) {
            secrets.add(variable_of(label), None, text, *is_secret);
        }
    }
    for (name, text) in images.iter().flat_map(|(_, image)| &image.config.environment) {
        secrets.add_variable_of_program(name, text);
    }
    secrets
}

fn require_trace(archive: &Path, outcome: &Outcome) -> Result<(), Error> {
    let trial = tempfile::tempdir().map_err(|it| {
        Error::with_remedy(format!("cannot try the archive: {it}"), "check TMPDIR")
    })?;
    let again = Arc::new(unpack(archive, trial.path())?.plan).run(RunFor::Verdict)?;
    if again.trace_hash == outcome.trace_hash {
        return Ok(());
    }
    Err(Error::with_remedy(
        format!("the archive gives the trace {}, and not {}", again.trace_hash, outcome.trace_hash),
        "check that 'quorate replay' repeats the run, and that none of its files changes meanwhile",
    ))
}

fn needs_credentials(files: &[PathBuf]) -> Error {
    let files = Vec::from_iter(files.iter().map(shell_path));
    Error::with_remedy(
        format!("the run needs a credential in {}, so no archive is written", files.join(", ")),
        format!(
            "find the failure again with a throwaway one; to send it, add --include {}",
            files.join(" --include ")
        ),
    )
}

/// What goes into an archive.
struct Contents {
    /// The manifest and the repro file come first.
    members: Vec<Member>,
    /// The files of those two.
    _texts: Vec<NamedTempFile>,
    /// The number of all files, folders and links.
    names: usize,
    /// The contents of the manifest's libraries.
    libraries: Vec<&'static [u8]>,
    /// The host's folders that the run has listed.
    listed: Vec<PathBuf>,
}

/// For a plan that has just run.
fn contents(
    plan: &Plan,
    images: &[(&str, Arc<Image>)],
    audiences: &Audiences,
    allowed: &Allowed,
    repro: &str,
) -> io::Result<Contents> {
    let (of_images, of_host) = split_uses(plan.project.host.take_uses(), images);
    let (library_paths, libraries) = of_host
        .iter()
        .filter_map(|(path, how)| match how {
            Use::OwnLibrary(contents) => Some((path.clone(), *contents)),
            _ => None,
        })
        .unzip();
    let (entries, listed) = entries(of_host);
    let mut view = plan.host_view()?;
    // Those that the run has not met may be parts of the values of variables.
    view.host_entries.retain(|path| entries.contains_key(path));
    let with_contents = entries.iter().filter(|(_, entry)| entry.has_contents);
    let mut members = Vec::from_iter(with_contents.map(|(path, entry)| Member {
        name: Path::new(CONTENTS).join(path.strip_prefix("/").unwrap_or(path)),
        real: path.clone(),
        shown: path.clone(),
        len: entry.attributes.len,
        audience: audiences.of(path),
    }));
    let mut packed_images = Vec::new();
    for (position, (name, image)) in images.iter().enumerate() {
        let packed = PackedImage::new(image, &of_images);
        members.extend(packed.members(image, position, name));
        packed_images.push(packed);
    }
    let manifest = Manifest {
        format: if images.is_empty() { FORMAT } else { FORMAT_WITH_IMAGES },
        machine: Machine::this(),
        user: plan.project.host.user(),
        directory: plan.project.directory.clone(),
        view,
        files: entries.into_values().collect(),
        images: packed_images,
        libraries: library_paths,
        included: allowed.files.clone(),
    };
    let names_in_images: usize = images.iter().map(|(_, image)| image.entries.len()).sum();
    let own =
        [own_member(MANIFEST, &serde_json::to_string(&manifest)?)?, own_member(REPRO, repro)?];
    let (own, texts): (Vec<_>, _) = own.into_iter().unzip();
    members.splice(..0, own);
    let names = manifest.files.len() + names_in_images;
    Ok(Contents { members, _texts: texts, names, libraries, listed })
}

/// It has what the user has written for quorate, in which only known secrets are looked for.
fn own_member(name: &str, text: &str) -> io::Result<(Member, NamedTempFile)> {
    let mut file = NamedTempFile::new()?;
    file.write_all(text.as_bytes())?;
    let member = Member {
        name: name.into(),
        real: file.path().to_owned(),
        shown: name.into(),
        len: text.len() as u64,
        audience: Audience::Public,
    };
    Ok((member, file))
}

/// All that lies on the way to the paths that were used, and the folders that were listed.
fn entries(uses: BTreeMap<PathBuf, Use>) -> (BTreeMap<PathBuf, Entry>, Vec<PathBuf>) {
    let (mut entries, mut listed) = (BTreeMap::new(), Vec::new());
    for (path, how) in uses.into_iter().filter(|(_, how)| !matches!(how, Use::OwnLibrary(_))) {
        let Some(path) = walk(&path, &mut entries, MAX_LINKS) else { continue };
        match (how, entries.get_mut(&path)) {
            (Use::Read, Some(entry)) if path.is_file() => {
                entry.has_contents = File::open(&path).is_ok();
            }
            (Use::Listed, _) => {
                for child in path.read_dir().into_iter().flatten().flatten() {
                    add(&child.path(), &mut entries);
                }
                listed.push(path);
            }
            _ => {}
        }
    }
    listed.sort();
    listed.dedup();
    (entries, listed)
}

/// Follows a path as Linux does, and adds each name that it meets. Returns where the path ends.
fn walk(path: &Path, entries: &mut BTreeMap<PathBuf, Entry>, links_left: u32) -> Option<PathBuf> {
    let (mut at, mut components) = (PathBuf::new(), path.components());
    while let Some(component) = components.next() {
        match component {
            Component::ParentDir => _ = at.pop(),
            name => at.push(name),
        }
        // The replay has processes of its own.
        if at.parent() == Some(Path::new("/proc")) {
            return None;
        }
        if let Some(target) = add(&at, entries)?.link.clone() {
            at.set_file_name(target.path());
            return walk(&at.join(components.as_path()), entries, links_left.checked_sub(1)?);
        }
    }
    Some(at)
}

fn add<'a>(path: &Path, entries: &'a mut BTreeMap<PathBuf, Entry>) -> Option<&'a Entry> {
    if !entries.contains_key(path) {
        let entry = Entry {
            attributes: Attributes::with_rights(path).ok()?,
            path: path.to_owned().into(),
            link: path.read_link().ok().map(Into::into),
            has_contents: false,
        };
        entries.insert(path.to_owned(), entry);
    }
    entries.get(path)
}

fn write(
    file: &File,
    contents: &Contents,
    masks: &[Mask],
    compression: Compression,
) -> io::Result<()> {
    let mut tar = tar::Builder::new(GzEncoder::new(BufWriter::new(file), compression));
    let mut append = |name: &Path, len: u64, contents: &mut dyn Read| {
        let mut header = tar::Header::new_gnu();
        header.set_size(len);
        header.set_mode(0o644);
        tar.append_data(&mut header, name, contents.take(len))
    };
    for (position, member) in contents.members.iter().enumerate() {
        let mut bytes = std::fs::read(&member.real)?;
        masks.iter().filter(|it| it.member == position).for_each(|mask| mask.apply(&mut bytes));
        append(&member.name, member.len, &mut &bytes[..])?;
    }
    for (position, mut library) in contents.libraries.iter().copied().enumerate() {
        append(format!("{LIBRARIES}/{position}").as_ref(), library.len() as u64, &mut library)?;
    }
    tar.into_inner()?.finish()?.flush()
}
