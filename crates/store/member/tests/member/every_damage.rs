//! Five damaged places in each file of a small cluster, and every pair of them: in the log, the
//! witness, the snapshots and the store, at one member or at two. All members then restart, and have
//! to become whole by themselves.

use quorate_member::{Config, Member, Request, Timer};
use quorate_mvcc::{KvHash, PutRequest};
use quorate_raft::{LogIndex, Role};
use quorate_testing::size;
use quorate_vfs::{Disk, DiskPath, MemDisk};
use quorate_wal::{UNKNOWN_LAST_INDEX, WITNESS_FILE};

use super::cluster_harness::{Group, SECOND};

const MEMBERS: usize = 3;
/// Enough for two snapshots, several segments of log and store, and entries after the snapshots.
const PUTS: u8 = 13;
/// The seconds in which a scrubber reads all these files several times.
const MAX_ROUNDS: usize = 120;

#[derive(Clone, Debug)]
struct FileDamage {
    member: usize,
    file: DiskPath,
    harm: Harm,
}

#[derive(Clone, Copy, Debug)]
enum Harm {
    /// Two bits of this byte flip, since a checksum may correct one.
    Rot(u64),
    Cut(u64),
    Remove,
}

#[test]
fn a_cluster_recovers_from_any_damaged_place() {
    let all = places(&written(), 2);
    all.iter().for_each(|place| assert!(recovers(&[place]), "{place:?}"));
    assert!(all.len() > 40, "{} places", all.len());
}

#[test]
fn a_cluster_recovers_from_any_two_places_unless_nobody_can_know_what_is_lost() {
    let group = written();
    let all = [places(&group, 2), places(&group, 1)].concat();
    let of_last_member = all.iter().enumerate().filter(|(_, place)| place.member == 2);
    let pairs = of_last_member.flat_map(|(at, one)| all[at + 1..].iter().map(move |it| [one, it]));
    let stride = size(17, 1);
    let first = quorate_testing::seed() as usize % stride;
    let mut tried = 0;
    let mut stuck = 0;
    for pair in
        pairs.filter(|pair| !may_lose_both_copies_of_a_vote(pair)).skip(first).step_by(stride)
    {
        tried += 1;
        stuck += u32::from(!recovers(&pair));
    }
    println!("{} places, {tried} pairs, {stuck} of which wait for an operator", all.len());
    assert!(tried > 50 && stuck < tried / 4, "{stuck} of {tried}");
}

fn small_files(config: &mut Config) {
    config.snapshot_every = 6;
    config.snapshot_keep = 2;
    config.wal.segment_bytes = 1 << 10;
    config.store.segment_bytes = 400;
}

fn written() -> Group {
    let mut group = Group::with(MEMBERS, small_files);
    group.campaign(0);
    group.settle();
    group.write((0..PUTS).map(|number| {
        let key = format!("key {}", number % 7).into();
        Request::Put(PutRequest {
            key,
            value: vec![b'a' + number; 40].into(),
            ..PutRequest::default()
        })
    }));
    group.beat(0);
    for disk in &mut group.disks {
        disk.power_loss(|_| false);
    }
    group
}

/// The beginning, the middle and the end of each file of a member, and the whole file.
fn places(group: &Group, member: usize) -> Vec<FileDamage> {
    let disk = &group.disks[member];
    let files = disk.files().filter(|file| disk.durable_end(file) > 0);
    let of_file = |file: &DiskPath| {
        let end = disk.durable_end(file);
        // A frame may end with a few bytes of padding.
        let rot = [0, end / 2, end.saturating_sub(9)].map(Harm::Rot);
        let harms = rot.into_iter().chain([Harm::Cut(end / 2), Harm::Remove]);
        Vec::from_iter(harms.map(|harm| FileDamage { member, file: file.clone(), harm }))
    };
    files.flat_map(of_file).collect()
}

fn strike(place: &FileDamage, disk: &mut MemDisk) {
    let FileDamage { file, harm, .. } = place;
    // The other fault may have taken the place away.
    match *harm {
        Harm::Rot(byte) if byte < disk.durable_end(file) => {
            disk.flip_bit(file, 8 * byte);
            disk.flip_bit(file, 8 * byte + 1);
        }
        Harm::Rot(_) => {}
        Harm::Cut(len) => drop(disk.set_len(file, len)),
        Harm::Remove => drop(disk.remove(file)),
    }
    disk.power_loss(|_| true);
}

/// Returns false if the cluster has to wait for an operator, and panics if it waits without cause.
fn recovers(places: &[&FileDamage]) -> bool {
    let mut group = written();
    let expected = hash(&group, 0).expect("nothing is damaged yet");
    let ballot = |member: &Member| (member.view().term, member.view().vote);
    let ballots = Vec::from_iter(group.members.iter().map(ballot));
    places.iter().for_each(|place| strike(place, &mut group.disks[place.member]));
    for (member, before) in ballots.into_iter().enumerate() {
        group.power_loss(member);
        assert_eq!(ballot(&group.members[member]), before, "{places:?}");
    }
    // Two such members may have committed an entry without the third.
    let has_lost_end =
        |it: &&Member| it.doubt().is_some_and(|it| it.1 == LogIndex(UNKNOWN_LAST_INDEX));
    let can_know = group.members.iter().filter(has_lost_end).count() < 2;
    let is_whole = (0..MAX_ROUNDS).any(|round| {
        let has_leader = pass_a_second(&mut group, round % MEMBERS);
        assert!(can_know || !has_leader, "a leader may lack a write: {places:?}");
        has_leader && (0..MEMBERS).all(|member| is_whole(&group, member, &expected))
    });
    assert_eq!(is_whole, can_know, "{places:?}");
    is_whole
}

/// Whether one member loses its whole witness, and a part of its log. It may then refuse to start, and
/// the enumeration of `quorate-wal` judges that.
fn may_lose_both_copies_of_a_vote(places: &[&FileDamage; 2]) -> bool {
    let [one, other] = places;
    let is_witness = |it: &FileDamage| it.file.name() == WITNESS_FILE;
    one.member == other.member
        && places.iter().all(|it| Member::is_of_log(&it.file))
        && places.iter().any(|it| is_witness(it) && matches!(it.harm, Harm::Remove))
        && !places.iter().all(|it| is_witness(it))
}

/// Returns whether there is a leader. If not, `candidate` has stood in vain.
fn pass_a_second(group: &mut Group, candidate: usize) -> bool {
    group.now.0 += SECOND;
    for member in 0..MEMBERS {
        for timer in [Timer::Upkeep, Timer::Compaction, Timer::Housekeeping] {
            if group.timers.contains(&(member, timer)) {
                group.fire(member, timer);
            }
        }
    }
    group.settle();
    assert_eq!(group.halted, []);
    let leader = |group: &Group| group.members.iter().position(|it| it.view().role == Role::Leader);
    if leader(group).is_none() {
        group.campaign(candidate);
        group.settle();
    }
    leader(group).map(|leader| group.beat(leader)).is_some()
}

fn is_whole(group: &Group, member: usize, expected: &KvHash) -> bool {
    let running = &group.members[member];
    running.is_caught_up()
        && running.doubt().is_none()
        && running.damage().next().is_none()
        && hash(group, member).as_ref() == Some(expected)
}

/// Reads every record of a member's store.
fn hash(group: &Group, member: usize) -> Option<KvHash> {
    group.members[member].store().reader(&group.disks[member]).hash_kv(None).ok()
}
