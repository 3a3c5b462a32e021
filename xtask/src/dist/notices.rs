//! Collects the licenses of others' code in the binary, which have to accompany each copy of it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use super::binary;
use crate::subprocess::text_of;
use crate::{Error, cargo_build, root};

/// Where Debian and Ubuntu have glibc's notices.
const GLIBC_FILES: [&str; 2] =
    ["/usr/share/doc/libc6-dev/copyright", "/usr/share/common-licenses/LGPL-2.1"];
const NOTICE_PREFIXES: [&str; 5] = ["COPYING", "COPYRIGHT", "LICENCE", "LICENSE", "NOTICE"];

#[derive(Deserialize)]
struct Metadata {
    packages: Vec<Package>,
}

#[derive(Deserialize)]
struct Package {
    name: String,
    version: String,
    authors: Vec<String>,
    license: Option<String>,
    /// Our own crates have none.
    source: Option<String>,
    manifest_path: PathBuf,
}

pub(super) fn text(glibc_version: &str) -> Result<String, Error> {
    let preface = read(&root().join("packaging/notices.txt"))?;
    let mut text = preface.replace("@GLIBC_VERSION@", glibc_version);
    // Many crates have the same text.
    let mut users_by_notice = BTreeMap::<String, BTreeSet<String>>::new();
    for file in GLIBC_FILES {
        users_by_notice.entry(read(Path::new(file))?).or_default().insert("glibc".to_owned());
    }
    for Package { name, version, authors, license, manifest_path, .. } in linked_crates()? {
        text += &format!("\n{name} {version}: {}", license.as_deref().unwrap_or("see below"));
        text.extend(authors.iter().map(|author| format!("\n    {author}")));
        for notice in notices_in(manifest_path.parent().expect("a manifest is in a folder"))? {
            users_by_notice.entry(notice).or_default().insert(name.clone());
        }
    }
    for (notice, users) in users_by_notice {
        text += &format!("\n\n======== {}\n\n{notice}", Vec::from_iter(users).join(", "));
    }
    Ok(text)
}

fn linked_crates() -> Result<Vec<Package>, Error> {
    // Only `tree` resolves the features of one package, and only `metadata` tells the folders.
    let edges = "--edges=normal,no-proc-macro";
    let tree = ask_cargo(&["tree", "--package=quorate-cli", "--prefix=none", edges])?;
    let linked = BTreeSet::from_iter(tree.lines());
    let json =
        ask_cargo(&["metadata", "--format-version=1", "--filter-platform", &binary::target()])?;
    let Metadata { mut packages } = serde_json::from_str(&json)
        .map_err(|error| Error::Called { program: "cargo".into(), said: error.to_string() })?;
    packages.retain(|Package { name, version, source, .. }| {
        source.is_some() && linked.contains(format!("{name} v{version}").as_str())
    });
    Ok(packages)
}

fn ask_cargo(arguments: &[&str]) -> Result<String, Error> {
    text_of(cargo_build::cargo().args(arguments).arg("--locked").current_dir(root()))
}

/// Searches subfolders too, since a crate may contain a library in C.
fn notices_in(folder: &Path) -> Result<Vec<String>, Error> {
    let mut notices = Vec::new();
    for entry in fs::read_dir(folder).map_err(Error::io("cannot list", folder))? {
        let entry = entry.map_err(Error::io("cannot list", folder))?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        if entry.path().is_dir() {
            notices.extend(notices_in(&entry.path())?);
        } else if NOTICE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            notices.push(read(&entry.path())?);
        }
    }
    Ok(notices)
}

fn read(file: &Path) -> Result<String, Error> {
    let bytes = fs::read(file).map_err(Error::io("cannot read", file))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
