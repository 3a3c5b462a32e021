//! The Cluster service's calls that are more than one request.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use quorate_mvcc::Revision;
use quorate_raft::NodeId;

use super::admission::request;
use super::maintenance::{header, serve};
use super::urls::Url;
use super::{CallResult, Driver, Header};
use crate::api::error::Error;
use crate::api::members::{KnownMember, MembersRequest};
use crate::api::request::{Privilege, Request, ResponseBody};
use crate::member::Member;

/// How often an addition looks whether the only voter has accepted it.
const NEWCOMER_POLL_INTERVAL_NS: u64 = 20_000_000;

/// The answer to every call about members.
pub type MemberList = (Header, Vec<KnownMember>);

/// MemberAdd. The `id` has to be one that no member has or ever had.
///
/// A cluster with one voter commits nothing until its second one runs, not even this change. But the
/// operator starts that member only after the answer, so the answer cannot wait for the commit. While
/// `driver` waits for the request, `lookout` looks for the [newcomer](Member::newcomer).
///
/// # Errors
/// If a URL is invalid, or the request is refused.
pub async fn add_member<D: Driver>(
    driver: &mut D,
    lookout: &mut D,
    id: NodeId,
    peer_urls: &[String],
    is_learner: bool,
) -> CallResult<MemberList> {
    let peer_urls = spell(driver, id, peer_urls).await?;
    let mut answer = pin!(ask(driver, MembersRequest::Add { id, peer_urls, is_learner }));
    let mut accepted = pin!(wait_for_newcomer(lookout, id));
    poll_fn(|context| match answer.as_mut().poll(context) {
        Poll::Pending => accepted.as_mut().poll(context).map(Ok),
        answer => answer,
    })
    .await
}

/// MemberUpdate.
///
/// # Errors
/// If a URL is invalid, or the request is refused.
pub async fn update_member(
    driver: &mut impl Driver,
    id: NodeId,
    peer_urls: &[String],
) -> CallResult<MemberList> {
    let peer_urls = spell(driver, id, peer_urls).await?;
    ask(driver, MembersRequest::Update { id, peer_urls }).await
}

/// MemberList, if it has to be linearizable. The list has each member whose addition was answered.
///
/// # Errors
/// If the request is refused.
pub async fn members(driver: &mut impl Driver) -> CallResult<MemberList> {
    ask(driver, MembersRequest::List).await?;
    driver.visit(|member, _| list(member)).await
}

/// MemberList, if it need not be linearizable. The member answers by itself, since an operator
/// needs the list most when there is no quorum.
///
/// # Errors
/// If the client may not ask, or the member is a learner.
pub async fn local_members(driver: &mut impl Driver) -> CallResult<MemberList> {
    if driver.readiness().is_learner {
        return Err(Error::Learner.into());
    }
    serve(driver, Privilege::Diagnosis, |member, _| Ok(list(member))).await
}

/// The members that this one knows. Until it has caught up, the header has the revision 0, which no
/// store has.
fn list(member: &Member) -> MemberList {
    let members = member.members().into_iter().chain(member.newcomer()).collect();
    (header(member, member.revision().unwrap_or(Revision(0))), members)
}

async fn ask(driver: &mut impl Driver, about: MembersRequest) -> CallResult<MemberList> {
    let response = request(driver, Request::Members(about)).await?;
    let header = Header::of(&response);
    match response.body {
        ResponseBody::Members { members, .. } => Ok((header, members)),
        other => unreachable!("a request about members is answered with {other:?}"),
    }
}

async fn wait_for_newcomer(lookout: &mut impl Driver, id: NodeId) -> MemberList {
    loop {
        lookout.pause(NEWCOMER_POLL_INTERVAL_NS).await;
        let look = lookout.visit(move |member, _| {
            member.newcomer().is_some_and(|newcomer| newcomer.id == id).then(|| list(member))
        });
        // If the member has stopped, the request tells so.
        if let Ok(Some(list)) = look.await {
            return list;
        }
    }
}

/// Reads the peer URLs of a request about a member. One that another member has in a different
/// spelling gets that spelling, so that it is refused as taken. The replicated list itself has to
/// compare texts, or members of different releases would apply an update differently.
async fn spell(driver: &mut impl Driver, of: NodeId, texts: &[String]) -> CallResult<Vec<String>> {
    let taken = driver.visit(move |member, _| {
        let others = member.members().into_iter().chain(member.joining()).filter(|it| it.id != of);
        Vec::from_iter(others.flat_map(|other| other.attributes.peer_urls))
    });
    let taken = taken.await?;
    let spell = |text: &String| {
        let url: Url = text.parse()?;
        let same = taken.iter().find(|it| it.parse().is_ok_and(|it| url.is_same(&it)));
        Ok(same.map_or_else(|| url.to_string(), String::clone))
    };
    Ok(texts.iter().map(spell).collect::<Result<_, Error>>()?)
}
