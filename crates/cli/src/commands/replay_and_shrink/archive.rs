//! Unpacks the archive that `quorate replay` is given.
#![expect(clippy::disallowed_methods, reason = "it creates the folder")]

use std::path::Path;

use quorate_base::Error;
use quorate_cli_core::output::Output;
use quorate_run_core::archive::{Unpacked, is_archive, unpack};
use quorate_run_core::host_check::require_executable_folder;
use tempfile::TempDir;

use super::ReplayArgs;

/// The folder is removed when it is dropped, unless it lies in `kept_in`.
pub(super) fn open(
    args: &ReplayArgs,
    kept_in: Option<&Path>,
    output: &Output,
) -> Result<(Unpacked, TempDir), Error> {
    let name = args.run.what.display();
    if args.run.seed.is_some() || args.project.is_given() {
        let what = format!("{name} is an archive, and has its own schedule and programs");
        return Err(Error::with_remedy(what, "leave out --seed, --directory, --path and --images"));
    }
    let parent = kept_in.map_or_else(std::env::temp_dir, Path::to_owned);
    require_executable_folder(&parent, if kept_in.is_some() { "--out" } else { "TMPDIR" })?;
    let create = |()| tempfile::Builder::new().prefix("archive-").tempdir_in(&parent);
    let folder = kept_in.map_or(Ok(()), std::fs::create_dir_all).and_then(create);
    let mut folder = folder.map_err(|error| {
        let what = format!("cannot unpack into {}: {}", parent.display(), error.kind());
        Error::with_remedy(
            what,
            if kept_in.is_some() { "name another --out" } else { "set TMPDIR" },
        )
    })?;
    let unpacked = unpack(&args.run.what, folder.path())?;
    folder.disable_cleanup(kept_in.is_some());
    output.warning(format_args!(
        "{name} holds programs, which run now with your rights; trust it as you would its sender"
    ));
    let needed = unpacked.plan.inherited_variables();
    if !needed.is_empty() {
        output.warning(format_args!(
            "the archive lacks the values of {}, so the run gets yours; if it diverges, ask for \
             an archive that was packed with --env for each",
            needed.join(", ")
        ));
    }
    for it in &unpacked.differences {
        output.warning(format_args!(
            "this machine differs in its {}, which may change the run: {} here, {} there",
            it.name,
            it.here,
            it.packed.replace('\n', " ")
        ));
    }
    Ok((unpacked, folder))
}

/// For the commands that take only a repro file.
pub(crate) fn refuse_archive(path: &Path) -> Result<(), Error> {
    match is_archive(path) {
        false => Ok(()),
        true => Err(Error::with_remedy(
            format!("{} is an archive, which only 'quorate replay' takes", path.display()),
            "name the failure's folder, on the machine that has packed it",
        )),
    }
}
