//! Builds the packages that people install: a static binary with its manual pages and completions, as an
//! archive and as a Debian package. `tests/scripts/debian` installs, upgrades and removes the latter.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;

use crate::{Error, root};

#[derive(Args)]
pub(crate) struct Options {
    /// Package this program [default: build a static one]
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The version of the package
    #[arg(long, value_name = "VERSION", default_value = env!("CARGO_PKG_VERSION"))]
    version: String,
    /// The folder for the packages
    #[arg(long, value_name = "DIR", default_value = "target/dist")]
    out: PathBuf,
}

/// Where each completion script belongs, and the shell's name for `quorate completions`.
const COMPLETIONS: &[(&str, &str)] = &[
    ("bash", "usr/share/bash-completion/completions/quorate"),
    ("fish", "usr/share/fish/vendor_completions.d/quorate.fish"),
    ("zsh", "usr/share/zsh/vendor-completions/_quorate"),
];
const MANUAL: &str = "usr/share/man/man1";
/// The files of `packaging/debian`, their places in the package, and their permissions.
const FILES: &[(&str, &str, u32)] = &[
    ("quorate.service", "lib/systemd/system/quorate.service", 0o644),
    ("quorate.default", "etc/default/quorate", 0o644),
    ("postinst", "DEBIAN/postinst", 0o755),
    ("prerm", "DEBIAN/prerm", 0o755),
    ("postrm", "DEBIAN/postrm", 0o755),
];

pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let architecture = std::env::consts::ARCH;
    let binary = match &options.binary {
        Some(binary) => binary.clone(),
        None => build(&root, architecture)?,
    };
    let debian = match architecture {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let Options { version, out, .. } = options;
    let tree = out.join("tree");
    if tree.exists() {
        fs::remove_dir_all(&tree).map_err(Error::io("cannot remove", &tree))?;
    }
    let program = tree.join("usr/bin/quorate");
    copy(&binary, &program, 0o755)?;
    for (shell, file) in COMPLETIONS {
        let script = called(Command::new(&program).args(["completions", shell]))?;
        write(&tree.join(file), &script, 0o644)?;
    }
    let manual = tree.join(MANUAL);
    fs::create_dir_all(&manual).map_err(Error::io("cannot create", &manual))?;
    called(Command::new(&program).arg("manual").arg(&manual))?;
    copy(&root.join("LICENSE"), &tree.join("usr/share/doc/quorate/copyright"), 0o644)?;

    let archive = out.join(format!("quorate-{version}-{architecture}-linux.tar.gz"));
    called(Command::new("tar").arg("-czf").arg(&archive).arg("-C").arg(&tree).arg("usr"))?;
    println!("{}", archive.display());

    for (from, to, mode) in FILES {
        copy(&root.join("packaging/debian").join(from), &tree.join(to), *mode)?;
    }
    write(&tree.join("DEBIAN/conffiles"), b"/etc/default/quorate\n", 0o644)?;
    let control = format!(
        "Package: quorate\nVersion: {version}\nArchitecture: {debian}\nSection: database\nPriority: optional\n\
         Maintainer: quorate's maintainers <quorate@localhost>\nDepends: passwd\n\
         Description: replicated key-value store with etcd's API\n \
         A server for clients of etcd, Kubernetes among them, and the simulator that tests it.\n"
    );
    write(&tree.join("DEBIAN/control"), control.as_bytes(), 0o644)?;
    let package = out.join(format!("quorate_{version}_{debian}.deb"));
    called(
        Command::new("dpkg-deb").args(["--root-owner-group", "--build"]).arg(&tree).arg(&package),
    )?;
    println!("{}", package.display());
    Ok(true)
}

/// Builds a program that needs nothing of the system on which it runs.
fn build(root: &Path, architecture: &str) -> Result<PathBuf, Error> {
    let target = format!("{architecture}-unknown-linux-musl");
    let compiler = format!("CC_{}", target.replace('-', "_"));
    let mut cargo = crate::cargo_build::cargo();
    cargo.current_dir(root).args(["build", "--locked", "--profile", "dist", "--target", &target]);
    cargo.args(["--package", "quorate-cli"]);
    if std::env::var_os(&compiler).is_none() {
        // The C code of the dependencies uses no C library, so the system's compiler can build it.
        cargo.env(&compiler, "cc");
        cargo.env(format!("CFLAGS_{}", target.replace('-', "_")), "-U_FORTIFY_SOURCE");
    }
    let status = cargo.status().map_err(Error::io("cannot start cargo in", root))?;
    if !status.success() {
        let what = format!("; if the target is missing: rustup target add {target}");
        return Err(Error::Build(what));
    }
    Ok(root.join("target").join(target).join("dist/quorate"))
}

/// Runs a program that has to succeed, and returns its output.
pub(crate) fn called(command: &mut Command) -> Result<Vec<u8>, Error> {
    let program = PathBuf::from(command.get_program());
    let output = command.output().map_err(Error::io("cannot start", &program))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        return Err(Error::Called { program, said });
    }
    Ok(output.stdout)
}

fn copy(from: &Path, to: &Path, mode: u32) -> Result<(), Error> {
    write(to, &fs::read(from).map_err(Error::io("cannot read", from))?, mode)
}

fn write(file: &Path, content: &[u8], mode: u32) -> Result<(), Error> {
    let folder = file.parent().expect("it is in the tree");
    fs::create_dir_all(folder).map_err(Error::io("cannot create", folder))?;
    fs::write(file, content).map_err(Error::io("cannot write", file))?;
    fs::set_permissions(file, fs::Permissions::from_mode(mode))
        .map_err(Error::io("cannot set the permissions of", file))
}
