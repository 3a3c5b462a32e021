//! Tests servers on real files and loopback sockets over gRPC. `.ci/etcd-client` does the same with
//! etcd's own client.
#![cfg(not(madsim))]

mod calls;
mod certificates;
mod cluster;
mod connections;
mod framing;
mod gateway;
mod health;
mod http;
mod kv;
mod leases;
mod lists;
mod locks;
mod logins;
mod maintenance;
mod membership;
mod metrics;
mod permissions;
mod pki;
mod recovery;
mod routine;
mod support;
mod tokens;
mod transport;
mod users;
mod watches;
