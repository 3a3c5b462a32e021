//! The `ioctl` queries about network interfaces.

use std::net::Ipv4Addr;

use nix::errno::Errno;
use nix::libc;

use crate::kernel::net::{Address, Family, Interface, interfaces};
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;

/// An `ifreq` is a name and a value.
const NAME_BYTES: usize = 16;
const REQUEST_BYTES: usize = 40;

fn encode(ip: Ipv4Addr) -> Vec<u8> {
    Address::Internet((ip, 0).into()).encode(Family::Ipv4)
}

fn padded_name(interface: &Interface<'_>) -> Vec<u8> {
    format!("{:\0<NAME_BYTES$}", interface.name()).into_bytes()
}

/// An `ifconf` is the length and the address of a list.
pub(super) fn list(call: &Call<'_>, at: Ptr<[u64; 2]>) -> Answer {
    let describe = |it: Interface<'_>| [padded_name(&it), encode(it.ipv4), vec![0; 8]].concat();
    let mut list = Vec::from_iter(interfaces(&call.kernel.world, call.node).flat_map(describe));
    let [len, address] = call.load(at)?;
    if address != 0 {
        list.truncate(len as u32 as usize / REQUEST_BYTES * REQUEST_BYTES);
        call.store_all(Ptr::at(address), &list)?;
    }
    call.store(at.field(0), list.len() as u32)
}

pub(super) fn describe(call: &Call<'_>, request: u64, at: Ptr<u8>) -> Answer {
    require(request >> 8 == libc::SIOCGIFCONF >> 8, Errno::ENOTTY)?;
    let mut all = interfaces(&call.kernel.world, call.node);
    if request == libc::SIOCGIFNAME {
        let index: u32 = call.load(at.field(NAME_BYTES))?;
        let interface = all.find(|it| it.index == index).ok_or(Errno::ENODEV)?;
        return call.store_all(at, &padded_name(&interface)).map(|_| 0);
    }
    let name = call.load_text(at.field(0))?;
    let interface = all.find(|it| it.name().as_bytes() == name).ok_or(Errno::ENODEV)?;
    let value = match request {
        libc::SIOCGIFINDEX => interface.index.to_le_bytes().to_vec(),
        libc::SIOCGIFFLAGS => (interface.flags as u16).to_le_bytes().to_vec(),
        libc::SIOCGIFMTU => interface.mtu.to_le_bytes().to_vec(),
        libc::SIOCGIFTXQLEN => 1000_u32.to_le_bytes().to_vec(),
        libc::SIOCGIFADDR => encode(interface.ipv4),
        libc::SIOCGIFNETMASK => encode(interface.netmask()),
        libc::SIOCGIFBRDADDR if interface.is_loopback() => encode(Ipv4Addr::UNSPECIFIED),
        libc::SIOCGIFBRDADDR => encode(interface.broadcast()),
        libc::SIOCGIFHWADDR => {
            [&interface.hardware_type().to_le_bytes()[..], &interface.hardware].concat()
        }
        _ => return fail(Errno::EINVAL),
    };
    call.store_all(at.field(NAME_BYTES), &value).map(|_| 0)
}
