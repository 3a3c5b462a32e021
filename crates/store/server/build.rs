//! With `--cfg madsim`, generates madsim's stubs of the services, which pass messages without
//! encoding them. Any other build uses those in `src/stubs/tonic`, and compiles no generator.
//!
//! With `--target`, cargo passes no `RUSTFLAGS` to a build script, so build the simulation without it.

/// `xtask/protobuf` compiles them from the `.proto` files, so that no build needs `protoc`.
const DESCRIPTORS: &str = "src/stubs/madsim.bin";

fn main() {
    println!("cargo::rerun-if-changed={DESCRIPTORS}");
    #[cfg(madsim)]
    madsim_tonic_build::configure()
        .file_descriptor_set_path(DESCRIPTORS)
        .skip_protoc_run()
        .extern_path(".etcdserverpb", "::quorate_proto::etcdserverpb")
        .extern_path(".quoratepb", "::quorate_proto::quoratepb")
        // Only `protoc` would read these lists of sources and folders.
        .compile_protos(&[] as &[&str], &[] as &[&str])
        .expect("the descriptors are valid, and cargo's folder can be written");
}
