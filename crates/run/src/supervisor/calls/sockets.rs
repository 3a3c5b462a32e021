//! The calls that make pipes and sockets, and give them addresses and connections.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use super::names;
use super::paths::resolve_path;
use super::target::Target;
use crate::kernel::Notice;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::Follow;
use crate::kernel::ids::FileId;
use crate::kernel::net::{Address, Protocol, Socket, State};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, OnSignal, block, done, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

const MAX_ADDRESS_BYTES: u32 = 128;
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

/// `None` for `AF_UNSPEC`.
pub(super) fn load_address(call: &Call<'_>, at: Ptr<u8>, len: u32) -> Answer<Option<Address>> {
    require(len <= MAX_ADDRESS_BYTES, Errno::EINVAL)?;
    Ok(Address::decode(&call.load_all(at, len as usize)?)?)
}

/// Writes an address as far as `len` allows, and its whole length there.
pub(super) fn store_address(
    call: &Call<'_>,
    to: Option<Ptr<u8>>,
    len: Ptr<u32>,
    address: Option<&Address>,
) -> Answer {
    let Some(to) = to else { return Ok(0) };
    let bytes = address.map(Address::encode).unwrap_or_default();
    call.store_all(to, &bytes[..bytes.len().min(call.load(len)? as usize)])?;
    call.store(len, bytes.len() as u32)
}

/// Makes the path of a Unix socket absolute.
pub(super) fn resolve_address(
    call: &mut Call<'_>,
    id: FileId,
    address: Address,
) -> Answer<Address> {
    get(call, id).check_family(&address)?;
    let Address::Path(path) = &address else { return Ok(address) };
    match resolve_path(call, Fd::CWD, path, Follow::Yes)? {
        Target::Entry(entry) if entry.node.is_some() => Ok(Address::Path(entry.path)),
        _ => fail(Errno::ENOENT),
    }
}

fn split_type(family: i32, kind: i32) -> Result<(Protocol, OFlag), Errno> {
    Ok((
        Protocol::of(family, kind & !TYPE_FLAGS.bits())?,
        OFlag::from_bits_retain(kind) & TYPE_FLAGS,
    ))
}

pub(super) fn socket(call: &mut Call<'_>, family: i32, kind: i32, number: i32) -> Answer {
    let (protocol, flags) = split_type(family, kind)?;
    require(matches!(number, 0 | libc::IPPROTO_TCP | libc::IPPROTO_UDP), Errno::EPROTONOSUPPORT)?;
    let id = call.kernel.with_network(|net, world| net.add_socket(world, call.node, protocol));
    add_descriptor(call, id, flags)
}

fn add_descriptor(call: &mut Call<'_>, id: FileId, flags: OFlag) -> Answer {
    call.kernel.open_socket(id);
    call.add_descriptor(id, flags)
}

pub(super) fn pipe(call: &mut Call<'_>, fds: Ptr<[u32; 2]>, flags: OFlag) -> Answer {
    add_pair(call, Protocol::PIPE, fds, flags)
}

pub(super) fn pair(call: &mut Call<'_>, family: i32, kind: i32, fds: Ptr<[u32; 2]>) -> Answer {
    let (protocol, flags) = split_type(family, kind)?;
    require(!protocol.is_internet(), Errno::EOPNOTSUPP)?;
    add_pair(call, [protocol; 2], fds, flags)
}

fn add_pair(call: &mut Call<'_>, ends: [Protocol; 2], fds: Ptr<[u32; 2]>, flags: OFlag) -> Answer {
    let ends = call.kernel.with_network(|net, world| net.pair(world, call.node, ends));
    let [first, second] = ends.map(|end| add_descriptor(call, end, flags));
    call.store(fds, [first? as u32, second? as u32])
}

pub(super) fn bind(call: &mut Call<'_>, id: FileId, at: Ptr<u8>, len: u32) -> Answer {
    require(!get(call, id).is_bound(), Errno::EINVAL)?;
    let mut address = load_address(call, at, len)?.ok_or(Errno::EAFNOSUPPORT)?;
    get(call, id).check_family(&address)?;
    if let Address::Path(path) = &mut address {
        *path = names::create_socket(call, path)?;
    }
    let names_port = address.internet().is_some_and(|address| address.port() != 0);
    call.kernel.with_network(|net, world| net.bind(world, id, address))?;
    if names_port && get(call, id).protocol == Protocol::Udp {
        note_listening(call, id);
    }
    Ok(0)
}

pub(super) fn listen(call: &mut Call<'_>, id: FileId) -> Answer {
    call.kernel.with_network(|net, world| net.listen(world, id))?;
    note_listening(call, id);
    Ok(0)
}

fn note_listening(call: &mut Call<'_>, id: FileId) {
    if get(call, id).is_public() {
        let job = call.caller().job;
        call.kernel.world.notices.push_back(Notice::Listening { job });
    }
}

pub(super) fn accept(
    call: &mut Call<'_>,
    id: FileId,
    address: Option<Ptr<u8>>,
    len: Ptr<u32>,
    flags: OFlag,
) -> Answer {
    require(get(call, id).state == State::Listening, Errno::EINVAL)?;
    let Some(connection) = call.kernel.socket(id).accept() else {
        call.set_timeout(get(call, id).timeout(libc::SO_RCVTIMEO));
        return call.block_on_file(id, true);
    };
    let fd = add_descriptor(call, connection, flags)?;
    store_address(call, address, len, get(call, connection).remote()).map(|_| fd)
}

pub(super) fn connect(call: &mut Call<'_>, id: FileId, at: Ptr<u8>, len: u32) -> Answer {
    let socket = call.kernel.socket(id);
    let state = socket.state;
    match state {
        State::Broken => return fail(socket.error.take().unwrap_or(Errno::ECONNABORTED)),
        State::Connecting => return wait_for_connection(call, id, Errno::EALREADY),
        State::Connected if socket.take_connected() => return Ok(0),
        State::Connected | State::Listening if !socket.protocol.has_datagrams() => {
            return fail(Errno::EISCONN);
        }
        _ => {}
    }
    let Some(address) = load_address(call, at, len)? else {
        call.kernel.socket(id).disconnect();
        return Ok(0);
    };
    let address = resolve_address(call, id, address)?;
    call.kernel.with_network(|net, world| net.connect(world, id, address))?;
    match get(call, id).state {
        State::Connecting => wait_for_connection(call, id, Errno::EINPROGRESS),
        _ => Ok(0),
    }
}

fn wait_for_connection(call: &mut Call<'_>, id: FileId, otherwise: Errno) -> Answer {
    call.set_timeout(get(call, id).timeout(libc::SO_SNDTIMEO));
    require(!call.kernel.descriptors[id].is_nonblocking(), otherwise)?;
    require(!call.is_timed_out(), Errno::EINPROGRESS)?;
    block([WaitKey::File(id)], OnSignal::Restart)
}

pub(super) fn shutdown(call: &mut Call<'_>, id: FileId, how: i32) -> Answer {
    done(call.kernel.with_network(|net, world| net.shutdown(world, id, how)))
}

pub(super) fn name(call: &Call<'_>, id: FileId, to: Ptr<u8>, len: Ptr<u32>) -> Answer {
    store_address(call, Some(to), len, Some(&get(call, id).name()))
}

pub(super) fn peer_name(call: &Call<'_>, id: FileId, to: Ptr<u8>, len: Ptr<u32>) -> Answer {
    let socket = get(call, id);
    let remote = socket.remote().filter(|_| socket.state == State::Connected);
    store_address(call, Some(to), len, Some(remote.ok_or(Errno::ENOTCONN)?))
}
