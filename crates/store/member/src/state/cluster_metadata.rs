//! The replicated state beside the keys: alarms, users and roles, members.
//!
//! Snapshots hold it as protobuf in the store's manifest, so one checksum covers both and neither
//! is ever newer than the other. Only committed entries change it, so members at the same applied
//! index agree on it.

use bytes::Bytes;
use prost::Message;
use quorate_auth::AuthStore;
use quorate_mvcc::{Manifest, ManifestError};
use quorate_proto::quoratepb as pb;

use crate::api::alarms::AlarmKind;
use crate::api::error::Error;
use crate::api::members::{KnownMember, Version};
use crate::api::request::Request;
use crate::state::alarms::Alarms;
use crate::state::members::Members;

/// The replicated state beside the keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClusterState {
    pub(crate) alarms: Alarms,
    pub(crate) auth: AuthStore,
    pub(crate) members: Members,
}

impl ClusterState {
    /// The active alarms.
    #[must_use]
    pub fn alarms(&self) -> &Alarms {
        &self.alarms
    }

    /// Users, roles and permissions.
    #[must_use]
    pub fn auth(&self) -> &AuthStore {
        &self.auth
    }

    /// The members' names and addresses, by id.
    pub fn members(&self) -> impl Iterator<Item = &KnownMember> {
        self.members.known()
    }

    /// The version that all members speak, once it is decided.
    #[must_use]
    pub fn version(&self) -> Option<Version> {
        self.members.version()
    }

    /// The error with which an active alarm refuses `request`, if one does.
    pub(crate) fn refuses(&self, request: &Request) -> Option<Error> {
        let is_active = |kind| self.alarms.list(Some(kind)).next().is_some();
        if request.uses_store() && is_active(AlarmKind::Corrupt) {
            return Some(Error::Corrupt);
        }
        (request.needs_space() && is_active(AlarmKind::NoSpace)).then_some(Error::NoSpace)
    }

    /// Equal states have equal bytes.
    pub(crate) fn encode(&self) -> Bytes {
        let (members, version) = self.members.encode();
        let (alarms, auth) = (self.alarms.encode(), Some(self.auth.encode()));
        Bytes::from(pb::ClusterState { alarms, auth, members, version }.encode_to_vec())
    }

    fn decode(bytes: &Bytes) -> Option<ClusterState> {
        let pb::ClusterState { alarms, auth, members, version } =
            pb::ClusterState::decode(bytes.clone()).ok()?;
        let auth = auth.map_or(Some(AuthStore::new()), AuthStore::decode)?;
        let members = Members::decode(members, &version);
        Some(ClusterState { alarms: Alarms::decode(&alarms)?, auth, members })
    }

    /// The state that a snapshot holds.
    ///
    /// # Panics
    /// If the state cannot be decoded. [`read_manifest`] checks manifests from files and peers.
    pub(crate) fn of(manifest: &Manifest) -> ClusterState {
        ClusterState::decode(&manifest.beside).expect("read_manifest has checked the state")
    }
}

/// Decodes the manifest in a snapshot's file or message, and checks its cluster state.
pub(crate) fn read_manifest(data: &[u8]) -> Result<Manifest, ManifestError> {
    let manifest = Manifest::decode(data)?;
    match ClusterState::decode(&manifest.beside) {
        Some(_) => Ok(manifest),
        None => Err(ManifestError::Incoherent("the cluster state cannot be decoded")),
    }
}
