//! The file `member/cluster`: the members of the cluster at this member's first start.
//!
//! The log names the founders by their ids only, and their names and URLs are in it once they have
//! published them. A member that restarts before that reads them here, since the flags for a first
//! start have no meaning at a restart. The file is written once; the log is newer wherever the two
//! differ.

use prost::Message as _;
use quorate_member::layout::Layout;
use quorate_proto::quoratepb::{Acquaintance, Introduced};
use quorate_raft::NodeId;
use quorate_vfs::{Disk, DiskError, DiskPath, ReadDisk};
use sha1::{Digest, Sha1};

use crate::options::InitialMember;

const FILE: &str = "cluster";
/// The file is written under this name and then renamed, so that no reader sees half of it.
const TEMPORARY_FILE: &str = "cluster.unfinished";
/// The file begins with the SHA-1 of the protobuf message that follows.
const CHECKSUM_BYTES: usize = 20;

/// Writes the file durably. A first start that died before it created a log may have left one,
/// which this replaces.
pub(crate) fn write(
    disk: &mut impl Disk,
    cluster_id: u64,
    members: &[InitialMember],
) -> Result<(), DiskError> {
    let members = members.iter().map(|member| Acquaintance {
        id: member.id.0,
        name: member.name.clone(),
        peer_urls: member.peer_urls.iter().map(ToString::to_string).collect(),
    });
    let message = Introduced { cluster_id, members: members.collect() }.encode_to_vec();
    let directory = Layout::default().member;
    let unfinished = directory.join(TEMPORARY_FILE);
    disk.create_dir(&directory)?;
    disk.sync_dir(&DiskPath::root())?;
    match disk.create(&unfinished) {
        Err(DiskError::AlreadyExists { .. }) => disk.set_len(&unfinished, 0)?,
        created => created?,
    }
    disk.write(&unfinished, 0, &[&Sha1::digest(&message)[..], &message].concat())?;
    disk.sync(&unfinished)?;
    disk.rename(&unfinished, &directory.join(FILE))?;
    disk.sync_dir(&directory)
}

/// Reads the members. Returns `None` if the file is damaged, belongs to another cluster, or is
/// missing, as in the directories of older versions.
pub(crate) fn read(disk: &impl ReadDisk, cluster_id: u64) -> Option<Vec<InitialMember>> {
    let file = Layout::default().member.join(FILE);
    let len = usize::try_from(disk.len(&file).ok()?).ok()?;
    let bytes = disk.read(&file, 0, len).ok()?;
    let (sum, message) = bytes.split_at_checked(CHECKSUM_BYTES)?;
    if sum != &Sha1::digest(message)[..] {
        return None;
    }
    let known = Introduced::decode(message).ok().filter(|known| known.cluster_id == cluster_id)?;
    let members = known.members.into_iter().map(|member| InitialMember {
        id: NodeId(member.id),
        name: member.name,
        peer_urls: member.peer_urls.iter().filter_map(|url| url.parse().ok()).collect(),
    });
    Some(members.collect())
}

#[cfg(test)]
mod tests {
    use quorate_vfs::MemDisk;

    use super::*;

    #[test]
    fn the_members_are_read_as_they_were_written_and_never_from_damaged_bytes() {
        let mut disk = MemDisk::new();
        assert_eq!(read(&disk, 7), None);
        let members = |name: &str| {
            let peer_urls = vec!["http://one.example:2380".parse().expect("a URL")];
            vec![InitialMember { id: NodeId(1), name: name.to_owned(), peer_urls }]
        };
        write(&mut disk, 7, &members("a long name")).expect("there is space");
        write(&mut disk, 7, &members("one")).expect("there is space");
        assert_eq!(read(&disk, 7), Some(members("one")));
        assert_eq!(read(&disk, 8), None, "it is of another cluster");
        let file = Layout::default().member.join(FILE);
        disk.write(&file, CHECKSUM_BYTES as u64 + 3, b"x").expect("there is space");
        assert_eq!(read(&disk, 7), None);
    }
}
