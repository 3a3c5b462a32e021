//! Tests servers on real files and loopback sockets over gRPC. `.ci/etcd-client` does the same with
//! etcd's own client.
#![cfg(not(madsim))]

mod auth;
mod certificates;
mod cluster;
mod connections;
mod disaster_recovery;
mod gateway;
mod grpc_framing;
mod grpc_validation;
mod health;
mod http_client;
mod jwt;
mod kv;
mod large_ranges;
mod leases;
mod locks;
mod logins;
mod maintenance;
mod membership;
mod metrics;
mod operator_tasks;
mod permissions;
mod pki;
mod support;
mod tls_and_http;
mod watches;
