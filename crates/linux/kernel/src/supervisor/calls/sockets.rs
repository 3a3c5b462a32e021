//! The calls that make sockets, and give them addresses and connections.

use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use syscalls::Sysno;

use super::names;
use super::paths::resolve_path;
use super::target::Target;
use crate::kernel::Notice;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::Follow;
use crate::kernel::ids::FileId;
use crate::kernel::net::{Address, Family, Protocol, Socket, State, Ucred};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{
    Answer, NoResult, OnSignal, block, done, fail, require, unsupported,
};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

pub(super) const MAX_ADDRESS_BYTES: u32 = 128;
/// The flags that the type of a new socket may carry.
const TYPE_FLAGS: OFlag = OFlag::O_NONBLOCK.union(OFlag::O_CLOEXEC);

/// The socket behind a descriptor.
pub(super) fn of(call: &Call<'_>, fd: Fd) -> Answer<FileId> {
    let id = call.file(fd)?;
    let is_socket = matches!(call.kernel.descriptors[id].kind, FileKind::Socket);
    require(is_socket && !get(call, id).protocol.is_pipe(), Errno::ENOTSOCK).map(|()| id)
}

pub(super) fn get<'a>(call: &'a Call<'_>, id: FileId) -> &'a Socket {
    &call.kernel.network()[id]
}

/// What the peer of a socket learns of the caller.
fn identity(call: &Call<'_>) -> Ucred {
    [call.pid(), call.credentials().user.effective, call.credentials().group.effective]
}

/// Waits for a socket for as long as `SO_RCVTIMEO` or `SO_SNDTIMEO` allows. A call with such a
/// timeout does not begin again after a signal.
pub(super) fn wait<T>(call: &mut Call<'_>, id: FileId, option: i32, may_wait: bool) -> Answer<T> {
    let timeout = get(call, id).timeout(option);
    call.set_timeout(timeout);
    match call.block_on_file(id, may_wait) {
        Err(NoResult::Blocked { .. }) if timeout.is_some() => {
            call.fail_after_stop().and(block([WaitKey::File(id)], OnSignal::Fail))
        }
        answer => answer,
    }
}

pub(super) fn load_address(call: &Call<'_>, at: Ptr<u8>, len: u32) -> Answer<Vec<u8>> {
    require(len <= MAX_ADDRESS_BYTES, Errno::EINVAL)?;
    Ok(call.load_all(at, len as usize)?)
}

/// Writes an address as far as `len` allows, and its whole length there.
pub(super) fn store_address(
    call: &Call<'_>,
    id: FileId,
    to: Option<Ptr<u8>>,
    len: Ptr<u32>,
    address: Option<&Address>,
) -> Answer {
    let Some(to) = to else { return Ok(0) };
    let bytes = address.map(|it| it.encode(get(call, id).family)).unwrap_or_default();
    let limit = i32::try_from(call.load(len)?).map_err(|_| Errno::EINVAL)?;
    call.store_all(to, &bytes[..bytes.len().min(limit as usize)])?;
    call.store(len, bytes.len() as u32)
}

/// The address to which a socket is to connect or to send, with the inode of a path. `None` for
/// `AF_UNSPEC`.
pub(super) fn destination(
    call: &mut Call<'_>,
    id: FileId,
    bytes: &[u8],
) -> Result<Option<Address>, Errno> {
    let socket = get(call, id);
    let takes_ipv4 = (socket.protocol, socket.family) == (Protocol::Udp, Family::Ipv6);
    let family = match Address::family_of(bytes)? {
        libc::AF_UNSPEC => return Ok(None),
        libc::AF_INET if takes_ipv4 => Family::Ipv4,
        _ => socket.family,
    };
    Ok(Some(match Address::decode(bytes, family)? {
        Address::Path(path, _) => Address::Path(path.clone(), inode_of(call, &path)?),
        address if address.is_unnamed() => return Err(Errno::EINVAL),
        address => address,
    }))
}

fn inode_of(call: &mut Call<'_>, path: &Path) -> Result<u64, Errno> {
    match resolve_path(call, Fd::CWD, path, Follow::Yes) {
        Ok(Target::Entry(entry)) => Ok(call.tree()[entry.inode()?].number),
        Err(NoResult::Failed(errno)) => Err(errno),
        _ => Err(Errno::ENOENT),
    }
}

fn split_type(family: i32, kind: i32, number: i32) -> Result<(Family, Protocol, OFlag), Errno> {
    let (family, protocol) = Protocol::of(family, kind & !TYPE_FLAGS.bits(), number)?;
    Ok((family, protocol, OFlag::from_bits_retain(kind) & TYPE_FLAGS))
}

pub(super) fn socket(call: &mut Call<'_>, family: i32, kind: i32, number: i32) -> Answer {
    let is_internet = [libc::AF_INET, libc::AF_INET6].contains(&family);
    let is_icmp = is_internet && [libc::IPPROTO_ICMP, libc::IPPROTO_ICMPV6].contains(&number);
    let (family, protocol, flags) = match split_type(family, kind, number) {
        Err(errno) if errno == Errno::EPERM || is_icmp || family == libc::AF_PACKET => {
            return unsupported("a raw or ICMP socket", errno);
        }
        parts => parts?,
    };
    let id =
        call.kernel.with_network(|net, world| net.add_socket(world, call.node, family, protocol));
    add_descriptor(call, id, flags)
}

fn add_descriptor(call: &mut Call<'_>, id: FileId, flags: OFlag) -> Answer {
    call.kernel.open_socket(id);
    call.add_descriptor(id, flags)
}

/// Closes a new descriptor of a call that fails after all.
fn take_back(call: &mut Call<'_>, fd: u64) -> Answer {
    call.kernel.set_descriptor(call.process, fd as u32, None);
    call.execute(Sysno::close, &[fd])
}

pub(super) fn pair(
    call: &mut Call<'_>,
    family: i32,
    kind: i32,
    number: i32,
    fds: Ptr<[u32; 2]>,
) -> Answer {
    let ((_, protocol, flags), own) = (split_type(family, kind, number)?, identity(call));
    call.require_free_descriptors(2)?;
    call.store(fds, call.load(fds)?)?;
    require(protocol.is_unix(), Errno::EOPNOTSUPP)?;
    let ends = call.kernel.with_network(|net, world| net.pair(world, call.node, protocol, own));
    add_pair(call, ends, fds, flags)
}

pub(super) fn add_pair(
    call: &mut Call<'_>,
    ends: [FileId; 2],
    fds: Ptr<[u32; 2]>,
    flags: OFlag,
) -> Answer {
    let [first, second] = ends.map(|end| add_descriptor(call, end, flags));
    call.store(fds, [first? as u32, second? as u32])
}

pub(super) fn bind(call: &mut Call<'_>, id: FileId, at: Ptr<u8>, len: u32) -> Answer {
    let mut address = Address::decode(&load_address(call, at, len)?, get(call, id).family)?;
    if let Address::Path(path, inode) = &mut address {
        if get(call, id).is_bound() {
            return fail(match inode_of(call, path) {
                Ok(_) => Errno::EADDRINUSE,
                Err(_) => Errno::EINVAL,
            });
        }
        names::create_socket(call, path)?;
        *inode = inode_of(call, path)?;
    }
    let named_port = address.internet().map(|it| it.port()).filter(|port| *port != 0);
    call.kernel.with_network(|net, world| net.bind(world, id, address))?;
    let Some(port) = named_port else { return Ok(0) };
    call.kernel.world.trace.bind(call.kernel.world.now, port);
    if get(call, id).protocol == Protocol::Udp {
        note_listening(call, id);
    }
    Ok(0)
}

pub(super) fn listen(call: &mut Call<'_>, id: FileId, backlog: u32) -> Answer {
    let own = identity(call);
    call.kernel.with_network(|net, world| net.listen(world, id, backlog, own))?;
    note_listening(call, id);
    Ok(0)
}

fn note_listening(call: &mut Call<'_>, id: FileId) {
    let job = call.caller().job;
    let program = call.caller().execution.clone();
    let notice = match get(call, id).is_public() {
        true => Notice::Listening { job, program },
        false => Notice::ListeningLocally { job, program },
    };
    call.kernel.world.notices.push_back(notice);
}

pub(super) fn accept(
    call: &mut Call<'_>,
    fd: Fd,
    address: Option<Ptr<u8>>,
    len: Ptr<u32>,
    flags: OFlag,
) -> Answer {
    call.file(fd)?;
    require(TYPE_FLAGS.contains(flags), Errno::EINVAL)?;
    if !call.is_retry {
        call.require_free_descriptors(1)?;
    }
    let id = of(call, fd)?;
    let Some(connection) = call.kernel.with_network(|net, _| net.accept(id))? else {
        let is_shut = get(call, id).protocol.is_unix() && get(call, id).is_read_shut();
        require(!is_shut || call.kernel.descriptors[id].is_nonblocking(), Errno::EINVAL)?;
        let answer = wait(call, id, libc::SO_RCVTIMEO, true);
        if let Err(NoResult::Blocked { .. }) = answer {
            call.reserve_descriptor(flags)?;
        }
        return answer;
    };
    let fd = add_descriptor(call, connection, flags)?;
    let stored = store_address(call, connection, address, len, get(call, connection).remote());
    if stored.is_err() {
        take_back(call, fd)?;
    }
    stored.map(|_| fd)
}

pub(super) fn connect(call: &mut Call<'_>, id: FileId, at: Ptr<u8>, len: u32) -> Answer {
    let bytes = load_address(call, at, len)?;
    Address::family_of(&bytes)?;
    let (to, own) = (destination(call, id, &bytes), identity(call));
    let result = call.kernel.with_network(|net, world| net.connect(world, id, to, own));
    if matches!(result, Err(Errno::ENOENT | Errno::ECONNREFUSED))
        && let Ok(name) = Address::decode(&bytes, Family::Unix)
    {
        let node = call.node;
        call.kernel.with_network(|net, world| net.note_unserved(world, node, &name));
    }
    let Err(errno @ (Errno::EINPROGRESS | Errno::EALREADY | Errno::EAGAIN)) = result else {
        return done(result);
    };
    match wait(call, id, libc::SO_SNDTIMEO, true) {
        Err(NoResult::Failed(_)) if call.is_retry && errno == Errno::EALREADY => {
            fail(Errno::EINPROGRESS)
        }
        Err(NoResult::Failed(_)) => fail(errno),
        answer => answer,
    }
}

pub(super) fn shutdown(call: &mut Call<'_>, id: FileId, how: i32) -> Answer {
    done(call.kernel.with_network(|net, world| net.shutdown(world, id, how)))
}

pub(super) fn name(call: &Call<'_>, id: FileId, to: Ptr<u8>, len: Ptr<u32>) -> Answer {
    store_address(call, id, Some(to), len, Some(&get(call, id).name()))
}

pub(super) fn peer_name(call: &Call<'_>, id: FileId, to: Ptr<u8>, len: Ptr<u32>) -> Answer {
    let socket = get(call, id);
    let remote = socket.remote().filter(|_| socket.state == State::Connected);
    store_address(call, id, Some(to), len, Some(remote.ok_or(Errno::ENOTCONN)?))
}
