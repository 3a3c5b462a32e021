//! Conflict-driven clause learning over the order of events.
//!
//! The solver always holds a total order that fits the dependencies and its own assignments. Its
//! caller looks for a clause that this order violates, and the solver changes the order or learns
//! why it cannot. So only the few clauses that matter are ever made, of the cubically many that a
//! history has. A backjump leaves the order as it is, so choices that had nothing to do with a
//! conflict need not be made again.

use std::collections::BTreeMap;

use super::graph::Node;
use super::topological_order::{Move, Order, Path};
use crate::hash_table::{Set, Table};

/// A statement that is true or false of an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Atom {
    /// The first event comes before the second.
    Before(Node, Node),
    /// The ambiguous read with this number returned the version with that number.
    ReadsFrom(u32, u32),
}

/// If the premise holds, then so does one of the alternatives. None of them holds at present.
#[derive(Debug)]
pub(super) struct Constraint {
    pub(super) premise: Option<Atom>,
    /// The solver tries `ReadsFrom` alternatives in this order.
    pub(super) alternatives: Vec<Atom>,
    /// The alternative that the times of the transactions suggest.
    pub(super) likely: Option<Atom>,
    /// The events of the transactions that it follows from.
    pub(super) support: Vec<Node>,
}

impl Constraint {
    pub(super) const fn new(alternatives: Vec<Atom>, support: Vec<Node>) -> Self {
        Self { premise: None, alternatives, likely: None, support }
    }
}

/// Events of transactions that have no valid order.
#[derive(Debug)]
pub(super) struct UnsatisfiableCore(pub(super) Vec<Node>);

/// Twice the number of a variable, plus 1 if it is negated.
type Literal = u32;
type ClauseId = u32;

#[derive(Clone, Debug, Default)]
struct Clause {
    literals: Vec<Literal>,
    /// The events and the other clauses that it follows from.
    support: Vec<Node>,
    antecedents: Vec<ClauseId>,
}

impl Clause {
    /// Stands in for a literal that would close a cycle with this path.
    fn exclude(&mut self, path: Path) {
        self.literals.extend(path.labels.iter().map(|literal| literal ^ 1));
        self.support.extend(path.nodes);
    }
}

#[derive(Clone, Copy, Debug)]
struct Assignment {
    literal: Literal,
    /// The number of decisions that it may rest on.
    level: u32,
    /// Its position on the trail, unless its level is 0.
    index: u32,
    reason: Option<ClauseId>,
}

#[derive(Debug)]
pub(super) struct Solver {
    pub(super) order: Order,
    /// Whether the dependencies include real time.
    has_real_time: bool,
    variables: Vec<(Atom, Option<Assignment>)>,
    numbers: Table<Atom, u32>,
    /// For each ambiguous read, the versions that it is assigned.
    sources: Table<u32, Vec<u32>>,
    /// The assigned literals above level 0.
    trail: Vec<Literal>,
    level: u32,
    /// Assigned literals whose consequences are not drawn yet.
    pending: Vec<Literal>,
    /// The literals, support and antecedents of all clauses, and where each of these parts ends.
    arena: Vec<u32>,
    bounds: Vec<usize>,
    /// The learned clauses that have a literal among their first two.
    watches: Table<Literal, Vec<ClauseId>>,
}

impl Solver {
    pub(super) fn new(order: Order, has_real_time: bool) -> Self {
        Self {
            order,
            has_real_time,
            variables: Vec::new(),
            numbers: Table::default(),
            sources: Table::default(),
            trail: Vec::new(),
            level: 0,
            pending: Vec::new(),
            arena: Vec::new(),
            bounds: vec![0],
            watches: Table::default(),
        }
    }

    /// About how much memory the variables and clauses take.
    pub(super) fn bytes(&self) -> u64 {
        let lists = self.watches.len() + self.sources.len();
        (96 * (self.variables.len() + lists) + 4 * self.arena.len() + 12 * self.bounds.len()) as u64
    }

    /// The version that an ambiguous read is taken to have returned.
    pub(super) fn source(&self, read: u32) -> Option<u32> {
        self.sources.get(&read)?.first().copied()
    }

    /// Makes one alternative true, or takes back an assignment that prevents this.
    pub(super) fn enforce(&mut self, constraint: Constraint) -> Result<(), UnsatisfiableCore> {
        self.order.prepare();
        let mut clause = Clause { support: constraint.support, ..Clause::default() };
        clause.literals.extend(constraint.premise.map(|premise| self.literal(premise) ^ 1));
        let mut possible = Vec::new();
        for atom in constraint.alternatives {
            match atom {
                Atom::Before(first, second) => match self.order.plan(first, second) {
                    Ok(change) => possible.push((self.cost(first, second, &change), atom)),
                    Err(path) => clause.exclude(path),
                },
                Atom::ReadsFrom(..) => match self.numbers.get(&atom).map(|number| 2 * number) {
                    Some(literal) if self.is_true(literal ^ 1) => clause.literals.push(literal),
                    _ => possible.push((i64::MIN, atom)),
                },
            }
        }
        let cheapest =
            possible.iter().min_by_key(|&&(cost, atom)| (Some(atom) != constraint.likely, cost));
        let mut result = match cheapest.map(|&(_, atom)| self.literal(atom)) {
            None => Err(clause),
            Some(literal) if possible.len() == 1 => {
                clause.literals.insert(0, literal);
                let reason = self.store(clause);
                self.assign(literal, Some(reason))
            }
            Some(literal) => {
                self.level += 1;
                self.assign(literal, None)
            }
        };
        while let Err(conflict) = result.and_then(|()| self.propagate()) {
            let learned = self.analyze(conflict)?;
            result = self.backjump(learned);
        }
        Ok(())
    }

    /// Of two choices the solver makes the one that disturbs the order less. Without real time such
    /// choices drift away from what a database can have done, so there the distance from the first
    /// order counts too.
    fn cost(&self, first: Node, second: Node, change: &Move) -> i64 {
        let distance = |position: fn(&Order, Node) -> u32| {
            i64::from(position(&self.order, first)) - i64::from(position(&self.order, second))
        };
        if self.has_real_time {
            distance(Order::position) * change.size() as i64
        } else {
            distance(Order::position) + distance(Order::initial_position)
        }
    }

    fn literal(&mut self, atom: Atom) -> Literal {
        if let Atom::Before(first, second) = atom
            && first > second
        {
            return self.literal(Atom::Before(second, first)) ^ 1;
        }
        2 * *self.numbers.entry(atom).or_insert_with(|| {
            self.variables.push((atom, None));
            self.variables.len() as u32 - 1
        })
    }

    /// The atom that a literal makes true.
    fn atom(&self, literal: Literal) -> Option<Atom> {
        match (self.variables[literal as usize / 2].0, literal % 2) {
            (atom, 0) => Some(atom),
            (Atom::Before(first, second), _) => Some(Atom::Before(second, first)),
            (Atom::ReadsFrom(..), _) => None,
        }
    }

    fn is_true(&self, literal: Literal) -> bool {
        self.variables[literal as usize / 2].1.is_some_and(|it| it.literal == literal)
    }

    fn assignment(&self, literal: Literal) -> Assignment {
        self.variables[literal as usize / 2].1.expect("the literals of a reason are assigned")
    }

    fn store(&mut self, mut clause: Clause) -> ClauseId {
        clause.support.sort_unstable();
        clause.support.dedup();
        for part in [clause.literals, clause.support, clause.antecedents] {
            self.arena.extend(part);
            self.bounds.push(self.arena.len());
        }
        (self.bounds.len() / 3 - 1) as ClauseId
    }

    /// The literals, the support and the antecedents of a clause.
    fn parts(&self, clause: ClauseId) -> [&[u32]; 3] {
        let bounds = &self.bounds[3 * clause as usize..];
        [0, 1, 2].map(|part| &self.arena[bounds[part]..bounds[part + 1]])
    }

    /// The other literals of the clause that implies one.
    fn premises(&self, reason: ClauseId, implied: Literal) -> impl Iterator<Item = Literal> {
        self.parts(reason)[0].iter().copied().filter(move |&literal| literal != implied)
    }

    /// Makes a literal true, or returns a clause that is false.
    fn assign(&mut self, literal: Literal, reason: Option<ClauseId>) -> Result<(), Clause> {
        let result = match self.atom(literal) {
            _ if self.is_true(literal ^ 1) => {
                Err(Path { nodes: Vec::new(), labels: vec![literal ^ 1] })
            }
            Some(Atom::Before(first, second)) => self.order.add(first, second, literal),
            Some(Atom::ReadsFrom(read, version)) => {
                self.sources.entry(read).or_default().push(version);
                Ok(())
            }
            None => Ok(()),
        };
        if let Err(path) = result {
            let reason = reason.expect("only possible literals are decided");
            let literals = self.premises(reason, literal).collect();
            let mut conflict = Clause { literals, support: Vec::new(), antecedents: vec![reason] };
            conflict.exclude(path);
            return Err(conflict);
        }
        let is_fact = reason.is_some_and(|reason| {
            self.premises(reason, literal).all(|premise| self.assignment(premise).level == 0)
        });
        let (level, index) = (if is_fact { 0 } else { self.level }, self.trail.len() as u32);
        self.variables[literal as usize / 2].1 = Some(Assignment { literal, level, index, reason });
        self.trail.extend((!is_fact).then_some(literal));
        self.pending.push(literal);
        Ok(())
    }

    /// Unit propagation on the learned clauses, with two watched literals.
    fn propagate(&mut self) -> Result<(), Clause> {
        while let Some(literal) = self.pending.pop() {
            let falsified = literal ^ 1;
            let Some(mut watching) = self.watches.remove(&falsified) else { continue };
            let mut result = Ok(());
            watching.retain(|&clause| {
                let (first, end) =
                    (self.bounds[3 * clause as usize], self.bounds[3 * clause as usize + 1]);
                self.order.work += 1;
                if self.arena[first] == falsified {
                    self.arena.swap(first, first + 1);
                }
                if result.is_err() || self.is_true(self.arena[first]) {
                    return true;
                }
                let Some(open) = (first + 2..end).find(|&it| !self.is_true(self.arena[it] ^ 1))
                else {
                    result = self.assign(self.arena[first], Some(clause));
                    return true;
                };
                self.arena.swap(first + 1, open);
                self.watches.entry(self.arena[first + 1]).or_default().push(clause);
                false
            });
            self.watches.insert(falsified, watching);
            result?;
        }
        Ok(())
    }

    /// Resolves a false clause until one literal of its highest level is left (the first unique
    /// implication point). The literals of the result are sorted from the latest to the earliest.
    fn analyze(&mut self, mut clause: Clause) -> Result<Clause, UnsatisfiableCore> {
        let mut by_index = BTreeMap::new();
        loop {
            self.order.work += 4 * clause.literals.len() as u64;
            for assignment in clause.literals.drain(..).map(|literal| self.assignment(literal)) {
                match assignment.level {
                    0 => clause.antecedents.extend(assignment.reason),
                    _ => drop(by_index.insert(assignment.index, assignment)),
                }
            }
            let Some((_, latest)) = by_index.pop_last() else { return Err(self.core(clause)) };
            if by_index.last_key_value().is_none_or(|(_, next)| next.level < latest.level) {
                let all = std::iter::once(&latest).chain(by_index.values().rev());
                clause.literals.extend(all.map(|assignment| assignment.literal ^ 1));
                return Ok(clause);
            }
            let reason = latest.reason.expect("a decision is the earliest literal of its level");
            clause.antecedents.push(reason);
            clause.literals.extend(self.premises(reason, latest.literal));
        }
    }

    /// Takes back assignments until a learned clause implies its first literal.
    fn backjump(&mut self, learned: Clause) -> Result<(), Clause> {
        let (first, second) = (learned.literals[0], learned.literals.get(1).copied());
        self.level = second.map_or(0, |literal| self.assignment(literal).level);
        self.pending.clear();
        while let Some(&literal) = self.trail.last()
            && self.assignment(literal).level > self.level
        {
            self.trail.pop();
            self.variables[literal as usize / 2].1 = None;
            match self.atom(literal) {
                Some(Atom::Before(first, second)) => self.order.remove(first, second, literal),
                Some(Atom::ReadsFrom(read, version)) => {
                    self.sources.entry(read).or_default().retain(|&other| other != version);
                }
                None => {}
            }
        }
        let clause = self.store(learned);
        for literal in second.into_iter().flat_map(|second| [first, second]) {
            self.watches.entry(literal).or_default().push(clause);
        }
        self.assign(first, Some(clause))
    }

    /// Collects the support of the empty clause.
    fn core(&self, empty: Clause) -> UnsatisfiableCore {
        let Clause { support: mut events, antecedents: mut open, .. } = empty;
        let mut visited = Set::default();
        while let Some(clause) = open.pop() {
            if visited.insert(clause) {
                let [literals, support, antecedents] = self.parts(clause);
                events.extend(support);
                open.extend(antecedents);
                let facts = literals.iter().filter(|&&literal| self.is_true(literal ^ 1));
                let facts =
                    facts.map(|&literal| self.assignment(literal)).filter(|it| it.level == 0);
                open.extend(facts.filter_map(|fact| fact.reason));
            }
        }
        UnsatisfiableCore(events)
    }
}
