//! The pseudo files about a machine's network: `/proc/net`, `/sys/class/net`, and those for looking
//! up names.

use nix::libc::{S_IFDIR, S_IFREG};

use super::task_files::Task;
use crate::kernel::fs::{Contents, InodeKind};
use crate::kernel::net::{Interface, PROC_TABLES, interfaces, name_files};
use crate::supervisor::call::Call;

const STATISTICS: [&str; 8] = [
    "rx_bytes",
    "rx_dropped",
    "rx_errors",
    "rx_packets",
    "tx_bytes",
    "tx_dropped",
    "tx_errors",
    "tx_packets",
];

/// The file or directory at a path, if it is one of these.
pub(super) fn find(call: &Call<'_>, names: &[&str]) -> Option<InodeKind> {
    let file = text_of(call, names).map(|text| InodeKind::File(Contents::of(text.as_bytes())));
    file.or_else(|| list(call, names).map(|_| InodeKind::Directory([].into())))
}

/// The names and file types in a directory, if it is one of these.
pub(super) fn list(call: &Call<'_>, names: &[&str]) -> Option<Vec<(String, u32)>> {
    let file = |name: &str| (name.to_owned(), S_IFREG);
    match *names {
        ["sys", "class", "net"] => {
            Some(interfaces(&call.kernel.world, call.node).map(|it| (it.name(), S_IFDIR)).collect())
        }
        ["sys", "class", "net", name] => {
            let files =
                attributes(interface_named(call, name)?).into_iter().map(|(name, _)| file(name));
            Some(files.chain([("statistics".to_owned(), S_IFDIR)]).collect())
        }
        ["sys", "class", "net", name, "statistics"] => {
            interface_named(call, name).map(|_| STATISTICS.map(file).into())
        }
        _ => is_proc_net(call, names).then(|| PROC_TABLES.map(file).into()),
    }
}

fn text_of(call: &Call<'_>, names: &[&str]) -> Option<String> {
    let world = &call.kernel.world;
    let table = |name| call.kernel.network().proc_table(world, call.node, name);
    match *names {
        ["etc", name] => {
            let mut files = name_files(&world.config, call.node).into_iter();
            files.find(|(path, _)| path.strip_prefix("/etc/") == Some(name)).map(|(_, text)| text)
        }
        ["sys", "class", "net", name, wanted] => {
            let mut all = attributes(interface_named(call, name)?).into_iter();
            all.find(|(name, _)| *name == wanted).map(|(_, text)| text + "\n")
        }
        ["sys", "class", "net", name, "statistics", counter] if STATISTICS.contains(&counter) => {
            interface_named(call, name).map(|_| "0\n".to_owned())
        }
        [ref folder @ .., name] if is_proc_net(call, folder) => table(name),
        _ => None,
    }
}

fn is_proc_net(call: &Call<'_>, names: &[&str]) -> bool {
    match names {
        ["proc", "net"] => true,
        ["proc", id, "net"] | ["proc", _, "task", id, "net"] => Task::named(call, id).is_some(),
        _ => false,
    }
}

fn interface_named<'a>(call: &'a Call<'_>, name: &str) -> Option<Interface<'a>> {
    interfaces(&call.kernel.world, call.node).find(|it| it.name() == name)
}

/// The files of an interface, with the values of a virtual Ethernet device.
fn attributes(it: Interface<'_>) -> Vec<(&'static str, String)> {
    let mut files = vec![
        ("addr_len", it.hardware.len().to_string()),
        ("address", it.hardware.map(|byte| format!("{byte:02x}")).join(":")),
        ("carrier", "1".to_owned()),
        ("flags", format!("{:#x}", it.flags as u16)),
        ("ifindex", it.index.to_string()),
        ("iflink", it.index.to_string()),
        ("mtu", it.mtu.to_string()),
        ("operstate", if it.is_loopback() { "unknown" } else { "up" }.to_owned()),
        ("tx_queue_len", "1000".to_owned()),
        ("type", it.hardware_type().to_string()),
    ];
    if !it.is_loopback() {
        files.extend([("duplex", "full".to_owned()), ("speed", "10000".to_owned())]);
    }
    files
}
