//! The operator's requests that leave the group unchanged: lists, hashes, updates of peer URLs, and
//! requests that the cluster has to refuse.

use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Error, LeaseRequest, MembersRequest, Request,
};
use quorate_mvcc::Revision;
use quorate_raft::{Configuration, NodeId as RaftId};

use crate::nodes::member_settings::peer_url;
use crate::nodes::to_node;
use crate::schedule::ADMINISTER_KINDS;

/// An id that no member ever has.
pub(super) const UNKNOWN_MEMBER: RaftId = RaftId(2_000_000);
/// Invalid peer URLs.
pub(super) const BAD_URLS: [&str; 5] =
    ["", "n1:2380", "http://n1", "http://n1:2380/members", "ftp://n1:2380"];

/// The request that `number` selects, given the current configuration. `OperatorAction::in_words`
/// has the same kinds.
pub(super) fn request(number: u32, present: &Configuration) -> Request {
    let (kind, number) = (number % ADMINISTER_KINDS, (number / ADMINISTER_KINDS) as usize);
    let alarms = [AlarmKind::NoSpace, AlarmKind::Corrupt];
    match kind {
        0 => Request::Members(MembersRequest::List),
        // All, or those of one kind.
        1 => {
            let of_kind = (number % 3).checked_sub(1).map(|at| alarms[at]);
            Request::Alarm(AlarmRequest::List(of_kind))
        }
        // Nobody has raised this alarm.
        2 => {
            let raised = Alarm { member: UNKNOWN_MEMBER, kind: alarms[number % 2] };
            Request::Alarm(AlarmRequest::Disarm(raised))
        }
        3 if number.is_multiple_of(2) => Request::Members(MembersRequest::Promote(UNKNOWN_MEMBER)),
        3 => Request::Members(MembersRequest::Remove(UNKNOWN_MEMBER)),
        4 => Request::Lease(LeaseRequest::List),
        5 => Request::Hash,
        6 => Request::HashKv(None),
        7 => Request::HashKv(Some(Revision(number as i64 % 100))),
        _ => Request::Members(update(number, present)),
    }
}

/// Gives a member up to three URLs, which may be invalid or another member's. It never uses the URL
/// with which another member joins: if that member has left meanwhile, it could not return.
fn update(number: usize, present: &Configuration) -> MembersRequest {
    let mut members = present.members();
    members.push(UNKNOWN_MEMBER);
    let id = members[number % members.len()];
    let number = number / members.len();
    let own = peer_url(to_node(id));
    // There are so few URLs that two members often get the same one.
    let [another, third] = [number, number + 1].map(|at| format!("http://10.0.0.{}:2380", at % 3));
    let no_address = BAD_URLS[number % BAD_URLS.len()].to_owned();
    let peer_urls = match number / 15 % 8 {
        0 => vec![own],
        1 => vec![another],
        2 => vec![own, another],
        3 => vec![another, own],
        4 => vec![own, another, third],
        5 => vec![third],
        6 => vec![own, no_address],
        _ => Vec::new(),
    };
    MembersRequest::Update { id, peer_urls }
}

/// Whether a refusal is about the request's member, URL or revision, so that a retry is useless.
pub(super) fn is_final(refusal: Error) -> bool {
    matches!(
        refusal,
        Error::MemberNotFound | Error::PeerUrlsExist | Error::BadUrls | Error::Store(_)
    )
}
