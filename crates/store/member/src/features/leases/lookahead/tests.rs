use quorate_raft::NodeId;
use quorate_vfs::{DiskOp, MemDisk};

use super::*;
use crate::{Config, Input, Member, Output, RequestToken, Time};

fn id(number: i64) -> LeaseId {
    LeaseId::from_wire(number).expect("not zero")
}

/// The core of a leader that has applied the revocations of some leases, and not those of others.
fn revoking(applied: &[i64], unapplied: &[i64]) -> Core {
    let mut disk = MemDisk::new();
    let config = Config::new(NodeId(1), 7, Some(vec![NodeId(1)]), 0);
    let (mut member, _) = Member::start(config, &mut disk, Time(0)).expect("a fresh disk");
    for leases in [applied, unapplied] {
        while let Some(output) = member.poll() {
            if let Output::Disk { batch, operations, .. } = output {
                DiskOp::execute_all(&operations, &mut disk).expect("the disk works");
                member.handle(Time(0), Input::Disk { batch, result: Ok(()) }, &disk);
            }
        }
        for &number in leases {
            let revoke = LeaseRevokeRequest { id: id(number), grant: None };
            let request = Request::Lease(LeaseRequest::Revoke(revoke));
            let token = RequestToken(number as u64);
            member.handle(Time(0), Input::Request { token, credential: None, request }, &disk);
        }
    }
    member.core
}

#[test]
fn an_entry_is_read_once_and_forgotten_when_it_is_applied() {
    let mut lookahead = Lookahead::default();
    let core = revoking(&[], &[1]);
    let first = core.state.applied.next();
    assert_eq!(lookahead.needed_by(id(1), first, &core), first);
    let without_the_entry = revoking(&[], &[]);
    assert_eq!(lookahead.needed_by(id(1), first, &without_the_entry), first);

    let second = first.next();
    assert_eq!(lookahead.needed_by(id(2), second, &revoking(&[1], &[2])), second);
    assert_eq!(Vec::from_iter(lookahead.last_of_lease.into_keys()), [id(2)]);
}
