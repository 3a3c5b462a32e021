//! Tells the databases and brokers that an application merely uses from its own services.
//!
//! PostgreSQL never starts again if it is killed amid `initdb`, and its users cannot fix that. The
//! name of an image says little: an application may be pulled, and a database may be built with a
//! script added. So a server is known by what listens in it.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use quorate_engine::NodeId;
use quorate_linux::kernel::Service;

use super::Nodes;
use crate::plan::start_fault::InterruptStart;
use crate::simulation::context::Context;

const PROGRAMS: [&str; 16] = [
    "clickhouse-server",
    "cockroach",
    "consul",
    "etcd",
    "influxd",
    "mariadbd",
    "memcached",
    "minio",
    "mongod",
    "mysqld",
    "nats-server",
    "postgres",
    "redis-server",
    "redpanda",
    "sqlservr",
    "valkey-server",
];
/// The usual ports of those whose program is a virtual machine, or has many names.
const PORTS: [u16; 12] = [
    1521, // Oracle
    2181, // ZooKeeper
    3306, // MySQL
    5432, // PostgreSQL
    5672, // RabbitMQ
    5984, // CouchDB
    6379, // Redis
    7687, // Neo4j
    8983, // Solr
    9042, // Cassandra
    9092, // Kafka
    9200, // Elasticsearch
];

impl Nodes {
    /// That is known only once the node has listened.
    pub(in crate::simulation) fn may_interrupt_start(&self, cx: &Context<'_>, id: NodeId) -> bool {
        match cx.plan.nodes[id.index()].interrupt_start {
            InterruptStart::Never => false,
            InterruptStart::UnlessStock => !self[id].is_stock,
            InterruptStart::Always => true,
        }
    }
}

/// Whether a node is one, in which a process with these arguments has begun to listen.
pub(super) fn is_stock(cx: &Context<'_>, id: NodeId, arguments: &[u8]) -> bool {
    let first = arguments.split(|byte| *byte == 0).next().unwrap_or_default();
    let program = Path::new(OsStr::from_bytes(first));
    PROGRAMS.iter().any(|name| program.ends_with(name))
        || cx
            .kernel
            .services(id)
            .any(|it| matches!(it, Service::Public(port) if PORTS.contains(&port)))
}
