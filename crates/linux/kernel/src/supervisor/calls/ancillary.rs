//! The control messages of `sendmsg` and `recvmsg`: descriptors, credentials and fields of IP.

use std::net::IpAddr;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{self, IPPROTO_IP, IPPROTO_IPV6, SOL_SOCKET};
use nix::sys::socket::MsgFlags;
use syscalls::Sysno;

use super::copy_up::take_over_in_container;
use super::sockets;
use crate::kernel::credentials::{Ids, NOBODY};
use crate::kernel::ids::FileId;
use crate::kernel::net::{Envelope, Family, IpHeader, PassedFile, Protocol, Ucred, interfaces};
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// The size of a `cmsghdr`.
const HEADER_BYTES: usize = 16;
const MAX_CONTROL_BYTES: usize = 128 << 10;
const MAX_FILES: usize = 253;

/// The control messages that a call receives.
#[derive(Debug, Default)]
pub(super) struct Control {
    /// Each with its offset. The padding between them is not written.
    pub(super) messages: Vec<(usize, Vec<u8>)>,
    pub(super) len: usize,
    space: usize,
    pub(super) is_truncated: bool,
}

impl Control {
    fn add(&mut self, level: i32, kind: i32, value: &[u8]) {
        let len = (HEADER_BYTES + value.len()).min(self.space - self.len);
        self.is_truncated |= len < HEADER_BYTES + value.len();
        if len >= HEADER_BYTES {
            let header =
                [&len.to_le_bytes()[..], &level.to_le_bytes(), &kind.to_le_bytes()].concat();
            self.messages.push((self.len, [&header, &value[..len - HEADER_BYTES]].concat()));
            self.len = (self.len + len).next_multiple_of(8).min(self.space);
        }
    }
}

fn words(bytes: &[u8]) -> Vec<u32> {
    bytes.as_chunks().0.iter().map(|word| u32::from_le_bytes(*word)).collect()
}

/// Reads the control messages that a call sends.
pub(super) fn load(call: &mut Call<'_>, id: FileId, at: Ptr<u8>, len: usize) -> Answer<Envelope> {
    require(len <= MAX_CONTROL_BYTES, Errno::ENOBUFS)?;
    let (bytes, mut envelope) = (call.load_all(at, len)?, Envelope::default());
    let (protocol, mut rest) = (sockets::get(call, id).protocol, &bytes[..]);
    while let Some(header) = rest.first_chunk::<HEADER_BYTES>() {
        let [len, high, level, kind] = words(header)[..] else { break };
        let value =
            rest.get(HEADER_BYTES..len as usize).filter(|_| high == 0).ok_or(Errno::EINVAL)?;
        match (level as i32, kind as i32) {
            (SOL_SOCKET, libc::SCM_RIGHTS | libc::SCM_CREDENTIALS) if !protocol.is_unix() => {}
            (SOL_SOCKET, libc::SCM_RIGHTS) => {
                require(envelope.files.len() + value.len() / 4 <= MAX_FILES, Errno::EINVAL)?;
                for fd in words(value) {
                    envelope.files.push(passed_file(call, Fd(fd))?);
                }
            }
            (SOL_SOCKET, libc::SCM_CREDENTIALS) => {
                envelope.process = Some(claimed_ids(call, value)?)
            }
            (SOL_SOCKET, _) => return fail(Errno::EINVAL),
            key if protocol == Protocol::Udp => set_ip_field(&mut envelope.ip, key, value)?,
            _ => {}
        }
        rest = rest.get((len as usize).next_multiple_of(8)..).unwrap_or_default();
    }
    Ok(envelope)
}

fn passed_file(call: &mut Call<'_>, fd: Fd) -> Answer<PassedFile> {
    take_over_in_container(call, fd);
    if let Ok(file) = call.file_or_place(fd) {
        return Ok(PassedFile::Simulated(file));
    }
    let path = call.host_link(fd).read_link().map_err(|_| Errno::EBADF)?;
    let offset = call.execute(Sysno::lseek, &[fd.into(), 0, libc::SEEK_CUR as u64]).unwrap_or(0);
    Ok(PassedFile::Host { path, offset })
}

/// Only root may name other ids than its own.
fn claimed_ids(call: &Call<'_>, value: &[u8]) -> Answer<Ucred> {
    let claimed: Ucred = words(value).try_into().map_err(|_| Errno::EINVAL)?;
    let ([process, user, group], own) = (claimed, call.credentials());
    let has = |ids: Ids, id| [ids.real, ids.effective, ids.saved].contains(&id);
    let is_own = process == call.pid() && has(own.user, user) && has(own.group, group);
    require(is_own || own.is_privileged(), Errno::EPERM).map(|()| claimed)
}

fn set_ip_field(ip: &mut IpHeader, key: (i32, i32), value: &[u8]) -> Result<(), Errno> {
    let byte = || match (value, &words(value)[..]) {
        (&[byte], _) if key == (IPPROTO_IP, libc::IP_TOS) => Ok(Some(byte)),
        ([_, _, _, _], [u32::MAX]) if key.0 == IPPROTO_IPV6 => Ok(None),
        ([_, _, _, _], &[number]) => number.try_into().map(Some).map_err(|_| Errno::EINVAL),
        _ => Err(Errno::EINVAL),
    };
    match (key, value) {
        ((IPPROTO_IP, libc::IP_TTL) | (IPPROTO_IPV6, libc::IPV6_HOPLIMIT), _) => {
            ip.hop_limit = byte()?
        }
        ((IPPROTO_IP, libc::IP_TOS) | (IPPROTO_IPV6, libc::IPV6_TCLASS), _) => {
            ip.traffic_class = byte()?
        }
        ((IPPROTO_IP, libc::IP_PKTINFO), &[_, _, _, _, a, b, c, d, _, _, _, _]) => {
            ip.local = Some([a, b, c, d].into());
        }
        ((IPPROTO_IPV6, libc::IPV6_PKTINFO), _) => {
            let address = IpAddr::from(*value.first_chunk::<16>().ok_or(Errno::EINVAL)?);
            ip.local = Some(address.to_canonical());
        }
        ((IPPROTO_IP | IPPROTO_IPV6 | libc::IPPROTO_UDP, _), _) => return Err(Errno::EINVAL),
        _ => {}
    }
    Ok(())
}

/// Makes the control messages of a message that has been received, in up to `space` bytes. Its
/// files become descriptors, or are closed if those do not fit.
pub(super) fn deliver(
    call: &mut Call<'_>,
    id: FileId,
    envelope: Option<&Envelope>,
    space: usize,
    flags: MsgFlags,
) -> Control {
    let (mut control, socket) = (Control { space, ..Control::default() }, sockets::get(call, id));
    let Some(envelope) = envelope else { return control };
    if socket.protocol.is_unix() && socket.is_on(SOL_SOCKET, libc::SO_PASSCRED) {
        let ids = envelope.process.unwrap_or([0, NOBODY, NOBODY]);
        control.add(SOL_SOCKET, libc::SCM_CREDENTIALS, bytemuck::bytes_of(&ids));
    }
    add_ip_fields(call, id, envelope.ip, &mut control);
    let (limit, mut fds) = ((space - control.len).saturating_sub(HEADER_BYTES) / 4, Vec::new());
    let on_exec =
        if flags.contains(MsgFlags::MSG_CMSG_CLOEXEC) { OFlag::O_CLOEXEC } else { OFlag::empty() };
    for file in &envelope.files {
        match file {
            _ if fds.len() < limit => fds.extend(install(call, file, on_exec).map(|fd| fd as u32)),
            PassedFile::Simulated(file) => call.kernel.release_file(*file),
            PassedFile::Host { .. } => {}
        }
    }
    control.is_truncated |= fds.len() < envelope.files.len();
    if !fds.is_empty() {
        control.add(SOL_SOCKET, libc::SCM_RIGHTS, bytemuck::cast_slice(&fds));
    }
    control
}

fn install(call: &mut Call<'_>, file: &PassedFile, flags: OFlag) -> Answer {
    match file {
        PassedFile::Simulated(file) => call.add_descriptor(*file, flags),
        PassedFile::Host { path, offset } => {
            let fd =
                call.execute(Sysno::open, &[call.write_scratch_path(path)?, flags.bits() as u64])?;
            let _ = call.execute(Sysno::lseek, &[fd, *offset, libc::SEEK_SET as u64]);
            Ok(fd)
        }
    }
}

fn add_ip_fields(call: &Call<'_>, id: FileId, ip: IpHeader, control: &mut Control) {
    let (Some(local), socket) = (ip.local, sockets::get(call, id)) else { return };
    // The first interface has all loopback addresses.
    let interface = interfaces(&call.kernel.world, call.node).find(|it| it.has(local));
    let interface = interface.map_or(1, |it| it.index).to_le_bytes();
    let [hops, class] = [ip.hop_limit, ip.traffic_class].map(|it| [it.unwrap_or(0), 0, 0, 0]);
    let mut add = |level, option, kind, value: &[u8]| {
        if socket.is_on(level, option) {
            control.add(level, kind, value);
        }
    };
    if let Some(address) = ip.local_as_ipv6().filter(|_| socket.family == Family::Ipv6) {
        add(
            IPPROTO_IPV6,
            libc::IPV6_RECVPKTINFO,
            libc::IPV6_PKTINFO,
            &[&address[..], &interface].concat(),
        );
    }
    if let IpAddr::V4(local) = local {
        let info = [interface, local.octets(), local.octets()].concat();
        add(IPPROTO_IP, libc::IP_PKTINFO, libc::IP_PKTINFO, &info);
        add(IPPROTO_IP, libc::IP_RECVTTL, libc::IP_TTL, &hops);
        add(IPPROTO_IP, libc::IP_RECVTOS, libc::IP_TOS, &class[..1]);
    } else {
        add(IPPROTO_IPV6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, &hops);
        add(IPPROTO_IPV6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, &class);
    }
}
