//! Builds a program that needs no library of the system on which it runs.
//!
//! It has a static glibc rather than musl. That is the C library with which all tests run, and it
//! needs no second target of Rust.

use std::env::consts::ARCH;
use std::path::PathBuf;
use std::process::Command;

use crate::subprocess::text_of;
use crate::{Error, cargo_build, root};

pub(super) fn target() -> String {
    format!("{ARCH}-unknown-linux-gnu")
}

pub(super) fn build() -> Result<PathBuf, Error> {
    let root = root();
    let status = cargo_build::cargo()
        .args(["rustc", "--locked", "--package", "quorate-cli", "--bin", "quorate"])
        .args(["--profile", "dist", "--target-dir", "target"])
        // With a target, the flags spare the macros, which cannot be static.
        .args(["--target", &target()])
        // This replaces the developer's own flags, such as `target-cpu=native`.
        .env("CARGO_ENCODED_RUSTFLAGS", "-Ctarget-feature=+crt-static")
        // rustc links with the C compiler, which takes a source file too. At this place of its
        // command, `-lc` would mean the shared library.
        .args(["--", "-Clink-arg=packaging/static_nss.c", "-Clink-arg=-l:libc.a"])
        // Rust's library refers to this weakly, and without it starts each child by a slow `fork`.
        .arg("-Clink-arg=-Wl,--undefined=posix_spawn_file_actions_addchdir_np")
        .current_dir(&root)
        .status()
        .map_err(Error::io("cannot start cargo in", &root))?;
    if !status.success() {
        return Err(Error::Called { program: "cargo".into(), said: status.to_string() });
    }
    Ok(root.join("target").join(target()).join("dist/quorate"))
}

/// The version of the source package of the glibc that is linked in.
pub(super) fn glibc_version() -> Result<String, Error> {
    // `libc6-dev` is of the same version, but may be installed for several architectures.
    let query = ["--show", "--showformat=${source:Version}", "libc-dev-bin"];
    text_of(Command::new("dpkg-query").args(query))
}
