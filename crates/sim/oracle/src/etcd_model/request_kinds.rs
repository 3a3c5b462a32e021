//! The list of all kinds of requests. The model has a rule for each kind, and workloads draw from
//! the same list.

use quorate_auth::Request as Auth;
use quorate_member::{AlarmRequest, LeaseRequest, MembersRequest, Request};
use quorate_mvcc::RequestOp;
use quorate_mvcc_reference::{Part, operations};

/// How a cluster serves a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// The request becomes an entry of the log.
    Log,
    /// The member reads a state that includes all earlier responses.
    Linearizable,
    /// The member reads its local state.
    Serializable,
    /// The leader, which tracks the leases' deadlines, answers linearizably.
    Lessor,
    /// The leader changes the membership, or transfers its leadership.
    Consensus,
}

macro_rules! kinds {
    ($($kind:ident: $request:pat => $route:ident,)+) => {
        /// A kind of request.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Kind {
            $($kind,)+
        }

        impl Kind {
            pub const ALL: &[Kind] = &[$(Kind::$kind,)+];

            pub fn of(request: &Request) -> Kind {
                match request {
                    $($request => Kind::$kind,)+
                }
            }

            fn usual_route(self) -> Route {
                match self {
                    $(Kind::$kind => Route::$route,)+
                }
            }
        }
    };
}

kinds! {
    Range: Request::Range(_) => Linearizable,
    Put: Request::Put(_) => Log,
    DeleteRange: Request::DeleteRange(_) => Log,
    Txn: Request::Txn(_) => Log,
    Compact: Request::Compact(_) => Log,
    LeaseGrant: Request::Lease(LeaseRequest::Grant { .. }) => Log,
    LeaseRevoke: Request::Lease(LeaseRequest::Revoke(_)) => Log,
    LeaseKeepAlive: Request::Lease(LeaseRequest::KeepAlive(_)) => Lessor,
    LeaseTimeToLive: Request::Lease(LeaseRequest::TimeToLive { .. }) => Lessor,
    LeaseList: Request::Lease(LeaseRequest::List) => Linearizable,
    LeaseCheckpoint: Request::Lease(LeaseRequest::Checkpoint(_)) => Log,
    AlarmList: Request::Alarm(AlarmRequest::List(_)) => Log,
    AlarmActivate: Request::Alarm(AlarmRequest::Activate(_)) => Log,
    AlarmDisarm: Request::Alarm(AlarmRequest::Disarm(_)) => Log,
    Hash: Request::Hash => Serializable,
    HashKv: Request::HashKv(_) => Serializable,
    MemberList: Request::Members(MembersRequest::List) => Linearizable,
    MemberAdd: Request::Members(MembersRequest::Add { .. }) => Consensus,
    MemberRemove: Request::Members(MembersRequest::Remove(_)) => Consensus,
    MemberPromote: Request::Members(MembersRequest::Promote(_)) => Consensus,
    MemberUpdate: Request::Members(MembersRequest::Update { .. }) => Log,
    MemberPublish: Request::Members(MembersRequest::Publish { .. }) => Log,
    ClusterVersion: Request::Members(MembersRequest::Speak(_)) => Log,
    ChangeMembers: Request::ChangeMembers(_) => Consensus,
    MoveLeader: Request::TransferLeadership(_) => Consensus,
    AuthEnable: Request::Auth(Auth::Enable) => Log,
    AuthDisable: Request::Auth(Auth::Disable) => Log,
    AuthStatus: Request::Auth(Auth::Status) => Linearizable,
    Password: Request::Auth(Auth::Password { .. }) => Linearizable,
    Authenticate: Request::Auth(Auth::Authenticate { .. }) => Log,
    UserAdd: Request::Auth(Auth::UserAdd { .. }) => Log,
    UserDelete: Request::Auth(Auth::UserDelete { .. }) => Log,
    UserGet: Request::Auth(Auth::UserGet { .. }) => Linearizable,
    UserList: Request::Auth(Auth::UserList) => Linearizable,
    UserChangePassword: Request::Auth(Auth::UserChangePassword { .. }) => Log,
    UserGrantRole: Request::Auth(Auth::UserGrantRole { .. }) => Log,
    UserRevokeRole: Request::Auth(Auth::UserRevokeRole { .. }) => Log,
    RoleAdd: Request::Auth(Auth::RoleAdd { .. }) => Log,
    RoleDelete: Request::Auth(Auth::RoleDelete { .. }) => Log,
    RoleGet: Request::Auth(Auth::RoleGet { .. }) => Linearizable,
    RoleList: Request::Auth(Auth::RoleList) => Linearizable,
    RoleGrantPermission: Request::Auth(Auth::RoleGrantPermission { .. }) => Log,
    RoleRevokePermission: Request::Auth(Auth::RoleRevokePermission { .. }) => Log,
}

impl Route {
    pub fn of(request: &Request) -> Route {
        let writes = |part: Part<'_>| matches!(part, Part::Put(_) | Part::Delete(_));
        match request {
            Request::Range(range) if range.serializable => Route::Serializable,
            Request::Txn(txn) if !any_part(request, writes) => {
                // A transaction without operations has not opted in to stale reads.
                let is_serializable = operations(txn).next().is_some()
                    && operations(txn)
                        .all(|it| matches!(it, RequestOp::Range(it) if it.serializable));
                if is_serializable { Route::Serializable } else { Route::Linearizable }
            }
            _ => Kind::of(request).usual_route(),
        }
    }
}

/// Whether `test` holds for a part of a request, in either branch and at any depth.
pub fn any_part(request: &Request, mut test: impl FnMut(Part<'_>) -> bool) -> bool {
    match request {
        Request::Range(range) => test(Part::Range(range)),
        Request::Put(put) => test(Part::Put(put)),
        Request::DeleteRange(delete) => test(Part::Delete(delete)),
        Request::Txn(txn) => quorate_mvcc_reference::any_part(txn, &mut test),
        _ => false,
    }
}

/// Whether a full store refuses the request.
pub fn needs_space(request: &Request) -> bool {
    Kind::of(request) == Kind::LeaseGrant || any_part(request, |part| matches!(part, Part::Put(_)))
}
