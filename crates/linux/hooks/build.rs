//! Compiles this crate again, as the shared libraries that it embeds.
//!
//! A library is a part of each run that loads it. So its flags are fixed: a failure that a debug
//! build has found has to replay in a release build.
//!
//! Each simulated machine has the libraries in `/quorate`. `hooks.so` lets threads stall, and
//! `coverage.so` is a variant that also measures coverage. A program named `java` loads one through
//! `-agentpath`, and one named like `python3.12` through `/etc/ld.so.preload`.
//!
//! Under `quorate test` a JVM also loads `java-tests.so`. It defines the classes of the folder
//! `java` in the JDK's own packages, where every class loader finds them. The compiled classes are
//! committed, so that building quorate needs no JDK. `.ci/java-classes --write` compiles them, and
//! the gate checks that they match their sources.
#![expect(clippy::disallowed_methods, reason = "cargo talks to a build script by variables")]

use std::env;
use std::process::Command;

const CODEGEN_OPTIONS: [&str; 7] = [
    "opt-level=2",
    "codegen-units=1",
    "lto=fat",
    "panic=abort",
    "strip=debuginfo",
    // The library names no C library, and so uses that of the program, be it glibc or musl.
    "link-arg=-nostdlib",
    "target-feature=-crt-static",
];

fn main() {
    println!("cargo::rerun-if-changed=src");
    println!("cargo::rerun-if-changed=java/classes");
    if variable("CARGO_CFG_TARGET_OS") != "linux" || variable("CARGO_CFG_TARGET_ARCH") != "x86_64" {
        return;
    }
    build_both("current", &[]);
    build_both("without_carrier", &["--cfg=without_carrier"]);
    build(&variable("OUT_DIR"), &["--crate-name=quorate_java_tests", "--cfg=java_tests"]);
}

fn build_both(folder: &str, options: &[&str]) {
    let folder = format!("{}/{folder}", variable("OUT_DIR"));
    build(&folder, &[options, &["--crate-name=quorate_hooks", "--cfg=without_coverage"]].concat());
    build(&folder, &[options, &["--crate-name=quorate_coverage"]].concat());
}

fn variable(name: &str) -> String {
    env::var(name).expect("cargo sets it")
}

fn build(folder: &str, options: &[&str]) {
    let status = Command::new(variable("RUSTC"))
        .args(["src/lib.rs", "--crate-type=cdylib"])
        .args(options)
        .args(["--edition=2024", "--cfg=injected"])
        .args(["--target", &variable("TARGET"), "--out-dir", folder])
        .args(CODEGEN_OPTIONS.map(|option| format!("-C{option}")))
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .status()
        .expect("rustc starts");
    assert!(status.success(), "rustc could not build the library of hooks");
}
