//! Finds the images of containers, and unpacks them into a cache. It has no stable API.
//!
//! | module | job |
//! | --- | --- |
//! | `finder`, `reference` | look for the image that a name or a path means |
//! | `engine` | asks the user's Docker or Podman |
//! | `private_builds` | builds that leave the user's tags as they are |
//! | `source`, `catalog`, `store` | an archive or a layout: its images, and its files |
//! | `layer`, `compression` | read a layer into numbered files and a list of changes |
//! | `tree` | applies those changes, in memory |
//! | `index` | the stored form of the result, from which the files on disk are made |
//! | `cache` | where all that is kept |
//! | `image`, `config`, `user` | what a container starts from |
//!
//! Each layer is checked against its digest. From an image for several platforms, `linux/amd64` is
//! taken. An incomplete image in an archive does not affect the others.
//!
//! # Limits
//!
//! - Only SHA-256 digests, and gzip or zstd compression, are supported. Layers that skopeo 1.9
//!   wrote as `zstd:chunked` may fail the check of their digest, until `docker save` writes them
//!   again.
//! - Devices, named pipes and extended attributes other than capabilities are dropped from layers.
//! - The cache only grows. Each build adds its layers, and each dynamically linked program that
//!   runs adds a copy of itself.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "images are real files, which are unpacked before a run begins"
)]

mod cache;
mod catalog;
mod compression;
mod config;
mod digest;
mod engine;
mod finder;
mod image;
mod index;
mod layer;
mod limits;
mod private_builds;
mod reference;
mod source;
mod store;
mod stored_path;
#[doc(hidden)]
pub mod testing;
mod tree;
mod user;

pub use self::cache::VERSION as CACHE_FOLDER;
pub use self::config::{Config, HealthCheck};
pub use self::engine::{Build, ComposeService};
pub use self::finder::{Finder, LocatedImage, PullPolicy, Request, Settings, TagPolicy};
pub use self::image::{Entry, EntryKind, Image};
pub use self::index::Index;
pub use self::user::{User, resolve_user};
