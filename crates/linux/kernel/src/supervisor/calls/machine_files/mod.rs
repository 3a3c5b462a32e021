//! The files of `/dev`, `/proc` and `/sys` that describe a machine, as a container has them.
//!
//! Tables name the files by their paths. The folders and their listings follow from those.

mod dev;
mod node;
mod proc;
mod sysctl;
mod sysfs;

use std::collections::BTreeMap;

use nix::libc::{S_IFCHR, S_IFDIR, S_IFREG};

use self::node::{Node, Table};
pub(super) use self::node::{processor_list, processor_mask};
use crate::kernel::fs::{Contents, InodeKind};
use crate::supervisor::call::Call;

/// In a path of a table, this stands for the folder of each processor.
const EACH_PROCESSOR: &str = "cpu#";

const TABLES: [(&str, Table); 10] = [
    ("dev", dev::FILES),
    ("proc", proc::FILES),
    ("proc/sys/fs", sysctl::FS),
    ("proc/sys/kernel", sysctl::KERNEL),
    ("proc/sys/net", sysctl::NET),
    ("proc/sys/vm", sysctl::VM),
    ("sys", sysfs::FILES),
    ("sys/devices/system/cpu", sysfs::PROCESSORS),
    ("sys/devices/system/cpu/cpu#/cache", sysfs::CACHES),
    ("sys/fs/cgroup", sysfs::CGROUP),
];

pub(super) fn find(call: &mut Call<'_>, names: &[&str]) -> Option<InodeKind> {
    let (rest, node) = at_or_below(call, names).next()?;
    let mut text = match if rest.is_empty() { node } else { Node::Folder } {
        Node::Folder => return Some(InodeKind::Directory([].into())),
        Node::Device(device) => return Some(InodeKind::Device(device)),
        Node::Text(text) => text.to_owned(),
        Node::Number(number) => number.to_string(),
        Node::Made(make) => make(call),
        Node::OfProcessor(make) => make(call, names.iter().find_map(|it| processor(call, it))?),
        Node::Drawn(make) => make(call.kernel.world.random(call.node).next_u128()),
    };
    if !text.is_empty() && !text.ends_with('\n') {
        text.push('\n');
    }
    Some(InodeKind::File(Contents::of(text.as_bytes())))
}

/// The names and file types in a folder.
pub(super) fn list(call: &Call<'_>, names: &[&str]) -> Vec<(String, u32)> {
    let mut entries = BTreeMap::new();
    for (rest, node) in at_or_below(call, names) {
        let format = match node {
            _ if rest.len() > 1 => S_IFDIR,
            Node::Folder => S_IFDIR,
            Node::Device(_) => S_IFCHR,
            _ => S_IFREG,
        };
        entries.extend(rest.first().map(|name| ((*name).to_owned(), format)));
    }
    if entries.remove(EACH_PROCESSOR).is_some() {
        let processors = 0..call.kernel.world.config.processors;
        entries.extend(processors.map(|number| (format!("cpu{number}"), S_IFDIR)));
    }
    entries.into_iter().collect()
}

/// The rows whose paths begin with these names, each with the rest of its path.
fn at_or_below(call: &Call<'_>, names: &[&str]) -> impl Iterator<Item = (Vec<&'static str>, Node)> {
    let fits = move |own: &str, name: &str| match own {
        EACH_PROCESSOR => processor(call, name).is_some(),
        _ => own == name,
    };
    let rows =
        TABLES.into_iter().flat_map(|(folder, table)| table.iter().map(move |it| (folder, it)));
    rows.filter_map(move |(folder, (path, node))| {
        let mut own = folder.split('/').chain(path.split('/'));
        let is_below = names.iter().all(|name| own.next().is_some_and(|own| fits(own, name)));
        is_below.then(|| (own.collect(), *node))
    })
}

/// The processor whose folder has this name.
fn processor(call: &Call<'_>, name: &str) -> Option<u32> {
    let number = name.strip_prefix("cpu")?.parse().ok()?;
    (number < call.kernel.world.config.processors).then_some(number)
}
