//! Ties the proof to `quorate-spec`, without a solver.
//!
//! Each step of a random run of the specification has to be a few steps of the proof, with the same
//! state afterwards. The axioms, the invariant and the lemmas have to be true of the real logs and
//! sets of that run, so they cannot contradict each other.

mod interpretation;

use quorate_spec::atomic::{Change, Group};
use quorate_spec::messages::{Messages, Mistake, Role, State, Step};

use self::interpretation::Interpretation;
use crate::Proof;
use crate::formula::{Formula, Operator, Quantifier, Variable};
use crate::structure::{Element, Structure};

/// The groups of a model, and the changes between them.
const SHAPES: [(&[Group], &[Change]); 6] = [
    (&[Group::of(0b111)], &[]),
    (&[Group::of(0b001), joint(0b110, 0b001), Group::of(0b110)], &[(0, 1), (1, 2)]),
    (&[Group::of(0b00111), joint(0b11100, 0b00111), Group::of(0b11100)], &[(0, 1), (1, 2)]),
    (&[Group::of(0b00111), Group::of(0b01111), Group::of(0b11111)], &[(0, 1), (1, 2)]),
    (&[Group::of(0b01111), Group::of(0b11111), Group::of(0b01110)], &[(0, 1), (0, 2)]),
    (
        &[Group::of(0b0111), Group::of(0b0011), joint(0b1100, 0b0111), Group::of(0b1100)],
        &[(0, 1), (0, 2), (2, 3)],
    ),
];

const fn joint(voters: u8, outgoing: u8) -> Group {
    Group { voters, outgoing }
}

/// A random run of the largest model with these groups.
struct Run {
    groups: &'static [Group],
    servers: usize,
    steps: Vec<(Step, State)>,
}

impl Run {
    fn all(mistake: Mistake, seeds: u64) -> impl Iterator<Item = Run> {
        (0..seeds).flat_map(move |seed| SHAPES.map(|shape| Run::draw(shape, mistake, seed)))
    }

    /// It prefers steps that make progress, or it would spend its four terms at once.
    fn draw((groups, changes): (&'static [Group], &[Change]), mistake: Mistake, seed: u64) -> Run {
        let model = Messages::new(4, 3, 3, groups, changes).with(mistake);
        let rarity = [2, 6, 20][seed as usize % 3];
        let mut steps: Vec<(Step, State)> = Vec::new();
        let mut random = seed;
        for _ in 0..30 + seed * 7 % 60 {
            let mut possible = Vec::new();
            model.steps(&steps.last().map_or(model.initial(), |last| last.1), |step, after| {
                let weight = match step {
                    Step::Stand { .. } | Step::Crash { .. } => 1,
                    Step::Propose { .. } => rarity / 2,
                    _ => 2 * rarity,
                };
                possible.extend(std::iter::repeat_n((step, after), weight));
            });
            // Knuth's linear congruential generator.
            random = random.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
            steps.extend(possible.get((random >> 33) as usize % possible.len().max(1)));
        }
        Run { groups, servers: model.servers(), steps }
    }

    /// The proof's state at the end, or the first step that the proof does not have.
    fn follow<'a>(&self, proof: &'a Proof) -> Result<Structure<'a>, Step> {
        let states = self.steps.iter().map(|(_, state)| state);
        let interpretation = Interpretation::new(&proof.theory, self.groups, self.servers, states);
        let mut state = interpretation.initial();
        let mut before = State::default();
        for (step, after) in &self.steps {
            let (server, names) = explanation(*step, &before, after);
            let agrees = interpretation.agrees_with(after);
            state = take_steps(&state, server.into(), &names, &agrees).ok_or(*step)?;
            before = *after;
        }
        Ok(state)
    }
}

/// The server that acts in a step of the specification, and the steps of the proof that it stands for.
fn explanation(step: Step, before: &State, after: &State) -> (u8, Vec<&'static str>) {
    let leads = |server: u8| after.servers[usize::from(server)].role == Role::Leader;
    let (server, mut names) = match step {
        Step::Stand { server, .. } => return (server, vec!["stand"]),
        Step::Vote { voter, .. } => (voter, vec!["vote"]),
        Step::Win { server, .. } => (server, vec!["win"]),
        Step::Propose { leader } => (leader, vec!["propose"]),
        Step::Change { leader, .. } => (leader, vec!["reconfigure"]),
        Step::Sync { leader } => (leader, vec!["sync"]),
        Step::Accept { follower, .. } => (follower, vec!["accept"]),
        Step::Learn { follower, .. } => (follower, vec!["learn"]),
        Step::Commit { leader, .. } if leads(leader) => (leader, vec!["advance"]),
        Step::Commit { leader, .. } => (leader, vec!["advance", "resign"]),
        Step::Ask { leader, .. } => (leader, vec!["ask"]),
        Step::Confirm { follower } => (follower, vec!["resign", "sync", "confirm"]),
        Step::Crash { server } => (server, vec!["crash"]),
    };
    if after.servers[usize::from(server)].term > before.servers[usize::from(server)].term {
        names.insert(0, "enter");
    }
    (server, names)
}

/// Searches for parameters with which a server's steps lead to a state that `agrees`.
fn take_steps<'a>(
    state: &Structure<'a>,
    server: Element,
    names: &[&str],
    agrees: &dyn Fn(&Structure<'_>) -> bool,
) -> Option<Structure<'a>> {
    let Some((name, later)) = names.split_first() else {
        return agrees(state).then(|| state.clone());
    };
    let step = state.theory.steps.iter().find(|step| step.name == *name).expect("it is a step");
    let sorts = Vec::from_iter(step.parameters[1..].iter().map(|it| it.sort()));
    state.sizes.tabulate(&sorts, <[Element]>::to_vec).into_iter().find_map(|others| {
        let values = [server].into_iter().chain(others);
        let bindings = &mut step.parameters.iter().copied().zip(values).collect();
        let is_enabled = step.guards.iter().all(|guard| state.holds(guard, bindings));
        let after = is_enabled.then(|| state.after(&step.updates, bindings))?;
        take_steps(&after, server, later, agrees)
    })
}

/// The same claim, with each premise tested as soon as its variables have values. A lemma with seven
/// parameters has billions of instances, and hardly any that meet its premises.
fn with_early_premises(claim: &Formula) -> Formula {
    let Formula::Quantified(Quantifier::ForAll, variables, body) = claim else {
        return claim.clone();
    };
    let Formula::Apply(Operator::Implies, parts) = &**body else { return claim.clone() };
    nest(variables.clone(), conjuncts(&parts[0]), &parts[1])
}

fn nest(mut unbound: Vec<Variable>, mut premises: Vec<&Formula>, conclusion: &Formula) -> Formula {
    if premises.is_empty() {
        return Formula::for_all(unbound, conclusion.clone());
    }
    let needs = |premise: &Formula| {
        Vec::from_iter(premise.free_variables().into_iter().filter(|it| unbound.contains(it)))
    };
    let next = premises.iter().position(|premise| needs(premise).is_empty()).unwrap_or(0);
    let premise = premises.remove(next);
    let bound = needs(premise);
    unbound.retain(|it| !bound.contains(it));
    let rest = nest(unbound, premises, conclusion);
    Formula::for_all(bound, Formula::apply(Operator::Implies, [premise.clone(), rest]))
}

fn conjuncts(formula: &Formula) -> Vec<&Formula> {
    match formula {
        Formula::Apply(Operator::And, parts) => parts.iter().flat_map(conjuncts).collect(),
        other => vec![other],
    }
}

#[test]
fn each_step_of_the_specification_is_one_of_the_proof() {
    let proof = Proof::new(None);
    let mut kinds = Messages::new(4, 3, 3, SHAPES[1].0, SHAPES[1].1).marks().map(|it| (it.0, 0));
    for run in Run::all(Mistake::None, 20) {
        assert_eq!(run.follow(&proof).err(), None, "of {:?}", run.steps);
        run.steps.iter().for_each(|(step, _)| kinds[step.mark()].1 += 1);
    }
    assert!(kinds.iter().all(|(_, taken)| *taken > 0), "{kinds:?}");
}

#[test]
fn the_axioms_the_invariant_and_the_lemmas_are_true_of_real_states() {
    let proof = Proof::new(None);
    for run in Run::all(Mistake::None, 3) {
        let state = run.follow(&proof).expect("the proof has its steps");
        for fact in &proof.theory.facts {
            let claim = with_early_premises(&fact.in_general());
            assert!(state.holds(&claim, &mut Vec::new()), "{} after {:?}", fact.name, run.steps);
        }
    }
}

#[test]
fn the_proof_lacks_a_step_of_each_mistaken_specification() {
    let proof = Proof::new(None);
    for (name, mistake) in Mistake::PLANTED {
        assert!(Run::all(mistake, 200).any(|run| run.follow(&proof).is_err()), "{name}");
    }
}
