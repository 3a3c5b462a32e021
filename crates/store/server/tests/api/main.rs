//! Tests servers on real files and loopback sockets over gRPC. `tests/etcd/client` does the same with
//! etcd's own client.
#![cfg(not(madsim))]

mod addresses;
mod auth;
mod auth_changes;
mod bursts;
mod certificate_helpers;
mod certificates;
mod cluster;
mod cold_reads;
mod compression;
mod connections;
mod disaster_recovery;
mod gateway;
mod grpc_framing;
mod grpc_validation;
mod health;
mod http_client;
mod jwt_and_certificate_logins;
mod jwt_keys_and_claims;
mod kv;
mod large_ranges;
mod leases;
mod locks_and_elections;
mod maintenance;
mod membership;
mod metrics;
mod operator_tasks;
mod permissions;
mod revoked_connections;
mod sick_members;
mod stalled_uploads;
mod support;
mod tls_and_http;
mod unread_answers;
mod watches;
