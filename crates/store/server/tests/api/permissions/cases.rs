//! What each method demands of its caller in etcd 3.7.1. Its server checks this in
//! `v3rpc/maintenance.go`, `v3rpc/key.go`, `v3rpc/watch.go`, `v3_server.go`, `server.go` and
//! `apply/auth.go`.
//!
//! In base64, `aw==` is the key `k`, `ay9h` to `ay9l` are `k/a` to `k/e`, and `ay9lLzE=` is
//! `k/e/1`. The user `ann` may read and write all keys that begin with `k`, and has the role
//! `owner`. Lease 7 holds `k/a`, lease 8 is for locks, and `k/e` has a leader. Changes of members
//! and users name ones that do not exist, so that an admitted call changes nothing.

/// Who is admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needs {
    /// Everybody: the method does not look at tokens.
    Nothing,
    /// Everybody but a caller with an invalid token.
    NoInvalidToken,
    /// Every user.
    Login,
    /// Root, and `ann`, whose keys, name or role the request is about.
    Permission,
    Root,
}

use Needs::{Login, NoInvalidToken, Nothing, Permission, Root};

/// A method, its path in the gateway if it has one, and requests with what each needs.
pub(super) type Method = (&'static str, &'static str, &'static [(&'static str, Needs)]);

const KEY: &str = r#"{"key":"aw=="}"#;
const UNKNOWN_NAME: &str = r#"{"name":"none","user":"none","role":"none"}"#;
const UNKNOWN_MEMBER: &str = r#"{"ID":1,"peerURLs":["http://127.0.0.1:1"]}"#;
const LEADER: &str = r#"{"leader":{"name":"ay9k","key":"ay9k","rev":1,"lease":8}}"#;

pub(super) const METHODS: &[Method] = &[
    ("etcdserverpb.KV/Range", "kv/range", &[
        (KEY, Permission),
        (r#"{"key":"aw==","serializable":true}"#, Permission),
        (r#"{"key":"aw==","range_end":"AA==","count_only":true}"#, Root),
    ]),
    ("etcdserverpb.KV/RangeStream", "", &[(KEY, Permission)]),
    ("etcdserverpb.KV/Put", "kv/put", &[(KEY, Permission), (r#"{"key":"eA=="}"#, Root)]),
    ("etcdserverpb.KV/DeleteRange", "kv/deleterange", &[(KEY, Permission)]),
    ("etcdserverpb.KV/Txn", "kv/txn", &[
        // Here quorate is stricter: etcd answers an empty transaction without a login.
        ("{}", Login),
        (r#"{"compare":[{"key":"aw=="}]}"#, Permission),
        (r#"{"success":[{"request_range":{"key":"aw=="}}]}"#, Permission),
        (r#"{"failure":[{"request_txn":{"success":[{"request_put":{"key":"aw=="}}]}}]}"#, Permission),
    ]),
    ("etcdserverpb.KV/Compact", "kv/compaction", &[(r#"{"revision":1000000}"#, Root)]),
    ("etcdserverpb.Watch/Watch", "watch", &[(r#"{"create_request":{"key":"aw=="}}"#, Permission)]),
    ("etcdserverpb.Lease/LeaseGrant", "lease/grant", &[(r#"{"ID":8,"TTL":3600}"#, Login)]),
    ("etcdserverpb.Lease/LeaseRevoke", "lease/revoke", &[
        (r#"{"ID":7}"#, Permission),
        (r#"{"ID":9}"#, Login),
        ("{}", Login),
    ]),
    ("etcdserverpb.Lease/LeaseKeepAlive", "lease/keepalive", &[
        (r#"{"ID":7}"#, Permission),
        (r#"{"ID":9}"#, Login),
        ("{}", Login),
    ]),
    ("etcdserverpb.Lease/LeaseTimeToLive", "lease/timetolive", &[
        (r#"{"ID":7,"keys":true}"#, Permission),
        (r#"{"ID":7}"#, Login),
        (r#"{"ID":9}"#, Login),
        ("{}", Login),
    ]),
    ("etcdserverpb.Lease/LeaseLeases", "lease/leases", &[("{}", Permission)]),
    ("etcdserverpb.Cluster/MemberList", "cluster/member/list", &[
        ("{}", Login),
        (r#"{"linearizable":true}"#, Login),
    ]),
    // The first call adds the learner, and later ones find its URL taken.
    ("etcdserverpb.Cluster/MemberAdd", "cluster/member/add", &[
        (r#"{"peerURLs":["http://127.0.0.1:0"],"isLearner":true}"#, Root),
    ]),
    ("etcdserverpb.Cluster/MemberRemove", "cluster/member/remove", &[(UNKNOWN_MEMBER, Root)]),
    ("etcdserverpb.Cluster/MemberUpdate", "cluster/member/update", &[(UNKNOWN_MEMBER, Root)]),
    ("etcdserverpb.Cluster/MemberPromote", "cluster/member/promote", &[(UNKNOWN_MEMBER, Root)]),
    ("etcdserverpb.Maintenance/Alarm", "maintenance/alarm", &[
        ("{}", Login),
        (r#"{"action":"DEACTIVATE","alarm":"NOSPACE"}"#, Root),
        (r#"{"action":"ACTIVATE","alarm":"NONE"}"#, Root),
    ]),
    ("etcdserverpb.Maintenance/Status", "maintenance/status", &[("{}", Login)]),
    ("etcdserverpb.Maintenance/Defragment", "maintenance/defragment", &[("{}", Root)]),
    ("etcdserverpb.Maintenance/Hash", "maintenance/hash", &[("{}", Root)]),
    ("etcdserverpb.Maintenance/HashKV", "maintenance/hashkv", &[("{}", Root)]),
    ("etcdserverpb.Maintenance/Snapshot", "maintenance/snapshot", &[("{}", Root)]),
    ("etcdserverpb.Maintenance/MoveLeader", "maintenance/transfer-leadership", &[
        (r#"{"targetID":1}"#, Root),
    ]),
    ("v3lockpb.Lock/Lock", "lock/lock", &[(r#"{"name":"ay9i","lease":8}"#, Permission)]),
    ("v3lockpb.Lock/Unlock", "lock/unlock", &[(KEY, Permission)]),
    ("v3electionpb.Election/Campaign", "election/campaign", &[
        (r#"{"name":"ay9j","lease":8}"#, Permission),
    ]),
    ("v3electionpb.Election/Proclaim", "election/proclaim", &[(LEADER, Permission)]),
    ("v3electionpb.Election/Resign", "election/resign", &[(LEADER, Permission)]),
    ("v3electionpb.Election/Leader", "election/leader", &[(r#"{"name":"ay9l"}"#, Permission)]),
    // etcd ends a refused stream without saying why.
    ("v3electionpb.Election/Observe", "election/observe", &[(r#"{"name":"ay9l"}"#, Permission)]),
    ("grpc.health.v1.Health/Check", "", &[("{}", Nothing)]),
    ("grpc.health.v1.Health/List", "", &[("{}", Nothing)]),
    ("grpc.health.v1.Health/Watch", "", &[("{}", Nothing)]),
    ("etcdserverpb.Auth/Authenticate", "auth/authenticate", &[(UNKNOWN_NAME, Nothing)]),
    ("etcdserverpb.Auth/AuthStatus", "auth/status", &[("{}", NoInvalidToken)]),
    ("etcdserverpb.Auth/AuthEnable", "auth/enable", &[("{}", Root)]),
    ("etcdserverpb.Auth/UserAdd", "auth/user/add", &[
        (r#"{"name":"ann","options":{"no_password":true}}"#, Root),
    ]),
    ("etcdserverpb.Auth/UserGet", "auth/user/get", &[
        (r#"{"name":"ann"}"#, Permission),
        (r#"{"name":"root"}"#, Root),
        (UNKNOWN_NAME, Root),
    ]),
    ("etcdserverpb.Auth/UserList", "auth/user/list", &[("{}", Root)]),
    ("etcdserverpb.Auth/UserDelete", "auth/user/delete", &[(UNKNOWN_NAME, Root)]),
    ("etcdserverpb.Auth/UserChangePassword", "auth/user/changepw", &[(UNKNOWN_NAME, Root)]),
    ("etcdserverpb.Auth/UserGrantRole", "auth/user/grant", &[(UNKNOWN_NAME, Root)]),
    ("etcdserverpb.Auth/UserRevokeRole", "auth/user/revoke", &[(UNKNOWN_NAME, Root)]),
    ("etcdserverpb.Auth/RoleAdd", "auth/role/add", &[(r#"{"name":"owner"}"#, Root)]),
    ("etcdserverpb.Auth/RoleGet", "auth/role/get", &[
        (r#"{"role":"owner"}"#, Permission),
        (UNKNOWN_NAME, Root),
    ]),
    ("etcdserverpb.Auth/RoleList", "auth/role/list", &[("{}", Root)]),
    ("etcdserverpb.Auth/RoleDelete", "auth/role/delete", &[(UNKNOWN_NAME, Root)]),
    ("etcdserverpb.Auth/RoleGrantPermission", "auth/role/grant", &[
        (r#"{"name":"none","perm":{"key":"aw=="}}"#, Root),
    ]),
    ("etcdserverpb.Auth/RoleRevokePermission", "auth/role/revoke", &[(UNKNOWN_NAME, Root)]),
    ("etcdserverpb.Auth/AuthDisable", "auth/disable", &[("{}", Root)]),
];
