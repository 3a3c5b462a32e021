//! What a node or a client knows of its place in the cluster.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use proptest::strategy::Strategy;

use crate::random;

/// The simulated machine on which a closure of a [`Cluster`](crate::Cluster) runs.
///
/// Closures get a `&'static Machine`, which they can hand to threads and tasks.
#[derive(Clone, Debug)]
pub struct Machine {
    pub(crate) id: usize,
    name: String,
    address: IpAddr,
    data: PathBuf,
    restarts: u32,
    nodes: Vec<IpAddr>,
    groups: BTreeMap<String, Vec<IpAddr>>,
}

impl Machine {
    /// Its number, counted from 0 among the nodes, within its group, or among the clients.
    #[must_use]
    pub fn id(&self) -> usize {
        self.id
    }

    /// Its host name, such as `n0` or `c2`. Reports use it, and all machines can resolve it.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its own address. Each machine has all ports to itself, so all nodes can use the same one.
    #[must_use]
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// The folder for its files, which is empty at first. Only this folder is on the disk that faults
    /// affect.
    #[must_use]
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// How many times its closure was started before in this run.
    #[must_use]
    pub fn restarts(&self) -> u32 {
        self.restarts
    }

    /// The addresses of all nodes. Those of [`Cluster::nodes`](crate::Cluster::nodes) come first, by
    /// their ids, and then the groups in alphabetical order.
    #[must_use]
    pub fn nodes(&self) -> &[IpAddr] {
        &self.nodes
    }

    /// The addresses of the nodes of a [group](crate::Cluster::group), by their ids.
    ///
    /// # Panics
    /// If the cluster has no such group.
    #[must_use]
    #[track_caller]
    pub fn group(&self, name: &str) -> &[IpAddr] {
        let Some(addresses) = self.groups.get(name) else {
            panic!("the cluster has no group {name:?}, only {:?}", self.groups.keys())
        };
        addresses
    }

    /// The address of any node. Many bugs show only if clients ask both sides of a partition.
    #[must_use]
    pub fn random_node(&self) -> IpAddr {
        self.nodes[random::fresh() as usize % self.nodes.len()]
    }

    /// A value of a proptest strategy, such as `0..10`, which the run's seed decides.
    ///
    /// Prefer it to a generator of your own. Many runs continue from the same start, and would all get
    /// the same numbers from a generator that was seeded there.
    pub fn draw<S: Strategy>(&self, strategy: S) -> S::Value {
        random::value_of(&strategy, random::fresh())
    }

    /// The placeholders of a cluster file from which [`Machine::of_words`] makes a machine.
    pub(crate) fn placeholders(groups: &[String]) -> String {
        let groups = groups.iter().map(|name| format!(" {name}={{{name}.addresses}}"));
        "{id} {name} {address} {data} {start} {addresses}".to_owned() + &String::from_iter(groups)
    }

    pub(crate) fn of_words(words: &[String]) -> Option<Machine> {
        let [id, name, address, data, restarts, nodes, groups @ ..] = words else { return None };
        Some(Machine {
            id: id.parse().ok()?,
            name: name.clone(),
            address: address.parse().ok()?,
            data: data.into(),
            restarts: restarts.parse().ok()?,
            nodes: parse_addresses(nodes)?,
            groups: groups.iter().map(|word| parse_group(word)).collect::<Option<_>>()?,
        })
    }

    /// A process makes only a few machines, and keeps them to its end.
    pub(crate) fn leak(self) -> &'static Machine {
        Box::leak(Box::new(self))
    }
}

fn parse_group(word: &str) -> Option<(String, Vec<IpAddr>)> {
    let (name, addresses) = word.split_once('=')?;
    Some((name.to_owned(), parse_addresses(addresses)?))
}

fn parse_addresses(list: &str) -> Option<Vec<IpAddr>> {
    list.split(',').map(|address| address.parse().ok()).collect()
}
