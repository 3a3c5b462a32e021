//! The copy of the code in which a canary is planted.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::{Error, git};

/// The files of a tree, by their path below its root with `/` between the parts.
pub(crate) type Files = BTreeMap<String, Vec<u8>>;

/// The files of the working tree at `root` that git tracks or would track; without git, all except build
/// folders.
pub(crate) fn tracked(root: &Path) -> Result<Files, Error> {
    let mut files = Files::new();
    for name in names(root)? {
        let path = root.join(&name);
        // Git still lists a file that was deleted but not committed.
        if path.is_file() {
            let content = std::fs::read(&path).map_err(Error::io("read", &path))?;
            files.insert(name, content);
        }
    }
    Ok(files)
}

fn names(root: &Path) -> Result<Vec<String>, Error> {
    git::files(root, &["--cached", "--others"]).or_else(|_| walk(root).map(Vec::from_iter))
}

/// All files below `root`, except in `target`, `out` and hidden folders.
pub(crate) fn walk(root: &Path) -> Result<BTreeSet<String>, Error> {
    let mut found = BTreeSet::new();
    let mut open = vec![PathBuf::new()];
    while let Some(folder) = open.pop() {
        let path = root.join(&folder);
        for entry in std::fs::read_dir(&path).map_err(Error::io("list", &path))? {
            let name = entry.map_err(Error::io("list", &path))?.file_name();
            let below = folder.join(&name);
            if !root.join(&below).is_dir() {
                found.insert(below.to_string_lossy().replace('\\', "/"));
            } else if !name.to_string_lossy().starts_with('.')
                && below != Path::new("target")
                && below != Path::new("out")
            {
                open.push(below);
            }
        }
    }
    Ok(found)
}

/// Gives the workspace's packages a version of their own, `0.1.0+name`. Cargo keeps what it has compiled of a
/// package under its name and version. So without this, a build of the working tree would take the changed
/// packages of another tree with the same build folder for its own.
pub(crate) fn rename_versions(files: &mut Files, name: &str) {
    let rename = |text: &str| -> String {
        let lines = text.split_inclusive('\n').map(|line| {
            let version = line.strip_prefix("version = \"").and_then(|rest| rest.split_once('"'));
            match version {
                Some((version, rest)) => format!("version = \"{version}+{name}\"{rest}"),
                None => line.to_owned(),
            }
        });
        lines.collect()
    };
    if let Some(manifest) = files.get_mut("Cargo.toml") {
        *manifest = rename(&String::from_utf8_lossy(manifest)).into_bytes();
    }
    if let Some(lock) = files.get_mut("Cargo.lock") {
        let text = String::from_utf8_lossy(lock);
        // The packages of the workspace are those that come from nowhere else.
        let packages = text.split("[[package]]").map(|package| match package {
            _ if package.contains("\nsource = ") => package.to_owned(),
            _ => rename(package),
        });
        *lock = packages.collect::<Vec<_>>().join("[[package]]").into_bytes();
    }
}

/// Makes the tree at `root` hold exactly `files`. Files with the right contents keep their time stamps, so
/// that cargo does not compile them again.
pub(crate) fn write(root: &Path, files: &Files) -> Result<(), Error> {
    std::fs::create_dir_all(root).map_err(Error::io("create", root))?;
    for name in walk(root)?.iter().filter(|name| !files.contains_key(*name)) {
        // Cargo writes its lock file itself where none is tracked.
        if name != "Cargo.lock" {
            let path = root.join(name);
            std::fs::remove_file(&path).map_err(Error::io("remove", &path))?;
        }
    }
    for (name, content) in files {
        let path = root.join(name);
        if std::fs::read(&path).is_ok_and(|old| old == *content) {
            continue;
        }
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).map_err(Error::io("create", folder))?;
        }
        std::fs::write(&path, content).map_err(Error::io("write", &path))?;
    }
    Ok(())
}
