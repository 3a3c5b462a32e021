//! Reads Compose files by their specification. It has no stable API.
//!
//! Each document becomes a tree with places (`yaml`), gets its variables (`interpolate`), has its
//! keys checked (`keys`) and its short forms spelled out (`long_forms`), and is merged with those
//! that it includes, extends and overrides (`combine`). `read` turns the result into a [`Project`].
//! Where the specification leaves something open, it is done as `docker compose` does it.
//!
//! The tests compare the result with `docker compose config`. To do that for a file of your own,
//! put its path into `QUORATE_COMPOSE_FILES`, and run the ignored tests of this crate.
//!
//! # Limits
//!
//! - `include` and `extends` read only local files.
//! - A number is accepted in the place of a string, and the values of keys that are not simulated
//!   are not validated. So Docker may reject a file that is accepted here.
//! - An unquoted date stays as it is written, where Docker adds a time and a zone. In `a:/data`,
//!   `a` is a volume, where Docker sees a drive of Windows.

#![expect(missing_docs, reason = "most fields are keys of the specification, under their names")]

mod combine;
mod env_file;
mod files;
mod interpolate;
mod keys;
mod limits;
mod load;
mod long_forms;
mod merge;
mod model;
mod problem;
mod read;
mod tree;
mod yaml;
mod yaml_dialect;

pub use self::env_file::variables_of;
pub use self::load::{Options, default_files, load};
pub use self::model::{
    Build, Cidr, Condition, Content, Dependency, Healthcheck, Hook, Link, Mount, MountSource,
    MountedFile, Network, NetworkMode, Port, Project, Protocol, Published, Restart, Service,
    ServiceNetwork, Subnet, VolumesFrom,
};
pub use self::problem::{Place, Problem};
pub use self::tree::{Entry, Node, Value};
