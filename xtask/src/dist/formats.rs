//! Lays out each kind of package from the files of `packaging/`, and has its ecosystem's tool pack it.

use std::env::consts::ARCH;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::tree::{EXECUTABLE, READABLE, Tree};
use crate::subprocess::{called, text_of};
use crate::{Error, root};

/// The shell's name for `quorate completions`, and where its script belongs.
const COMPLETIONS: &[(&str, &str)] = &[
    ("bash", "usr/share/bash-completion/completions/quorate"),
    ("fish", "usr/share/fish/vendor_completions.d/quorate.fish"),
    ("zsh", "usr/share/zsh/vendor-completions/_quorate"),
];
/// The files of `packaging/`, their places in the Debian package, and their permissions.
const DEBIAN_FILES: &[(&str, &str, u32)] = &[
    ("debian/quorate.service", "lib/systemd/system/quorate.service", READABLE),
    ("debian/quorate.default", "etc/default/quorate", READABLE),
    ("debian/control", "DEBIAN/control", READABLE),
    ("debian/conffiles", "DEBIAN/conffiles", READABLE),
    ("debian/postinst", "DEBIAN/postinst", EXECUTABLE),
    ("debian/prerm", "DEBIAN/prerm", EXECUTABLE),
    ("debian/postrm", "DEBIAN/postrm", EXECUTABLE),
];
/// `wheel pack` names its file after the tags in `packaging/wheel/WHEEL`.
const WHEEL_TAGS: &str = "py3-none-manylinux_2_17_x86_64.musllinux_1_1_x86_64";
const WHEEL_TOOL: &str = "wheel==0.45.1";
const NOTICES: &str = "THIRD-PARTY-NOTICES";

/// What the packages share. Each format's method writes a file into `out`, and returns its name.
pub(super) struct Contents {
    pub(super) binary: PathBuf,
    pub(super) version: String,
    pub(super) glibc_version: String,
    pub(super) notices: String,
}

impl Contents {
    pub(super) fn archive(&self, out: &Path) -> Result<String, Error> {
        let tree = self.system_tree(out)?;
        let name = format!("quorate-{}-{ARCH}-linux.tar.gz", self.version);
        let mut tar = Command::new("tar");
        // Otherwise root would unpack a `/usr/bin` that belongs to the user who built it.
        tar.args(["--owner=0", "--group=0", "--sort=name"]);
        called(tar.arg("-czf").arg(out.join(&name)).arg("-C").arg(tree.path()).arg("usr"))?;
        Ok(name)
    }

    pub(super) fn debian(&self, out: &Path) -> Result<String, Error> {
        let tree = self.system_tree(out)?;
        for (from, to, mode) in DEBIAN_FILES {
            tree.write(to, self.render(from)?, *mode)?;
        }
        let name = format!("quorate_{}_{}.deb", self.version, debian_architecture());
        let mut dpkg = Command::new("dpkg-deb");
        // Ubuntu's default is zstd, which Debian 11 cannot read.
        dpkg.args(["--root-owner-group", "-Zgzip", "-z6", "--build"]);
        called(dpkg.arg(tree.path()).arg(out.join(&name)))?;
        Ok(name)
    }

    pub(super) fn wheel(&self, out: &Path) -> Result<String, Error> {
        let tree = Tree::new_in(out)?;
        let stem = format!("quorate-{}", self.version);
        // An installer puts a wheel's scripts on the PATH as they are, so no Python starts first.
        tree.copy(&format!("{stem}.data/scripts/quorate"), &self.binary, EXECUTABLE)?;
        tree.write("quorate/__init__.py", "", READABLE)?;
        tree.write("quorate/__main__.py", self.render("wheel/__main__.py")?, READABLE)?;
        for name in ["METADATA", "WHEEL"] {
            let text = self.render(&format!("wheel/{name}"))?;
            tree.write(&format!("{stem}.dist-info/{name}"), text, READABLE)?;
        }
        self.add_licenses(&tree, &format!("{stem}.dist-info/licenses"), "LICENSE")?;
        called(wheel_tool()?.arg("pack").arg(tree.path()).arg("--dest-dir").arg(out))?;
        Ok(format!("{stem}-{WHEEL_TAGS}.whl"))
    }

    pub(super) fn npm_launcher(&self, out: &Path) -> Result<String, Error> {
        let tree = Tree::new_in(out)?;
        tree.write("package.json", self.render("npm/launcher/package.json")?, READABLE)?;
        tree.write("quorate.mjs", self.render("npm/launcher/quorate.mjs")?, EXECUTABLE)?;
        tree.copy("LICENSE", &root().join("LICENSE"), READABLE)?;
        npm_pack(&tree, out)
    }

    pub(super) fn npm_binary(&self, out: &Path) -> Result<String, Error> {
        let tree = Tree::new_in(out)?;
        tree.write("package.json", self.render("npm/linux-x64/package.json")?, READABLE)?;
        tree.copy("bin/quorate", &self.binary, EXECUTABLE)?;
        self.add_licenses(&tree, ".", "LICENSE")?;
        npm_pack(&tree, out)
    }

    /// The program with its manual pages and completions, under `usr/`.
    fn system_tree(&self, out: &Path) -> Result<Tree, Error> {
        let tree = Tree::new_in(out)?;
        tree.copy("usr/bin/quorate", &self.binary, EXECUTABLE)?;
        let program = tree.path().join("usr/bin/quorate");
        for (shell, file) in COMPLETIONS {
            let script = called(Command::new(&program).args(["completions", shell]))?;
            tree.write(file, script, READABLE)?;
        }
        let manual = tree.path().join("usr/share/man/man1");
        fs::create_dir_all(&manual).map_err(Error::io("cannot create", &manual))?;
        called(Command::new(&program).arg("manual").arg(&manual))?;
        self.add_licenses(&tree, "usr/share/doc/quorate", "copyright")?;
        Ok(tree)
    }

    fn add_licenses(&self, tree: &Tree, folder: &str, name_of_ours: &str) -> Result<(), Error> {
        tree.copy(&format!("{folder}/{name_of_ours}"), &root().join("LICENSE"), READABLE)?;
        tree.write(&format!("{folder}/{NOTICES}"), &self.notices, READABLE)
    }

    /// A file of `packaging/`, with its placeholders filled in.
    fn render(&self, name: &str) -> Result<String, Error> {
        let file = root().join("packaging").join(name);
        let text = fs::read_to_string(&file).map_err(Error::io("cannot read", &file))?;
        Ok(text
            .replace("@VERSION@", &self.version)
            .replace("@GLIBC_VERSION@", &self.glibc_version)
            .replace("@DEBIAN_ARCHITECTURE@", debian_architecture()))
    }
}

fn debian_architecture() -> &'static str {
    match ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// Installs PyPA's `wheel` into a virtual environment, unless it is there.
fn wheel_tool() -> Result<Command, Error> {
    let environment = root().join("target/tools").join(WHEEL_TOOL);
    let python = environment.join("bin/python");
    if !environment.join("bin/wheel").exists() {
        called(Command::new("python3").args(["-m", "venv"]).arg(&environment))?;
        called(Command::new(&python).args(["-m", "pip", "install", WHEEL_TOOL]))?;
    }
    let mut tool = Command::new(python);
    tool.args(["-m", "wheel"]);
    Ok(tool)
}

fn npm_pack(tree: &Tree, out: &Path) -> Result<String, Error> {
    text_of(Command::new("npm").args(["pack", "--offline"]).arg(tree.path()).current_dir(out))
}
