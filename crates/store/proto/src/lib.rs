//! Wire and log messages, wire-compatible with etcd's and generated from our own `.proto` files by
//! `xtask/protobuf`.
//!
//! Owns the messages and nothing else: no service (the stubs of those that the `.proto` files name
//! live in the server), no validation, no conversion. A module is a
//! protobuf package. Byte fields are [`bytes::Bytes`], so that decoding from one copies nothing.

/// The consensus messages and log entries (etcd's `raftpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod raftpb {
    include!("generated/raftpb.rs");
}

/// The records of the write-ahead log (etcd's `walpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod walpb {
    include!("generated/walpb.rs");
}

/// The files of snapshots (etcd's `snappb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod snappb {
    include!("generated/snappb.rs");
}

/// Permissions (etcd's `authpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod authpb {
    include!("generated/authpb.rs");
}

/// Keys and events (etcd's `mvccpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod mvccpb {
    include!("generated/mvccpb.rs");
}

/// Requests and responses of clients, and how requests travel in the log (etcd's `etcdserverpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod etcdserverpb {
    include!("generated/etcdserverpb.rs");
}

/// Locks (etcd's `v3lockpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod v3lockpb {
    include!("generated/v3lockpb.rs");
}

/// Elections (etcd's `v3electionpb`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod v3electionpb {
    include!("generated/v3electionpb.rs");
}

/// Health checks (`grpc.health.v1`).
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
pub mod health {
    include!("generated/grpc.health.v1.rs");
}

/// All services for clients, and their messages, as a `FileDescriptorSet`.
pub const SERVICES: &[u8] = include_bytes!("generated/services.bin");

/// quorate's own messages: the peer protocol, and the state in snapshots besides the keys.
#[allow(missing_docs, reason = "generated; the .proto files say what means what")]
#[allow(clippy::large_enum_variant, reason = "nearly all frames are of the largest kind")]
pub mod quoratepb {
    include!("generated/quoratepb.rs");
}

#[cfg(test)]
mod tests;
