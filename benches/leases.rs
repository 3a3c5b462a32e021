//! What leases cost a leader: granted, renewed and expired through the member, one voter with its
//! disk in memory. `cargo bench --bench leases -- 1000000`
#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a bench measures time and memory, and says so"
)]

use std::time::Duration;

use cpu_time::ThreadTime;
use quorate_member::{
    Config, Input, LeaseRequest, Member, Output, Request, RequestToken, Time, Timer,
};
use quorate_mvcc::{LeaseId, Ttl};
use quorate_raft::NodeId;
use quorate_vfs::{DiskOp, MemDisk};

const SECOND: u64 = 1_000_000_000;
/// The number of requests that arrive together.
const BATCH_REQUESTS: i64 = 500;

struct Machine {
    member: Member,
    disk: MemDisk,
    now: Time,
    answers: i64,
    longest: Duration,
}

impl Machine {
    fn new() -> Machine {
        let mut config = Config::new(NodeId(1), 7, Some(vec![NodeId(1)]), 1 << 32);
        config.snapshot_keep = 0;
        let (mut disk, now) = (MemDisk::new(), Time(SECOND));
        let (member, _) = Member::start(config, &mut disk, now).expect("a fresh disk");
        let mut machine = Machine { member, disk, now, answers: 0, longest: Duration::ZERO };
        machine.carry_out();
        machine
    }

    fn input(&mut self, input: Input) {
        let begun = ThreadTime::now();
        self.member.handle(self.now, input, &self.disk);
        self.longest = self.longest.max(begun.elapsed());
    }

    fn carry_out(&mut self) {
        while let Some(output) = self.member.poll() {
            match output {
                Output::Disk { batch, operations, .. } => {
                    DiskOp::execute_all(&operations, &mut self.disk).expect("memory works");
                    self.input(Input::Disk { batch, result: Ok(()) });
                }
                Output::Reads(batch) => self.input(Input::Reads(batch.execute(&self.disk))),
                Output::Reply { result, .. } => {
                    result.expect("every request succeeds");
                    self.answers += 1;
                }
                Output::Send(_) | Output::SetTimer(_) => {}
                Output::Watch { .. } | Output::Renewal { .. } => unreachable!("no stream is open"),
                Output::Halt(reason) => panic!("{reason}"),
            }
        }
    }

    /// Asks the same of each lease, and says how long one took.
    fn ask_of_each(&mut self, leases: i64, request: impl Fn(LeaseId) -> LeaseRequest) -> Duration {
        let (begun, before) = (ThreadTime::now(), self.answers);
        for number in 1..=leases {
            // In no order.
            let id = LeaseId::from_wire(number.wrapping_mul(0x5851_f42d_4c95_7f2d));
            let request = Request::Lease(request(id.expect("not zero")));
            let token = RequestToken(number as u64);
            self.input(Input::Request { token, credential: None, request });
            if number % BATCH_REQUESTS == 0 {
                self.carry_out();
            }
        }
        self.carry_out();
        assert_eq!(self.answers - before, leases, "each is answered");
        begun.elapsed() / leases as u32
    }

    fn take_longest(&mut self) -> Duration {
        std::mem::take(&mut self.longest)
    }
}

fn main() {
    let leases = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(1_000_000);
    let mut machine = Machine::new();
    let granted =
        machine.ask_of_each(leases, |id| LeaseRequest::Grant { id: Some(id), ttl: Ttl(60) });
    println!(
        "{leases} leases: granted in {granted:?} each, longest step {:?}",
        machine.take_longest()
    );
    let renewed = machine.ask_of_each(leases, LeaseRequest::KeepAlive);
    println!("renewed in {renewed:?} each, longest step {:?}", machine.take_longest());

    // The time until they end, in steps in which a member is not taken for paused.
    for _ in 0..65 * 2 {
        machine.now = Time(machine.now.0 + SECOND / 2);
        if machine.member.store().leases().len() < leases as usize {
            break;
        }
        machine.input(Input::Timer(Timer::Upkeep));
    }
    machine.take_longest();
    let begun = ThreadTime::now();
    while !machine.member.store().leases().is_empty() {
        machine.carry_out();
        machine.input(Input::Timer(Timer::Upkeep));
    }
    let expired = begun.elapsed() / leases as u32;
    println!("expired in {expired:?} each, longest step {:?}", machine.take_longest());

    let mut machine = Machine::new();
    machine.ask_of_each(leases, |id| LeaseRequest::Grant { id: Some(id), ttl: Ttl(60) });
    let Machine { member, disk, .. } = machine;
    let freed = allocation_counter::measure(|| drop(member)).bytes_current;
    println!("a leader had {} bytes a lease", -freed / leases);
    drop(disk);
}
