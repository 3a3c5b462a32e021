//! Socket options, and the `ioctl` queries about sockets and network interfaces.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc;

use super::sockets;
use crate::kernel::ids::FileId;
use crate::kernel::net::Address;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Ptr, Variant};
use crate::supervisor::call::Call;

const MAX_OPTION_BYTES: u32 = 1024;
/// An `ifreq` is a name and a value.
const NAME_BYTES: usize = 16;
const REQUEST_BYTES: usize = 40;

pub(super) fn set(
    call: &mut Call<'_>,
    id: FileId,
    level: i32,
    name: i32,
    value: Ptr<u8>,
    len: u32,
) -> Answer {
    require(len <= MAX_OPTION_BYTES, Errno::EINVAL)?;
    let value = call.load_all(value, len as usize)?;
    call.kernel.socket(id).set_option(level, name, value);
    call.kernel.with_network(|net, world| net.start_keep_alive(world, id));
    Ok(0)
}

pub(super) fn get(
    call: &mut Call<'_>,
    id: FileId,
    level: i32,
    name: i32,
    to: Ptr<u8>,
    len: Ptr<u32>,
) -> Answer {
    let limit = call.load(len)?.min(MAX_OPTION_BYTES) as usize;
    let mut value = match (level, name) {
        (libc::SOL_SOCKET, libc::SO_PEERCRED) => {
            [1, call.credentials().user.effective, call.credentials().group.effective]
                .map(u32::to_le_bytes)
                .concat()
        }
        _ => call.kernel.socket(id).option(level, name, limit),
    };
    value.truncate(limit);
    call.store(len, call.store_all(to, &value)? as u32)
}

pub(super) fn ioctl(call: &mut Call<'_>, id: FileId, request: u64, argument: Variant) -> Answer {
    let socket = sockets::get(call, id);
    let count = match request {
        libc::FIONREAD => socket.unread_bytes(),
        libc::TIOCOUTQ => socket.unsent_bytes(),
        _ if socket.protocol.is_pipe() => return fail(Errno::ENOTTY),
        libc::SIOCGIFCONF => return list_interfaces(call, argument.get()),
        _ => return describe_interface(call, request, argument.get()),
    };
    call.store(argument.get::<Ptr<u32>>(), count as u32)
}

fn interfaces(call: &Call<'_>) -> [(&'static str, Ipv4Addr); 2] {
    [
        ("lo", Ipv4Addr::LOCALHOST),
        ("eth0", call.kernel.world.config.machines[call.node.index()].address),
    ]
}

fn encode(ip: Ipv4Addr) -> Vec<u8> {
    Address::Internet(SocketAddrV4::new(ip, 0)).encode()
}

/// An `ifconf` is the length and the address of a list.
fn list_interfaces(call: &Call<'_>, at: Ptr<[u64; 2]>) -> Answer {
    let describe = |(name, ip)| {
        [format!("{name:\0<NAME_BYTES$}").into_bytes(), encode(ip), vec![0; 8]].concat()
    };
    let ([len, address], mut list) = (call.load(at)?, interfaces(call).map(describe).concat());
    if address != 0 {
        list.truncate(len as u32 as usize / REQUEST_BYTES * REQUEST_BYTES);
        call.store_all(Ptr::at(address), &list)?;
    }
    call.store(at.field(0), list.len() as u32)
}

fn describe_interface(call: &Call<'_>, request: u64, at: Ptr<u8>) -> Answer {
    require(request >> 8 == libc::SIOCGIFCONF >> 8, Errno::ENOTTY)?;
    let (interfaces, name) = (interfaces(call), call.load_text(at.field(0))?);
    let index =
        interfaces.iter().position(|(own, _)| own.as_bytes() == name).ok_or(Errno::ENODEV)?;
    let number = |number: i32| number.to_le_bytes().to_vec();
    let loopback = if index == 0 { libc::IFF_LOOPBACK } else { 0 };
    let value = match request {
        libc::SIOCGIFINDEX => number(index as i32 + 1),
        libc::SIOCGIFFLAGS => number(libc::IFF_UP | libc::IFF_RUNNING | loopback),
        libc::SIOCGIFMTU => number(1500),
        libc::SIOCGIFADDR => encode(interfaces[index].1),
        libc::SIOCGIFNETMASK => encode(Ipv4Addr::new(255, 0, 0, 0)),
        libc::SIOCGIFHWADDR => vec![0; 16],
        _ => return fail(Errno::EINVAL),
    };
    call.store_all(at.field(NAME_BYTES), &value).map(|_| 0)
}
