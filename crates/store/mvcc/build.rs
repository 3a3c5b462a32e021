//! Turns the slow assertions on outside release builds. If the tests asked for the feature instead,
//! `cargo test` would compile this crate and the simulator again after `cargo run`.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    #[expect(clippy::disallowed_methods, reason = "cargo talks to a build script in this way")]
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rustc-cfg=feature=\"slow-assertions\"");
    }
}
