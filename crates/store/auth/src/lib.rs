//! Users, roles and permissions as replicated state.
//!
//! An [`AuthStore`] changes by requests alone, so that members which apply the same log hold the
//! same one; it answers as etcd's Auth service does, down to the texts of its refusals. A member
//! looks up the [`Access`] of a request's sender where it applies the request, never earlier:
//! permissions may have changed since the request was proposed.
//!
//! The store hashes no passwords and draws no random numbers. Drivers compute and compare hashes
//! with [`passwords`], and supply the random part of each token. Tokens are not replicated state:
//! each member has its own [`Tokens`].
//!
//! `store` applies the requests of `request`, and `snapshot_encoding` converts it for snapshots.
//! `user_permissions` checks a sender against `permitted_keys`, a pair of `key_range_set`s.

mod error;
mod key_range_set;
pub mod passwords;
mod permitted_keys;
mod request;
mod snapshot_encoding;
mod store;
mod tokens;
mod user_permissions;

pub use error::Error;
pub use request::{AuthRevision, Identity, Permission, PermissionKind, Request, Response};
pub use store::AuthStore;
pub use tokens::{Tokens, is_vouched, vouched};
pub use user_permissions::Access;
