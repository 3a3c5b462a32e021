//! The `ioctl`s of terminals; see ioctl_tty(2). Most mean the slave, even if they go to the master.

use nix::errno::Errno;
use nix::libc::{self, SIGTTOU};

use super::terminals::{TerminalFile, open_slave};
use crate::kernel::capabilities::SYS_ADMIN;
use crate::kernel::terminals::{Session, Side, Termios};
use crate::supervisor::answer::{Answer, NoResult, done, fail, require, unsupported};
use crate::supervisor::arguments::{Ptr, Variant};
use crate::supervisor::call::Call;

/// The number of the usual line discipline.
const N_TTY: u32 = 0;
/// The `winsize` of a VT100.
const PLAIN_WINDOW: [u16; 4] = [24, 80, 0, 0];

/// For a job's output that passes for a terminal. The C libraries ask one of these in `isatty`.
pub(super) fn ioctl_of_output(call: &mut Call<'_>, request: u64, argument: Variant) -> Answer {
    let termios = Termios::default();
    let termios = bytemuck::bytes_of(&termios);
    match request {
        libc::TCGETS => {
            call.store_all(argument.get(), &termios[..Termios::BYTES_WITHOUT_SPEEDS]).and(Ok(0))
        }
        libc::TCGETS2 => call.store_all(argument.get(), termios).and(Ok(0)),
        libc::TIOCGWINSZ => call.store(argument.get::<Ptr<[u16; 4]>>(), PLAIN_WINDOW),
        _ => fail(Errno::ENOTTY),
    }
}

pub(super) fn ioctl(
    call: &mut Call<'_>,
    file: TerminalFile,
    request: u64,
    argument: Variant,
) -> Answer {
    let terminal = &call.kernel.terminals[file.terminal];
    let termios = bytemuck::bytes_of(terminal.discipline.termios());
    let number = argument.get::<Ptr<u32>>();
    match request {
        libc::TIOCSPGRP => set_foreground(call, file, argument.get()),
        _ if terminal.is_hung_up() => fail(Errno::EIO),
        libc::TCGETS => {
            call.store_all(argument.get(), &termios[..Termios::BYTES_WITHOUT_SPEEDS]).and(Ok(0))
        }
        libc::TCGETS2 => call.store_all(argument.get(), termios).and(Ok(0)),
        libc::TCSETS
        | libc::TCSETSW
        | libc::TCSETSF
        | libc::TCSETS2
        | libc::TCSETSW2
        | libc::TCSETSF2 => set_termios(call, file, request, argument.get()),
        libc::TIOCGWINSZ => call.store(argument.get::<Ptr<[u16; 4]>>(), terminal.window),
        libc::TIOCSWINSZ => set_window(call, file, argument.get()),
        libc::FIONREAD => call.store(number, terminal.discipline.unread_bytes(file.side) as u32),
        libc::TIOCOUTQ => call.store(number, 0),
        libc::TCFLSH
        | libc::TCXONC
        | libc::TCSBRK
        | libc::TCSBRKP
        | libc::TIOCSBRK
        | libc::TIOCCBRK => control_line(call, file, request, argument.get()),
        libc::TIOCGPGRP => {
            let group = session(call, file)?.map_or(0, |it| call.pid_of(it.foreground_group));
            call.store(number, group)
        }
        libc::TIOCGSID => {
            call.store(number, call.pid_of(session(call, file)?.ok_or(Errno::ENOTTY)?.id))
        }
        libc::TIOCSCTTY => acquire(call, file, argument.get::<i32>() == 1),
        libc::TIOCNOTTY if file.side == Side::Slave && file.is_controlling(call) => {
            call.kernel.leave_terminal(call.process);
            Ok(0)
        }
        libc::TIOCEXCL | libc::TIOCNXCL => {
            // A master can never be opened again anyway.
            if file.side == Side::Slave {
                call.kernel.terminals[file.terminal].is_exclusive = request == libc::TIOCEXCL;
            }
            Ok(0)
        }
        libc::TIOCGETD => call.store(number, N_TTY),
        libc::TIOCSETD if call.load(number)? == N_TTY => Ok(0),
        libc::TIOCSETD => unsupported("ioctl with TIOCSETD", Errno::EINVAL),
        libc::TIOCSTI => unsupported("ioctl with TIOCSTI", Errno::EIO),
        _ if file.side == Side::Master => ioctl_of_master(call, file, request, argument),
        libc::TIOCGPTPEER => fail(Errno::EIO),
        _ => fail(Errno::ENOTTY),
    }
}

fn ioctl_of_master(
    call: &mut Call<'_>,
    file: TerminalFile,
    request: u64,
    argument: Variant,
) -> Answer {
    let terminal = &call.kernel.terminals[file.terminal];
    let number = argument.get::<Ptr<u32>>();
    match request {
        libc::TIOCGPTN => call.store(number, file.terminal.number),
        libc::TIOCGPTLCK => call.store(number, u32::from(terminal.is_locked)),
        libc::TIOCSPTLCK => {
            call.kernel.terminals[file.terminal].is_locked = call.load(number)? != 0;
            Ok(0)
        }
        libc::TIOCGPTPEER => {
            let inode = terminal.inode;
            call.require_free_descriptors(1)?;
            open_slave(call, file.terminal, inode, argument.get())
        }
        libc::TIOCSIG => {
            let signal = argument.get();
            require(matches!(signal, libc::SIGINT | libc::SIGQUIT | libc::SIGTSTP), Errno::EINVAL)?;
            file.change(call, |it| it.signals.push(signal));
            Ok(0)
        }
        libc::TIOCPKT if call.load(number)? == 0 => Ok(0),
        libc::TIOCPKT => unsupported("ioctl with TIOCPKT", Errno::ENOTTY),
        _ => fail(Errno::ENOTTY),
    }
}

/// Output is sent at once, so no request waits for it.
fn set_termios(call: &mut Call<'_>, file: TerminalFile, request: u64, from: Ptr<u8>) -> Answer {
    file.require_foreground(call, SIGTTOU)?;
    let len = match request {
        libc::TCSETS | libc::TCSETSW | libc::TCSETSF => Termios::BYTES_WITHOUT_SPEEDS,
        _ => size_of::<Termios>(),
    };
    let mut termios = *call.kernel.terminals[file.terminal].discipline.termios();
    bytemuck::bytes_of_mut(&mut termios)[..len].copy_from_slice(&call.load_all(from, len)?);
    if matches!(request, libc::TCSETSF | libc::TCSETSF2) {
        file.change(call, |it| it.discard_unread(Side::Slave));
    }
    file.change(call, |it| it.set_termios(termios));
    Ok(0)
}

fn set_window(call: &mut Call<'_>, file: TerminalFile, from: Ptr<[u16; 4]>) -> Answer {
    let window = call.load(from)?;
    if std::mem::replace(&mut call.kernel.terminals[file.terminal].window, window) != window {
        file.change(call, |it| it.signals.push(libc::SIGWINCH));
    }
    Ok(0)
}

/// `tcflush`, `tcflow`, `tcdrain` and `tcsendbreak`. The last two have nothing to do.
fn control_line(call: &mut Call<'_>, file: TerminalFile, request: u64, action: i32) -> Answer {
    let side = file.side;
    if side == Side::Slave {
        file.require_foreground(call, SIGTTOU)?;
    }
    file.change(call, |discipline| {
        match (request, action) {
            (libc::TCFLSH, libc::TCIFLUSH) => discipline.discard_unread(side),
            (libc::TCFLSH, libc::TCOFLUSH) => discipline.discard_unsent(side),
            (libc::TCFLSH, libc::TCIOFLUSH) => {
                discipline.discard_unread(side);
                discipline.discard_unsent(side);
            }
            (libc::TCXONC, libc::TCOOFF) => discipline.set_suspended(side, true),
            (libc::TCXONC, libc::TCOON) => discipline.set_suspended(side, false),
            (libc::TCXONC, libc::TCIOFF) => discipline.write_character(side, libc::VSTOP),
            (libc::TCXONC, libc::TCION) => discipline.write_character(side, libc::VSTART),
            (libc::TCFLSH | libc::TCXONC, _) => return fail(Errno::EINVAL),
            _ => {}
        }
        Ok(0)
    })
}

/// The slave tells only those whose controlling terminal it is.
fn session(call: &Call<'_>, file: TerminalFile) -> Answer<Option<Session>> {
    require(file.side == Side::Master || file.is_controlling(call), Errno::ENOTTY)?;
    Ok(call.kernel.terminals[file.terminal].session)
}

fn acquire(call: &mut Call<'_>, file: TerminalFile, wants_to_steal: bool) -> Answer {
    let is_admin = call.credentials().capabilities.has(SYS_ADMIN);
    let is_readable = call.kernel.descriptors[file.file].is_readable();
    require(is_readable || is_admin || file.is_controlling(call), Errno::EPERM)?;
    done(call.kernel.acquire_terminal(call.process, file.terminal, wants_to_steal && is_admin))
}

fn set_foreground(call: &mut Call<'_>, file: TerminalFile, from: Ptr<i32>) -> Answer {
    require(!call.kernel.terminals[file.terminal].is_hung_up(), Errno::ENOTTY)?;
    match file.require_foreground(call, SIGTTOU) {
        Err(NoResult::Failed(Errno::EIO)) => return fail(Errno::ENOTTY),
        answer => answer?,
    }
    let pid = u32::try_from(call.load(from)?).map_err(|_| Errno::EINVAL)?;
    require(file.is_controlling(call), Errno::ENOTTY)?;
    let group = call.id_of_pid(pid);
    // Linux also takes the id of a process that has yet to make its group.
    let named =
        call.kernel.processes.on(call.node).find(|(id, it)| it.group == group || id.0 == group);
    let id = named.map(|(_, process)| process.session).ok_or(Errno::ESRCH)?;
    require(id == call.caller().session, Errno::EPERM)?;
    call.kernel.terminals[file.terminal].session = Some(Session { id, foreground_group: group });
    Ok(0)
}
