//! A sequence of system calls, and the executable that makes them.
//!
//! Safe Rust cannot make a call with arguments of our choice, so the calls become machine code.
//! After each one the executable prints a line: the call's result, and what it has written.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

const CODE: u32 = 0x40_0000;
/// The data follow the code in one segment.
const DATA: u32 = CODE + 0x10_0000;
const HEADER_BYTES: usize = 120;
/// A word into which the handler of signals mixes each signal that it gets.
const SIGNALS: u32 = DATA;
const VARIABLES: u32 = DATA + 128;
const VARIABLE_BYTES: usize = 128;
const VARIABLE_COUNT: usize = 16;
/// No process has this id, and nothing is mapped at this address.
const UNSET: u64 = 0x3fff_f000;
/// The line is put together here, in zeroed memory beyond the file.
const LINE: u32 = CODE + 0xc0_0000;
/// The registers of a call's arguments, by their numbers in instructions.
const REGISTERS: [u8; 6] = [7, 6, 2, 10, 8, 9];
/// The second thread's stack ends here.
const THREAD_STACK: u32 = LINE + 0x70_0000;
/// It holds the second thread's id until that has ended.
const THREAD_ID: Variable = Variable(VARIABLE_COUNT as u8 - 1);
const PAUSED_PROCESS: Variable = Variable(VARIABLE_COUNT as u8 - 2);
pub(super) const SA_RESTORER: i32 = 0x400_0000;
/// It ends the second thread's call, if nothing else has.
const INTERRUPTION: i32 = libc::SIGURG;
const RAX: u8 = 0;
const RCX: u8 = 1;

/// The calls that executables make by themselves.
pub(super) const OWN_CALLS: [Sysno; 7] = [
    Sysno::getpid,
    Sysno::fork,
    Sysno::vfork,
    Sysno::clone,
    Sysno::exit,
    Sysno::exit_group,
    Sysno::rt_sigreturn,
];

/// Memory that all calls of a process share. The first two are set without a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Variable(pub(super) u8);

pub(super) const OWN_ID: Variable = Variable(0);
pub(super) const LAST_CHILD: Variable = Variable(1);

#[derive(Clone)]
pub(super) enum Argument {
    Number(i64),
    /// The first word of a variable.
    Value(Variable),
    Address(Variable),
    /// The address of these bytes. The ranges are compared after the call.
    Bytes(Vec<u8>, Vec<Range<usize>>),
    /// The address of a structure of 64-bit fields. The ranges are compared after the call.
    Words(Vec<Argument>, Vec<Range<usize>>),
    /// The address of a handler of signals.
    Handler,
    /// The address of a handler that leaves no record.
    EmptyHandler,
    /// The address to which a handler returns.
    Restorer,
}

#[derive(Clone)]
pub(super) struct Call {
    pub(super) name: Sysno,
    pub(super) arguments: Vec<Argument>,
    /// Whether only the success is compared, since the result is an id, an address or a time.
    pub(super) varies: bool,
    /// It gets the result of a success.
    pub(super) saves: Option<Variable>,
    /// Whether a second thread makes it, while the first goes on with the other calls of its step.
    pub(super) waits: bool,
}

impl Call {
    /// A rename may have a slash behind a file, and one name within the other too. Versions of Linux
    /// differ in which of the two they report.
    fn has_either_error(&self, errno: i32) -> bool {
        let has_slash =
            |it: &Argument| matches!(it, Argument::Bytes(path, _) if path.ends_with(b"/\0"));
        matches!(self.name, Sysno::rename | Sysno::renameat | Sysno::renameat2)
            && self.arguments.iter().any(has_slash)
            && [libc::ENOTDIR, libc::ENOTEMPTY, libc::EINVAL].contains(&errno)
    }

    pub(super) fn new(name: Sysno, arguments: Vec<Argument>) -> Call {
        Call { name, arguments, varies: false, saves: None, waits: false }
    }
}

#[derive(Clone, Debug)]
pub(super) enum ProgramPart {
    Calls(Vec<Call>),
    /// A child makes these calls and exits. Its parent waits for that, and does not reap it.
    Child(Vec<Call>),
}

impl fmt::Debug for Argument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Argument::Number(number @ ..10) => write!(f, "{number}"),
            Argument::Number(number) => write!(f, "{number:#x}"),
            Argument::Value(Variable(number)) => write!(f, "v{number}"),
            Argument::Address(Variable(number)) => write!(f, "&v{number}"),
            Argument::Bytes(bytes, _) if bytes.len() > 32 => write!(f, "[{} bytes]", bytes.len()),
            Argument::Bytes(bytes, _) => write!(f, "\"{}\"", bytes.escape_ascii()),
            Argument::Words(words, _) => f.write_str(&format!("{words:?}")),
            Argument::Handler => f.write_str("handler"),
            Argument::EmptyHandler => f.write_str("empty handler"),
            Argument::Restorer => f.write_str("restorer"),
        }
    }
}

impl fmt::Debug for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arguments = format!("{:?}", self.arguments);
        write!(f, "{}({})", self.name, &arguments[1..arguments.len() - 1])
    }
}

/// An executable, and what its lines mean.
#[derive(Default)]
pub(super) struct Program {
    code: Vec<u8>,
    data: Vec<u8>,
    /// By the address of its record: a call, and the addresses of the bytes that are compared.
    records: BTreeMap<u32, (Call, Vec<Range<u32>>)>,
    handler: u32,
    restorer: u32,
    pause: u32,
}

/// The bytes that a line of letters stands for.
fn decode(line: &str) -> Vec<u8> {
    let pairs = line.as_bytes().chunks_exact(2).filter(|pair| pair[0] >= b'a');
    pairs.map(|pair| (pair[0] - b'a') << 4 | (pair[1] - b'a')).collect()
}

/// The process that says by this line that it waits for its other threads to rest.
pub(super) fn paused_process(line: &str) -> Option<u32> {
    decode(line).try_into().ok().map(u32::from_le_bytes)
}

impl Variable {
    fn address(self) -> u32 {
        assert!(usize::from(self.0) < VARIABLE_COUNT);
        VARIABLES + u32::from(self.0) * VARIABLE_BYTES as u32
    }
}

impl Program {
    pub(super) fn new(steps: &[ProgramPart]) -> Program {
        let mut program =
            Program { data: vec![0; (VARIABLES - DATA) as usize], ..Program::default() };
        for _ in 0..VARIABLE_COUNT {
            program.add_data(&[&UNSET.to_le_bytes()[..], &[0; VARIABLE_BYTES - 8]].concat());
        }
        let start = program.jump(&[0xe9]);
        program.add_handler();
        program.add_pause();
        program.land(start);
        program.syscall(Sysno::close_range, &[3, u32::MAX.into()].map(Argument::Number));
        program.syscall(Sysno::getpid, &[]);
        program.store(RAX, OWN_ID.address());
        for step in steps {
            match step {
                ProgramPart::Calls(calls) => program.add_calls(calls),
                ProgramPart::Child(calls) => program.add_child(calls),
            }
        }
        program.syscall(Sysno::exit_group, &[Argument::Number(0)]);
        program
    }

    /// An ELF file with one segment, which can be read, written and executed.
    pub(super) fn executable(&self) -> Vec<u8> {
        let (entry, start) = (u64::from(CODE) + HEADER_BYTES as u64, (DATA - CODE) as usize);
        let (in_file, in_memory) = ((start + self.data.len()) as u64, 2 * u64::from(LINE - CODE));
        assert!(HEADER_BYTES + self.code.len() <= start && 4 * in_file < in_memory);
        let header = [0x0001_0102_464c_457f, 0, 0x1_003e_0002, entry, 64, 0, 0x0038_0040 << 32, 1];
        let segment = [7 << 32 | 1, 0, CODE.into(), CODE.into(), in_file, in_memory, 4096];
        let words = header.into_iter().chain(segment).flat_map(u64::to_le_bytes);
        let mut bytes: Vec<u8> = words.chain(self.code.iter().copied()).collect();
        bytes.resize(start, 0);
        [&bytes[..], &self.data].concat()
    }

    /// What a printed line says of its call. Other lines stay as they are.
    pub(super) fn describe(&self, line: &str) -> String {
        let bytes = decode(line);
        let Some(words) = bytes.as_chunks().0.first_chunk() else { return line.to_owned() };
        let [record, result, signals] = words.map(i64::from_le_bytes);
        let (call, compared) = &self.records[&(record as u32)];
        let mut text = match result {
            -4095..0 if call.has_either_error(-result as i32) => {
                format!("{call:?} = ENOTDIR, or an error of nested names")
            }
            -4095..0 => format!("{call:?} = {:?}", Errno::from_raw(-result as i32)),
            _ if call.varies => format!("{call:?} = ok"),
            _ => format!("{call:?} = {result}"),
        };
        for range in compared {
            let part = &bytes[(range.start - record as u32) as usize..][..range.len()];
            text += &format!(" \"{}\"", part.escape_ascii());
        }
        if signals == 0 { text } else { format!("{text}, after the signals {signals:#x}") }
    }

    fn here(&self) -> u32 {
        CODE + (HEADER_BYTES + self.code.len()) as u32
    }

    fn data_end(&self) -> u32 {
        DATA + self.data.len() as u32
    }

    fn add_data(&mut self, bytes: &[u8]) -> u32 {
        let address = self.data_end();
        self.data.extend(bytes);
        self.data.resize(self.data.len().next_multiple_of(8), 0);
        address
    }

    fn add_handler(&mut self) {
        self.handler = self.here();
        self.load(RAX, SIGNALS);
        // shl rax, 8; or al, dil
        self.code.extend([0x48, 0xc1, 0xe0, 8, 0x40, 0x08, 0xf8]);
        self.store(RAX, SIGNALS);
        // ret
        self.code.push(0xc3);
        self.restorer = self.here();
        self.syscall(Sysno::rt_sigreturn, &[]);
    }

    fn add_calls(&mut self, calls: &[Call]) {
        for part in calls.chunk_by(|_, next| !next.waits) {
            match part {
                [first, meanwhile @ ..] if first.waits => self.add_thread(first, meanwhile),
                _ => part.iter().for_each(|call| self.add_call(call)),
            }
        }
    }

    fn add_call(&mut self, call: &Call) {
        let record = self.make_call(call);
        self.print_record(record);
    }

    /// Returns the call's record: its own address, the result, the signals since the last one, and
    /// the arguments.
    fn make_call(&mut self, call: &Call) -> u32 {
        let record = self.data_end();
        self.add_data([u64::from(record), 0, 0].map(u64::to_le_bytes).as_flattened());
        let compared = self.syscall(call.name, &call.arguments);
        self.store(RAX, record + 8);
        if let Some(variable) = call.saves {
            let failed = self.jump_on_result(0x88);
            self.store(RAX, variable.address());
            self.land(failed);
        }
        self.records.insert(record, (call.clone(), compared));
        record
    }

    fn print_record(&mut self, record: u32) {
        self.load(RAX, SIGNALS);
        self.store(RAX, record + 16);
        self.set(RAX, 0);
        self.store(RAX, SIGNALS);
        let ends = self.records[&record].1.iter().map(|range| range.end);
        self.print(record..ends.fold(record + 24, u32::max));
    }

    /// The first thread makes a call only while the second one sleeps or has ended, so the two never
    /// race. The result of the second one is printed last.
    fn add_thread(&mut self, waiting: &Call, meanwhile: &[Call]) {
        use Argument::{Address, EmptyHandler, Restorer, Value, Words};
        let number = |number: i32| Argument::Number(number.into());
        let action =
            Words(vec![EmptyHandler, number(SA_RESTORER), Restorer, number(0)], Vec::new());
        self.syscall(Sysno::rt_sigaction, &[number(INTERRUPTION), action, number(0), number(8)]);
        let shared = libc::CLONE_VM | libc::CLONE_FS | libc::CLONE_FILES | libc::CLONE_SIGHAND;
        let flags =
            shared | libc::CLONE_THREAD | libc::CLONE_PARENT_SETTID | libc::CLONE_CHILD_CLEARTID;
        let stack = Argument::Number(THREAD_STACK.into());
        self.syscall(Sysno::clone, &[number(flags), stack, Address(THREAD_ID), Address(THREAD_ID)]);
        let in_first_thread = self.jump_on_result(0x85);
        let record = self.make_call(waiting);
        self.syscall(Sysno::exit, &[]);
        self.land(in_first_thread);
        self.wait_for_rest();
        for call in meanwhile {
            self.add_call(call);
            self.wait_for_rest();
        }
        let process = Value(PAUSED_PROCESS);
        self.syscall(Sysno::tgkill, &[process, Value(THREAD_ID), number(INTERRUPTION)]);
        self.wait_for_rest();
        self.print_record(record);
    }

    fn wait_for_rest(&mut self) {
        // call pause
        self.code.push(0xe8);
        self.code.extend(self.pause.wrapping_sub(self.here() + 4).to_le_bytes());
    }

    /// A function that waits until the process's other threads sleep or have ended. On Linux the
    /// test sees to that: it gets the process's id as a line, and answers with a byte. In the
    /// simulator there is no input, and a sleep ends only after the others have had their turns.
    fn add_pause(&mut self) {
        self.pause = self.here();
        self.syscall(Sysno::getpid, &[]);
        self.store(RAX, PAUSED_PROCESS.address());
        self.print(PAUSED_PROCESS.address()..PAUSED_PROCESS.address() + 4);
        self.syscall(Sysno::read, &[0, LINE.into(), 1].map(Argument::Number));
        let is_answered = self.jump_on_result(0x85);
        let second = Argument::Words([1, 0].map(Argument::Number).into(), Vec::new());
        self.syscall(Sysno::nanosleep, &[second]);
        self.land(is_answered);
        // ret
        self.code.push(0xc3);
    }

    fn add_child(&mut self, calls: &[Call]) {
        let how = [Sysno::fork, Sysno::vfork, Sysno::clone][calls.len() % 3];
        self.syscall(how, &[Argument::Number(libc::SIGCHLD.into())]);
        let (failed, in_parent) = (self.jump_on_result(0x88), self.jump_on_result(0x85));
        self.add_calls(calls);
        let how = [Sysno::exit, Sysno::exit_group][calls.len() % 2];
        self.syscall(how, &[Argument::Number(calls.len() as i64)]);
        self.land(in_parent);
        self.store(RAX, LAST_CHILD.address());
        let (again, number) = (self.here(), |number: i32| Argument::Number(number.into()));
        let (child, options) = (Argument::Value(LAST_CHILD), number(libc::WEXITED | libc::WNOWAIT));
        self.syscall(
            Sysno::waitid,
            &[number(libc::P_PID as i32), child, number(0), options, number(0)],
        );
        // cmp eax, -EINTR; je again
        self.code.extend([0x83, 0xf8, -libc::EINTR as u8, 0x0f, 0x84]);
        self.code.extend(again.wrapping_sub(self.here() + 4).to_le_bytes());
        self.land(failed);
    }

    /// Prints each half of a byte as a letter.
    fn print(&mut self, bytes: Range<u32>) {
        let [rdi, rsi, ..] = REGISTERS;
        for (register, value) in [(rsi, bytes.start), (rdi, LINE), (RCX, bytes.len() as u32)] {
            self.set(register, value.into());
        }
        // next: lodsb; mov ah, al; shr al, 4; and ah, 15; add ax, "aa"; stosw; loop next
        self.code.extend([0xac, 0x88, 0xc4, 0xc0, 0xe8, 4, 0x80, 0xe4, 15]);
        self.code.extend([0x66, 0x05, b'a', b'a', 0x66, 0xab, 0xe2, -17_i8 as u8]);
        // mov al, '\n'; stosb
        self.code.extend([0xb0, b'\n', 0xaa]);
        self.syscall(
            Sysno::write,
            &[1, LINE.into(), 2 * bytes.len() as i64 + 1].map(Argument::Number),
        );
    }

    /// Returns the addresses that are compared. The arguments that are not given are 0.
    fn syscall(&mut self, name: Sysno, arguments: &[Argument]) -> Vec<Range<u32>> {
        let mut compared = Vec::new();
        for (position, register) in REGISTERS.into_iter().enumerate() {
            self.evaluate(
                register,
                arguments.get(position).unwrap_or(&Argument::Number(0)),
                &mut compared,
            );
        }
        self.set(RAX, name.id().into());
        self.code.extend([0x0f, 0x05]);
        compared
    }

    fn evaluate(&mut self, register: u8, argument: &Argument, compared: &mut Vec<Range<u32>>) {
        let (address, ranges) = match argument {
            Argument::Number(number) => return self.set(register, *number),
            Argument::Value(variable) => return self.load(register, variable.address()),
            Argument::Address(variable) => (variable.address(), &[][..]),
            Argument::Handler => (self.handler, &[][..]),
            // The other handler ends with its only instruction.
            Argument::EmptyHandler => (self.restorer - 1, &[][..]),
            Argument::Restorer => (self.restorer, &[][..]),
            Argument::Bytes(bytes, ranges) => (self.add_data(bytes), &ranges[..]),
            Argument::Words(words, ranges) => {
                let address = self.add_data(&vec![0; 8 * words.len()]);
                for (word, at) in words.iter().zip((address..).step_by(8)) {
                    self.evaluate(RAX, word, compared);
                    self.store(RAX, at);
                }
                (address, &ranges[..])
            }
        };
        compared.extend(ranges.iter().map(|it| address + it.start as u32..address + it.end as u32));
        self.set(register, address.into());
    }

    /// `mov register, value`
    fn set(&mut self, register: u8, value: i64) {
        self.code.extend([0x48 | register >> 3, 0xb8 | register & 7]);
        self.code.extend(value.to_le_bytes());
    }

    /// `mov register, [address]`
    fn load(&mut self, register: u8, address: u32) {
        self.access(0x8b, register, address);
    }

    /// `mov [address], register`
    fn store(&mut self, register: u8, address: u32) {
        self.access(0x89, register, address);
    }

    fn access(&mut self, operation: u8, register: u8, address: u32) {
        self.code.extend([0x48 | register >> 3 << 2, operation, (register & 7) << 3 | 4, 0x25]);
        self.code.extend(address.to_le_bytes());
    }

    /// `test rax, rax`, and a jump: `js` is 0x88, and `jnz` 0x85.
    fn jump_on_result(&mut self, condition: u8) -> usize {
        self.jump(&[0x48, 0x85, 0xc0, 0x0f, condition])
    }

    /// A jump to where [`Program::land`] is called with the result.
    fn jump(&mut self, instruction: &[u8]) -> usize {
        self.code.extend(instruction.iter().chain(&[0; 4]));
        self.code.len()
    }

    fn land(&mut self, jump: usize) {
        let distance = (self.code.len() - jump) as u32;
        self.code[jump - 4..jump].copy_from_slice(&distance.to_le_bytes());
    }
}
