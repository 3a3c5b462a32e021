//! Decides which request comes next, and takes its answer.
//!
//! A *lane* sends one request at a time, from a queue of steps. The trials and the check use only the
//! first lane, and repeat a request that fails. Under the faults several lanes draw their work, and give
//! up what fails.
//!
//! | module | job |
//! | --- | --- |
//! | this one | the steps of each stage |
//! | `calls` | makes a step a request, and handles its answer |
//! | `reading` | which reads a round has, and their further pages |
//! | `judging` | ends the trials and the check |

mod calls;
mod judging;
mod reading;

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use quorate_engine::{Nanos, Stream, WorldTime};

pub(crate) use self::calls::NoAnswer;
use self::calls::Sent;
use super::check::Check;
use super::http::{Call, Url};
use super::ledger::{Item, Outcome, State};
use super::mismatch::Verdict;
use super::session::Session;
use super::snapshot::{Page, Snapshot};
use super::trials::{self, Lessons, TRIALS_OF_CHANGE};
use super::{Mistake, Requests};

/// Each round of reads shows all writes, so a long run would spend its time on those.
const MAX_ITEMS: usize = 400;
/// A change takes one of the latest so many writes, whose work a fault is likeliest to interrupt.
const RECENT_ITEMS: usize = 12;
const CHANGE_ONE_IN: u64 = 3;
/// Reads fill the caches that a write has to invalidate.
const READ_ONE_IN: u64 = 10;
/// The pause after a change is only for the totals, which the last round confirms.
const PAUSE_AFTER_CHANGE: Nanos = Nanos::from_secs(1);
const FIRST_RETRY: Nanos = Nanos::from_millis(500);
const MAX_RETRY: Nanos = Nanos::from_secs(30);

/// What a lane needs from the simulation.
#[derive(Debug)]
pub(crate) enum Action {
    Send(Call),
    Wait(Nanos),
    /// The pause between two operations under the faults.
    Think,
    /// It has no more steps in this stage.
    Rest,
}

/// Why a run cannot pass.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The user's requests are of no use as they are.
    Mistake(Mistake),
    /// A request has not worked again after the faults.
    Unavailable(String),
    Violation(Verdict),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Trials,
    Faults,
    Check,
}

#[derive(Clone, Debug)]
enum ScriptStep {
    Send(Errand),
    Wait(Nanos),
    /// Begins a round of reads.
    Look(Scope),
    /// The lists have shown the ids, so the reads of single items can follow.
    LookAtItems(Scope),
    EndLogin,
    Draw,
    /// A change has the footprint of its trials only if its write's own work was done, as theirs was.
    ChangeIfWhole {
        item: usize,
        change: usize,
    },
    TryChange(usize),
    NoteStart,
    NoteWrite(usize),
    NoteChange(usize),
    AddAbsentItems,
    Conclude,
    NoteLengths,
    Judge,
}

/// One request. The numbers are positions in [`Requests`] and in the ledger.
#[derive(Clone, Debug)]
enum Errand {
    Login(usize),
    Write(usize),
    Change {
        item: usize,
        change: usize,
    },
    /// `link` is where the page before has pointed.
    List {
        read: usize,
        link: Option<Url>,
    },
    Item {
        read: usize,
        item: usize,
        id: Option<String>,
    },
}

/// The items that a round asks for singly.
#[derive(Clone, Copy, Debug)]
enum Scope {
    None,
    One(usize),
    All,
}

#[derive(Clone, Debug, Default)]
struct Lane {
    steps: VecDeque<ScriptStep>,
    sent: Option<Sent>,
    /// Those of its present round.
    pages: Vec<Page>,
    /// A login begins without the old cookies, while other lanes still use those.
    login: Option<Session>,
}

#[derive(Clone, Debug)]
pub(crate) struct Script {
    requests: Arc<Requests>,
    stage: Stage,
    lanes: Vec<Lane>,
    session: Session,
    needs_login: bool,
    items: Vec<Item>,
    /// They stay the same after the trials, so checkpoints share them.
    lessons: Arc<Lessons>,
    /// The numbers of the requests that have shown nothing, and are no longer sent.
    unused: Unused,
    /// The statuses by which a read says that it lacks an item.
    statuses_of_absence: BTreeSet<(usize, u16)>,
    /// How long the trials and the check go on trying.
    timeout: Nanos,
    /// Since when they have, and their next pause.
    retry: Option<(WorldTime, Nanos)>,
    /// The length of each list when the check began, and the number of items then.
    lengths: (Vec<usize>, usize),
}

#[derive(Clone, Debug, Default)]
struct Unused {
    writes: BTreeSet<usize>,
    changes: BTreeSet<usize>,
    reads: BTreeSet<usize>,
}

impl Script {
    /// The first lane begins with the trials.
    pub(crate) fn new(requests: Arc<Requests>, timeout: Nanos) -> Script {
        let mut script = Script {
            lessons: Arc::new(Lessons::new(&requests)),
            requests,
            stage: Stage::Trials,
            lanes: vec![Lane::default()],
            session: Session::default(),
            needs_login: false,
            items: Vec::new(),
            unused: Unused::default(),
            statuses_of_absence: BTreeSet::new(),
            timeout,
            retry: None,
            lengths: (Vec::new(), 0),
        };
        script.lanes[0].steps = script.steps_of_trials().into();
        script
    }

    fn steps_of_trials(&self) -> Vec<ScriptStep> {
        let requests = &self.requests;
        let look = || ScriptStep::Look(Scope::None);
        let mut steps = self.steps_of_login();
        steps.extend([look(), ScriptStep::NoteStart]);
        for write in 0..requests.write.len() {
            steps.extend(vec![
                ScriptStep::Send(Errand::Write(write));
                trials::count(requests, write)
            ]);
            steps.extend([ScriptStep::Wait(requests.wait), look(), ScriptStep::NoteWrite(write)]);
        }
        for change in 0..requests.changes().count() {
            steps.extend([ScriptStep::TryChange(change), ScriptStep::Wait(PAUSE_AFTER_CHANGE)]);
            steps.extend([look(), ScriptStep::NoteChange(change)]);
        }
        steps.extend(self.writes().map(|write| ScriptStep::Send(Errand::Write(write))));
        steps.extend([ScriptStep::Wait(requests.wait), ScriptStep::AddAbsentItems]);
        steps.extend([ScriptStep::Look(Scope::All), ScriptStep::Conclude]);
        steps
    }

    fn steps_of_login(&self) -> Vec<ScriptStep> {
        let requests = (0..self.requests.login.len()).map(|it| ScriptStep::Send(Errand::Login(it)));
        requests.chain([ScriptStep::EndLogin]).collect()
    }

    fn writes(&self) -> impl Iterator<Item = usize> {
        (0..self.requests.write.len()).filter(|it| !self.unused.writes.contains(it))
    }

    /// From now on so many lanes draw their work. Returns those that have been resting.
    pub(crate) fn work_in(&mut self, count: usize) -> Vec<usize> {
        self.stage = Stage::Faults;
        self.lanes.resize_with(count.max(self.lanes.len()), Lane::default);
        let mut resting = Vec::new();
        for (number, lane) in self.lanes.iter_mut().enumerate() {
            let works = matches!(lane.steps.back(), Some(ScriptStep::Draw));
            if number < count && !works {
                resting.extend((lane.steps.is_empty() && lane.sent.is_none()).then_some(number));
                lane.steps.push_back(ScriptStep::Draw);
            } else if number >= count && works {
                lane.steps.pop_back();
            }
        }
        resting
    }

    /// The lanes only wait for their last answers.
    pub(crate) fn stop_work(&mut self) {
        self.lanes.iter_mut().for_each(|lane| lane.steps.clear());
    }

    /// A last write of each kind shows that the application works again, with its background work.
    pub(crate) fn begin_check(&mut self, now: WorldTime, timeout: Nanos) {
        self.stage = Stage::Check;
        self.timeout = timeout;
        self.retry = Some((now, FIRST_RETRY));
        let mut steps = VecDeque::from([ScriptStep::Look(Scope::None), ScriptStep::NoteLengths]);
        steps.extend(self.writes().map(|write| ScriptStep::Send(Errand::Write(write))));
        steps.extend([ScriptStep::Look(Scope::All), ScriptStep::Judge]);
        self.lanes[0] = Lane { steps, ..Lane::default() };
    }

    /// Takes the steps of a lane, until one needs the simulation.
    pub(crate) fn next(
        &mut self,
        lane: usize,
        now: WorldTime,
        chance: &mut Stream,
    ) -> Result<Action, Stop> {
        while let Some(step) = self.lanes[lane].steps.pop_front() {
            match step {
                ScriptStep::Send(errand) => match self.send(lane, errand, now)? {
                    Some(call) => return Ok(Action::Send(call)),
                    None => continue,
                },
                ScriptStep::Wait(time) => return Ok(Action::Wait(time)),
                ScriptStep::Draw if self.items.len() >= MAX_ITEMS => {}
                ScriptStep::Draw => {
                    let steps = self.draw(chance);
                    self.lanes[lane].steps.extend(steps.into_iter().chain([ScriptStep::Draw]));
                    return Ok(Action::Think);
                }
                ScriptStep::Look(scope) => self.look(lane, scope),
                ScriptStep::LookAtItems(scope) => self.look_at_items(lane, scope),
                ScriptStep::EndLogin => {
                    self.session.renew(self.lanes[lane].login.take().unwrap_or_default());
                }
                ScriptStep::ChangeIfWhole { item, change } => {
                    self.change_if_whole(lane, item, change)
                }
                ScriptStep::Conclude => self.conclude()?,
                ScriptStep::Judge => self.judge(now)?,
                ScriptStep::NoteLengths => self.note_lengths(),
                of_trials => self.take_step_of_trials(&of_trials, now),
            }
        }
        Ok(Action::Rest)
    }

    fn take_step_of_trials(&mut self, step: &ScriptStep, now: WorldTime) {
        let pages = std::mem::take(&mut self.lanes[0].pages);
        let lessons = Arc::make_mut(&mut self.lessons);
        let write_of = |change: usize| self.requests.write_of(self.requests.change(change));
        match *step {
            ScriptStep::NoteStart => lessons.note_start(pages),
            ScriptStep::NoteWrite(write) => lessons.note_write(write, &mut self.items, pages),
            ScriptStep::NoteChange(change) => {
                lessons.note_numbers(
                    write_of(change),
                    State::Changed(change),
                    TRIALS_OF_CHANGE,
                    pages,
                );
            }
            ScriptStep::TryChange(change) => {
                let items = self.unchanged_items(write_of(change));
                let items = items.into_iter().take(TRIALS_OF_CHANGE);
                self.do_first(
                    0,
                    items.map(|item| ScriptStep::Send(Errand::Change { item, change })),
                );
            }
            ScriptStep::AddAbsentItems => {
                for write in 0..self.requests.write.len() {
                    let model = self.unchanged_items(write).first().map(|it| &self.items[*it]);
                    let absent = model.map(|it| trials::absent_item(it, now));
                    self.items.extend(absent);
                }
            }
            _ => unreachable!("{step:?} is no step of the trials"),
        }
    }

    fn do_first(&mut self, lane: usize, steps: impl IntoIterator<Item = ScriptStep>) {
        let rest = std::mem::take(&mut self.lanes[lane].steps);
        self.lanes[lane].steps = steps.into_iter().chain(rest).collect();
    }

    /// The confirmed ones that may get a change. The newest is left out: SQLite would give its id to
    /// the next write, and a late deletion would then take that.
    fn unchanged_items(&self, write: usize) -> Vec<usize> {
        let own = || {
            self.items.iter().enumerate().filter(|it| it.1.write == write && it.1.is_confirmed())
        };
        let newest = own().map(|(_, it)| it.attempt.sent_at).max().unwrap_or(WorldTime::ZERO);
        let free = own().filter(|(_, it)| it.change.is_none() && it.attempt.ended_at <= newest);
        free.map(|(number, _)| number).collect()
    }

    fn draw(&mut self, chance: &mut Stream) -> Vec<ScriptStep> {
        if std::mem::take(&mut self.needs_login) {
            return self.steps_of_login();
        }
        let write = *chance.pick(&Vec::from_iter(self.writes()));
        let mut changes = self.requests.changes_of(write);
        changes.retain(|it| !self.unused.changes.contains(it));
        let items = self.unchanged_items(write);
        let recent = &items[items.len().saturating_sub(RECENT_ITEMS)..];
        if !changes.is_empty() && !recent.is_empty() && chance.below(CHANGE_ONE_IN) == 0 {
            let item = *chance.pick(recent);
            let change = *chance.pick(&changes);
            vec![ScriptStep::Look(Scope::One(item)), ScriptStep::ChangeIfWhole { item, change }]
        } else if chance.below(READ_ONE_IN) == 0 {
            vec![ScriptStep::Look(Scope::None)]
        } else {
            vec![ScriptStep::Send(Errand::Write(write))]
        }
    }

    fn change_if_whole(&mut self, lane: usize, item: usize, change: usize) {
        let pages = std::mem::take(&mut self.lanes[lane].pages);
        let seen = Snapshot::of(&pages);
        let own = &self.items[item];
        let check = Check::new(&self.requests, &self.lessons, &self.items, &seen);
        if own.change.is_none() && check.states_of(item).is_ok() {
            // After the change, no word may lead to the id any more.
            self.items[item].id = self.lessons.footprints[own.write].id_of(item, own, &seen);
            self.do_first(lane, [ScriptStep::Send(Errand::Change { item, change })]);
        }
    }

    /// The pause before the trials or the check try again. `None` if their time is over.
    fn next_pause(&mut self, now: WorldTime) -> Option<Nanos> {
        let (since, pause) = self.retry.unwrap_or((now, FIRST_RETRY));
        self.retry = Some((since, (pause * 2).min(MAX_RETRY)));
        let left = self.timeout.saturating_sub(now.since(since));
        (left > Nanos::ZERO).then(|| pause.min(left))
    }

    /// How many of the writes and changes in a span of time were confirmed, and how many not.
    pub(crate) fn attempts_between(&self, from: WorldTime, until: WorldTime) -> [u64; 2] {
        let changes = self.items.iter().flat_map(|it| &it.change).map(|(_, it)| it);
        let all = self.items.iter().map(|it| &it.attempt).chain(changes);
        let all = all.filter(|it| (from..until).contains(&it.sent_at));
        [Outcome::Confirmed, Outcome::Unconfirmed]
            .map(|outcome| all.clone().filter(|it| it.outcome == outcome).count() as u64)
    }
}
