//! Generates the Rust code of the `.proto` files in `crates/store/proto/proto`: the messages in
//! `quorate-proto`, and the stubs of the services in `quorate-server`. The repository contains the
//! generated code, so that a build of quorate compiles no protobuf.
//! `xtask/tests/repository/generated_protobuf_is_current.rs` checks that the code matches the
//! `.proto` files.
//!
//! `cargo run --manifest-path xtask/protobuf/Cargo.toml`
#![expect(clippy::disallowed_methods, reason = "a task writes files")]

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use protox::prost::Message as _;
use protox::prost_reflect::prost_types::FileDescriptorSet;

const MESSAGES: &[&str] = &[
    "auth.proto",
    "auth_image.proto",
    "auth_requests.proto",
    "cluster.proto",
    "cluster_state.proto",
    "election.proto",
    "etcdserver.proto",
    "health.proto",
    "lease.proto",
    "lock.proto",
    "maintenance.proto",
    "members.proto",
    "mvccpb.proto",
    "peer.proto",
    "raft_internal.proto",
    "raftpb.proto",
    "rpc.proto",
    "snappb.proto",
    "walpb.proto",
    "watch.proto",
];

/// Files with services. Their messages are in `quorate-proto`.
const SERVICES: &[&str] = &[
    "auth_requests.proto",
    "election.proto",
    "health.proto",
    "lease.proto",
    "lock.proto",
    "maintenance.proto",
    "members.proto",
    "peer.proto",
    "rpc.proto",
    "watch.proto",
];
const MESSAGES_OF_SERVICES: &[(&str, &str)] = &[
    (".authpb", "::quorate_proto::authpb"),
    (".etcdserverpb", "::quorate_proto::etcdserverpb"),
    (".grpc.health.v1", "::quorate_proto::health"),
    (".mvccpb", "::quorate_proto::mvccpb"),
    (".quoratepb", "::quorate_proto::quoratepb"),
    (".raftpb", "::quorate_proto::raftpb"),
    (".v3electionpb", "::quorate_proto::v3electionpb"),
    (".v3lockpb", "::quorate_proto::v3lockpb"),
];

/// The file by which `xtask/tests/repository/generated_protobuf_is_current.rs` checks that the code is up to date,
/// below the folder of the store's crates.
const CHECKSUMS: &str = "proto/src/generated/checksums.txt";

fn main() -> Result<(), Box<dyn Error>> {
    generate(&root().join("crates/store"))
}

/// The workspace that uses the code.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Writes all code below a folder with the crates' folders.
fn generate(crates: &Path) -> Result<(), Box<dyn Error>> {
    let messages = folder(crates, "proto/src/generated")?;
    prost_build::Config::new()
        .bytes(["."])
        .btree_map(["."])
        .out_dir(messages)
        .compile_fds(compile(MESSAGES)?)?;

    let services = compile(SERVICES)?;
    // The JSON gateway and clients of the reflection service need these descriptions.
    let mut described = services.clone();
    described.file.retain(|file| !matches!(file.package(), "quoratepb" | "raftpb"));
    described.file.iter_mut().for_each(|file| file.source_code_info = None);
    fs::write(crates.join("proto/src/generated/services.bin"), described.encode_to_vec())?;
    let mut stubs = tonic_prost_build::configure()
        .codec_path("crate::net::Codec")
        .out_dir(folder(crates, "server/src/stubs/tonic")?);
    for (proto, rust) in MESSAGES_OF_SERVICES {
        stubs = stubs.extern_path(*proto, *rust);
    }
    stubs.compile_fds(services)?;
    fs::write(crates.join(CHECKSUMS), checksums(crates)?)?;
    Ok(())
}

fn compile(files: &[&str]) -> Result<FileDescriptorSet, protox::Error> {
    protox::compile(files, [root().join("crates/store/proto/proto")])
}

fn folder(crates: &Path, name: &str) -> std::io::Result<PathBuf> {
    let path = crates.join(name);
    fs::create_dir_all(&path)?;
    Ok(path)
}

/// The checksums of the `.proto` files and of the generated ones, a line each.
fn checksums(crates: &Path) -> Result<String, Box<dyn Error>> {
    let mut lines = Vec::new();
    for folder in [&root().join("crates/store/proto/proto"), &crates.join("proto/src/generated")] {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if !CHECKSUMS.ends_with(&name) {
                lines.push(format!("{:08x} {name}\n", crc32c::crc32c(&fs::read(&path)?)));
            }
        }
    }
    lines.sort_by(|one, other| one[9..].cmp(&other[9..]));
    Ok(lines.concat())
}
