//! Clients ask for large answers and get events, and read them quickly, slowly or not at all.
//!
//! The drill keeps its own account of what each holds, as the memory of a server would.

use quorate_drill_kit::verdict::{at_most, breach_by, require_of, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::budgets::{
    AnswerBudget, AnswerQueue, CHECK_INTERVAL_NS, Holding, Turn, dropped_answer,
};
use quorate_member::{Config, Error, Time};

use crate::harness::{SECOND, id_of};

const STEPS: u32 = 500;
/// A client is safe at a pace that takes it through its unread answers in this time.
const READING_TIME_NS: u64 = 30 * SECOND;
/// It may pause for this long, or for less once twice the budget is in use.
const SAFE_PAUSE_NS: u64 = SECOND / 10 * 9;
const URGENT_PAUSE_NS: u64 = SECOND / 5;
/// After this long without reading it has had its time.
const LONG_PAUSE_NS: u64 = 2 * SECOND;
/// A client that has read at twice the safe pace for this long has made up for any pause.
const RECOVERY_NS: u64 = 3 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Pace {
    Quick,
    /// Twice what is safe.
    Steady,
    Stalled,
}

#[derive(Clone, Copy, Debug)]
struct Client {
    pace: Pace,
    reserved: u64,
    /// Without the encoded bytes.
    unread: u64,
    encoded: u64,
    /// All its pauses that it has not made up for, and the present one.
    paused_ns: u64,
    stalled_ns: u64,
    /// For how long it has not paused; the maximum if it never has since it had nothing to read.
    steady_ns: u64,
}

impl Client {
    const NEW: Client = Client {
        pace: Pace::Quick,
        reserved: 0,
        unread: 0,
        encoded: 0,
        paused_ns: 0,
        stalled_ns: 0,
        steady_ns: u64::MAX,
    };

    fn unsent(&self) -> u64 {
        self.unread + self.encoded
    }

    fn held(&self) -> u64 {
        self.reserved + self.unsent()
    }

    fn note_interval(&mut self, has_read: bool) {
        if has_read {
            self.stalled_ns = 0;
            self.steady_ns = self.steady_ns.saturating_add(CHECK_INTERVAL_NS);
        } else {
            self.stalled_ns += CHECK_INTERVAL_NS;
            self.paused_ns += CHECK_INTERVAL_NS;
            self.steady_ns = 0;
        }
        if self.steady_ns >= RECOVERY_NS {
            self.paused_ns = 0;
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
struct Asked {
    client: usize,
    bytes: u64,
    at: u64,
    number: u32,
}

struct Answers {
    budget: AnswerBudget<usize>,
    queue: AnswerQueue<usize, Asked>,
    config: Config,
    max_bytes: u64,
    allowance: u64,
    /// The most that a client has added at once since nobody held anything.
    largest: u64,
    clients: Vec<Client>,
    waiting: Vec<Asked>,
    begun: Vec<Asked>,
    requests: u32,
    now: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut answers = Answers::new(drill);
    while drill.next_step(STEPS) {
        drill.set_time(answers.now);
        let client = drill.below(answers.clients.len() as u64) as usize;
        match drill.below(40) {
            0 => answers.disconnect(client, drill),
            1..=3 => {
                let pace = drill.pick(&[Pace::Quick, Pace::Steady, Pace::Stalled, Pace::Stalled]);
                drill.note(|| format!("client {client} reads at the pace {pace:?}"));
                answers.clients[client].pace = pace;
            }
            4..=6 => answers.send_events(client, drill)?,
            7..=18 => answers.ask(client, drill)?,
            19..=31 => answers.build(drill)?,
            _ => (0..drill.pick(&[1, 1, 1, 4, 12])).try_for_each(|_| answers.tick(drill))?,
        }
        answers.check_accounts()?;
    }
    let refusals = [true, false].map(dropped_answer);
    let expected = [Error::AnswerTooLarge { took_effect: true }, Error::TooManyRequests];
    same("refusal-for-dropped-answer", refusals, expected)
}

impl Answers {
    fn new(drill: &mut Drill) -> Answers {
        let max_bytes = drill.magnitude(1 << 20..=1 << 36);
        let allowance = max_bytes / drill.pick(&[16, 64, 1_024]);
        let mut config = Config::new(id_of(0), 1, None, 0);
        config.max_waiting_requests = drill.pick(&[3, 10, 1_000]);
        drill
            .note(|| format!("the budget has {max_bytes} bytes, and each client {allowance} more"));
        Answers {
            budget: AnswerBudget::with_allowance(max_bytes, allowance),
            queue: AnswerQueue::new(&config),
            config,
            max_bytes,
            allowance,
            largest: 0,
            clients: vec![Client::NEW; drill.within(2..=7) as usize],
            waiting: Vec::new(),
            begun: Vec::new(),
            requests: 0,
            now: 0,
        }
    }

    fn held(&self) -> u64 {
        self.clients.iter().map(Client::held).sum()
    }

    fn is_small(&self, client: usize, bytes: u64) -> bool {
        self.clients[client].held() + bytes <= self.allowance
    }

    fn fits(&self, bytes: u64) -> bool {
        self.held() + bytes <= self.max_bytes || self.held() == 0
    }

    /// An answer that does not fit may still go ahead while much of the budget is free.
    fn is_too_large(&self, client: usize, bytes: u64) -> bool {
        !self.fits(bytes) && !self.is_small(client, bytes) && self.held() > self.max_bytes / 4 * 3
    }

    fn draw_bytes(&self, drill: &mut Drill) -> u64 {
        let most = drill.pick(&[self.allowance, self.max_bytes / 4, self.max_bytes * 5 / 4]);
        drill.within(1..=most)
    }

    fn resize(&mut self, client: usize, holding: Holding, before: u64, after: u64) {
        self.budget.resize(client, holding, before, after);
        self.note_resize(client, holding, before, after);
    }

    fn note_resize(&mut self, client: usize, holding: Holding, before: u64, after: u64) {
        let it = &mut self.clients[client];
        let bytes = match holding {
            Holding::Reserved => &mut it.reserved,
            Holding::Unread => &mut it.unread,
            Holding::Encoded => &mut it.encoded,
        };
        *bytes = *bytes - before + after;
        if it.unsent() == 0 {
            *it = Client { pace: it.pace, reserved: it.reserved, ..Client::NEW };
        }
        self.largest = if self.held() == 0 { 0 } else { self.largest.max(after) };
    }

    fn ask(&mut self, client: usize, drill: &mut Drill) -> Checked {
        self.requests += 1;
        let bytes = self.draw_bytes(drill);
        let asked = Asked { client, bytes, at: self.now, number: self.requests };
        drill.note(|| format!("client {client} asks for {bytes} bytes"));
        let is_small = self.is_small(client, bytes);
        let is_due = is_small || self.waiting.is_empty() && self.fits(bytes);
        let turn = self.queue.admit(&mut self.budget, client, bytes, asked, Time(self.now));
        let begins = matches!(turn, Some(Turn::Begin { .. }));
        require_of(begins || !is_due, "held-up-without-cause", &asked)?;
        require_of(!begins || is_small || self.waiting.is_empty(), "overtakes", &asked)?;
        self.waiting.push(asked);
        turn.map_or(Ok(()), |turn| self.take_turn(turn))?;
        at_most("waiting-requests", self.waiting.len(), self.config.max_waiting_requests)
    }

    fn take_turn(&mut self, turn: Turn<Asked>) -> Checked {
        let (Turn::Begin { request: asked, .. } | Turn::Refuse(asked)) = turn;
        let position = self.waiting.iter().position(|it| *it == asked);
        self.waiting.remove(position.ok_or_else(|| breach_by("request-revived", &asked))?);
        let Turn::Begin { reserved, .. } = turn else {
            let is_full = self.waiting.len() >= self.config.max_waiting_requests;
            let has_waited = self.now - asked.at >= self.config.request_timeout_ns / 4;
            return require_of(is_full || has_waited, "refused-without-cause", &asked);
        };
        same("reservation", reserved, asked.bytes)?;
        require_of(!self.is_too_large(asked.client, asked.bytes), "over-budget", &asked)?;
        self.note_resize(asked.client, Holding::Reserved, 0, reserved);
        self.begun.push(asked);
        Ok(())
    }

    /// The member answers a request. Writes since its estimate may have changed its size.
    fn build(&mut self, drill: &mut Drill) -> Checked {
        let Some(position) = drill.any(0..self.begun.len()) else { return Ok(()) };
        let Asked { client, bytes: reserved, .. } = self.begun.swap_remove(position);
        let other = self.draw_bytes(drill);
        let bytes = drill.pick(&[reserved, reserved, reserved, reserved / 2 + 1, other]);
        drill.note(|| format!("client {client} gets {bytes} bytes for {reserved} reserved ones"));
        self.resize(client, Holding::Reserved, reserved, 0);
        if !self.budget.keeps(client, reserved, bytes) {
            let is_due = bytes <= reserved || self.fits(bytes) || self.is_small(client, bytes);
            return require_of(!is_due, "answer-dropped", &bytes);
        }
        let is_unexpected = bytes > 4 * reserved + self.allowance;
        require_of(!(is_unexpected && self.is_too_large(client, bytes)), "answer-kept", &bytes)?;
        self.resize(client, Holding::Unread, 0, bytes);
        Ok(())
    }

    /// Events come without a request, and only their encoding can wait.
    fn send_events(&mut self, client: usize, drill: &mut Drill) -> Checked {
        let encoded = self.clients[client].encoded;
        let is_short = self.held() > self.max_bytes;
        if !self.budget.may_encode(client) {
            return require_of(is_short && encoded > 0, "events-held-up", &client);
        }
        require_of(!is_short || encoded <= 2 * self.allowance, "events-copied", &client)?;
        for _ in 0..drill.pick(&[1, 1, 8]) {
            let bytes = drill.within(1..=self.max_bytes / 4);
            drill.note(|| format!("client {client} gets {bytes} bytes of events"));
            self.resize(client, Holding::Encoded, 0, bytes);
        }
        Ok(())
    }

    fn disconnect(&mut self, client: usize, drill: &mut Drill) {
        drill.note(|| format!("client {client} loses its connection"));
        let Client { reserved, unread, encoded, .. } = self.clients[client];
        self.resize(client, Holding::Reserved, reserved, 0);
        self.resize(client, Holding::Unread, unread, 0);
        self.resize(client, Holding::Encoded, encoded, 0);
        self.queue.drop_abandoned(|asked| asked.client == client);
        self.waiting.retain(|asked| asked.client != client);
        self.begun.retain(|asked| asked.client != client);
    }

    fn tick(&mut self, drill: &mut Drill) -> Checked {
        self.now += CHECK_INTERVAL_NS;
        (0..self.clients.len()).for_each(|client| self.read(client));
        let evicted = self.budget.evictions(self.queue.waiting() > 0);
        drill.observe(&evicted);
        self.check_evictions(&evicted)?;
        for client in evicted {
            drill.mark("budgets-drill:evicted");
            self.disconnect(client, drill);
        }
        self.release()
    }

    fn read(&mut self, client: usize) {
        let it = self.clients[client];
        if it.unsent() == 0 {
            return;
        }
        let bytes = match it.pace {
            Pace::Quick => it.unsent().min(self.max_bytes / 8).max(it.unsent() / 4),
            Pace::Steady => it.unsent().div_ceil(READING_TIME_NS / CHECK_INTERVAL_NS / 2),
            Pace::Stalled => 0,
        };
        self.clients[client].note_interval(bytes > 0);
        let encoded = bytes.min(it.encoded);
        self.resize(client, Holding::Encoded, encoded, 0);
        self.resize(client, Holding::Unread, bytes - encoded, 0);
        self.budget.note_sent(client, bytes);
    }

    fn check_evictions(&self, evicted: &[usize]) -> Checked {
        let is_awaited = !self.waiting.is_empty();
        let spared = (0..self.clients.len()).filter(|it| !evicted.contains(it));
        let stalled =
            spared.map(|it| &self.clients[it]).filter(|it| it.stalled_ns >= LONG_PAUSE_NS);
        let is_urgent = self.held() >= 2 * self.max_bytes;
        let safe_pause = if is_urgent { URGENT_PAUSE_NS } else { SAFE_PAUSE_NS };
        for client in evicted.iter().map(|it| &self.clients[*it]) {
            require_of(client.paused_ns > safe_pause, "reader-evicted", client)?;
            let is_short = is_awaited || self.held() > self.max_bytes;
            require_of(is_short, "evicted-without-need", client)?;
            let is_largest = stalled.clone().all(|other| other.unsent() <= client.unsent());
            require_of(is_largest, "smaller-client-evicted", client)?;
        }
        let kept: u64 = stalled.map(Client::unsent).sum();
        let is_needed = is_awaited || self.held().saturating_sub(self.largest) > self.max_bytes;
        require_of(!is_needed || kept <= self.max_bytes / 2, "stalled-clients-stay", &kept)
    }

    fn release(&mut self) -> Checked {
        let before = self.clients.clone();
        for turn in self.queue.release(&mut self.budget, Time(self.now)) {
            if let Turn::Begin { request: asked, .. } = &turn
                && !self.is_small(asked.client, asked.bytes)
            {
                let is_patient =
                    |it: &&Asked| self.now - it.at < self.config.request_timeout_ns / 4;
                let comes_first = |other: &Asked| {
                    before[other.client].held() < before[asked.client].held()
                        && other.bytes <= asked.bytes
                };
                let is_unfair = self.waiting.iter().filter(is_patient).any(comes_first);
                require_of(!is_unfair, "greedy-client-first", asked)?;
            }
            self.take_turn(turn)?;
        }
        let would_fit = self.fits(self.waiting.iter().map(|asked| asked.bytes).sum());
        self.waiting.iter().try_for_each(|asked| {
            let is_due = would_fit || self.is_small(asked.client, asked.bytes);
            require_of(!is_due, "held-up-without-cause", asked)?;
            // Its client has to learn that it has had no effect.
            at_most("wait-for-memory", self.now - asked.at, self.config.request_timeout_ns - 1)
        })
    }

    fn check_accounts(&self) -> Checked {
        same("bytes-held", self.budget.held_bytes(), self.held())?;
        same("waiting-requests", self.queue.waiting(), self.waiting.len())?;
        let readers = (0..self.clients.len()).filter(|it| self.clients[*it].unsent() > 0);
        same("readers", Vec::from_iter(self.budget.readers()), readers.collect())?;
        let mut clients = self.clients.iter().enumerate();
        clients.try_for_each(|(at, it)| same("bytes-of-client", self.budget.held_by(at), it.held()))
    }
}
