//! Determines which member of which cluster a starting server is.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_member::Member;
use quorate_raft::NodeId;
use quorate_vfs::Disk;

use crate::error::StartError;
use crate::net::Certificates;
use crate::options::{Identity, InitialMember, Options, Url};
use crate::peer::{KnownCluster, introduce};
use crate::{ids, initial_cluster_file};

/// Determines the member's identity. A member that has run before reads it from its disk, a founder
/// derives it from the options, and a joining member queries its peers.
pub(super) async fn identify(
    options: &Options,
    disk: &mut (impl Disk + Send),
    certificates: Option<&Arc<Certificates>>,
) -> Result<Identity, StartError> {
    if let Some((cluster_id, id)) = Member::owner_of(disk) {
        let first = || options.first_identity().ok().filter(|first| first.cluster_id == cluster_id);
        let members = initial_cluster_file::read(disk, cluster_id)
            .or_else(|| first().map(|first| first.members))
            .unwrap_or_default();
        // A founder that died before it wrote the log's first entry has yet to found the cluster.
        let joins = ids::cluster_id(members.iter().map(|member| member.id)) != cluster_id;
        return Ok(Identity { id, cluster_id, members, joins });
    }
    let mut identity = options.first_identity()?;
    if identity.joins {
        let (own, others): (Vec<&InitialMember>, Vec<&InitialMember>) =
            identity.members.iter().partition(|member| member.id == identity.id);
        let urls = |members: Vec<&InitialMember>| -> Vec<Url> {
            members.into_iter().flat_map(|member| member.peer_urls.clone()).collect()
        };
        let KnownCluster { cluster_id, id, members } =
            introduce(&urls(own), &urls(others), certificates).await?;
        identity = Identity { id, cluster_id, members, joins: true };
    }
    let written = initial_cluster_file::write(disk, identity.cluster_id, &identity.members);
    written.map_err(|error| StartError::Recovery {
        data_dir: options.data_dir.display().to_string(),
        error: error.into(),
    })?;
    Ok(identity)
}

/// Refuses another member's data directory. A member may be renamed, but if the new name belongs to
/// another member, their directories were mixed up.
pub(super) fn check_name(
    options: &Options,
    identity: &Identity,
    member: &Member,
) -> Result<(), StartError> {
    let first = identity.members.iter().map(|known| (known.id, known.name.as_str()));
    let published = member.cluster_state().members();
    let published = published.map(|known| (known.id, known.attributes.name.as_str()));
    let mut names: BTreeMap<NodeId, &str> = first.collect();
    names.extend(published.filter(|(_, name)| !name.is_empty()));
    let own = names.remove(&identity.id).unwrap_or_default();
    let is_of_another = |(id, name): (&NodeId, &&str)| {
        member.view().configuration.contains(*id) && *name == options.name
    };
    if own.is_empty() || own == options.name || !names.iter().any(is_of_another) {
        return Ok(());
    }
    Err(StartError::OtherMember {
        data_dir: options.data_dir.display().to_string(),
        owner: own.to_owned(),
        name: options.name.clone(),
    })
}

/// This member's peer URLs: those in the cluster's state, or else those of its first start.
pub(super) fn advertised_urls(identity: &Identity, member: &Member) -> Vec<Url> {
    let mut known = member.cluster_state().members();
    let known = known.find(|known| known.id == identity.id).into_iter();
    let urls: Vec<Url> = known
        .flat_map(|known| &known.attributes.peer_urls)
        .filter_map(|url| url.parse().ok())
        .collect();
    let first = identity.members.iter().find(|known| known.id == identity.id);
    match first {
        Some(first) if urls.is_empty() => first.peer_urls.clone(),
        _ => urls,
    }
}
