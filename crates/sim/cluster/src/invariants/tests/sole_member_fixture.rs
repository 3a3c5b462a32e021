//! A real member, for the invariants that work on copies of disks.

use bytes::Bytes;
use quorate_engine::NodeId;
use quorate_member::{Config, Input, Member, Request, RequestToken, Time};
use quorate_mvcc::PutRequest;
use quorate_vfs::MemDisk;

use crate::invariants::disk::scrubber_finds_rot::{IsolatedMember, WHOLE_FILE_BYTES};
use crate::nodes::member_settings;
use crate::schedule::fixture::three_members;

/// A member without others that has written something and has just started again; its disk; and its
/// settings.
pub(in crate::invariants) fn lone_member() -> (Member, MemDisk, Config) {
    let mut schedule = three_members();
    schedule.cluster.members = 1;
    schedule.cluster.wal_segment_bytes = 4 << 10;
    let config = |founds| member_settings::config(&schedule, NodeId(0), founds, 1 << 32);
    let mut disk = MemDisk::new();
    let (mut member, _) = Member::start(config(true), &mut disk, Time(0)).expect("it founds");
    let mut alone = IsolatedMember { member: &mut member, disk: &mut disk, now: Time(0) };
    alone.complete_operations(Vec::new());
    for number in 0..100 {
        let put = PutRequest {
            key: Bytes::from(format!("key{}", number % 7)),
            value: Bytes::from(vec![number; 150]),
            ..PutRequest::default()
        };
        let (token, request) = (RequestToken(u64::from(number)), Request::Put(put));
        let input = Input::Request { token, credential: None, request };
        alone.member.handle(alone.now, input, alone.disk);
        alone.complete_operations(Vec::new());
    }
    let config = Config { scrub_bytes: WHOLE_FILE_BYTES, ..config(false) };
    let (member, _) = Member::start(config.clone(), &mut disk, Time(0)).expect("it starts again");
    (member, disk, config)
}
