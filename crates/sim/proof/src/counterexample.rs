//! Tells a counterexample as a cluster before and after one step.

use std::collections::BTreeSet;

use quorate_trace::replica::{Group, Replica, Role};

use crate::claim::Claim;
use crate::evaluation::{Bindings, Element, Interpretation};
use crate::formula::{Formula, Operator, Quantifier, Sort};
use crate::structure::Structure;

/// A small cluster that refutes an obligation.
#[derive(Debug)]
pub struct Counterexample {
    /// All of it in words.
    pub lines: Vec<String>,
    /// The servers before the step, or those of a lemma.
    pub before: Vec<Replica>,
    /// The step in words, and the servers after it. A lemma has none.
    pub step: Option<(String, Vec<Replica>)>,
    /// What is so where the claim fails.
    pub facts: Vec<String>,
    /// The servers for which the claim fails, if it is about servers.
    pub blamed: Vec<u32>,
}

/// `None` if the state does not refute the claim.
pub(crate) fn describe(
    claim: &Claim<'_>,
    before: &Structure<'_>,
    mut bindings: Bindings,
) -> Option<Counterexample> {
    let query = &claim.query;
    let after = before.after(&query.updates, &mut bindings);
    let is_given = query.given.iter().all(|given| before.holds(given, &mut bindings));
    let (bound, goal) = match &query.goal {
        Formula::Quantified(Quantifier::ForAll, bound, body) => (&bound[..], &**body),
        goal => (&[][..], goal),
    };
    if !is_given || !after.find(bound, goal, false, &mut bindings) {
        return None;
    }
    let indented = |line: String| format!("  {line}");
    let servers = 0..before.sizes.servers;
    let mut lines = vec![if claim.step.is_some() { "Before:" } else { "The cluster:" }.to_owned()];
    lines.extend(servers.clone().map(|server| indented(describe_server(before, server))));
    let mut step_and_servers = None;
    if let Some(step) = claim.step {
        let parameters = Vec::from_iter(step.parameters.iter().copied().map(Formula::Variable));
        // A parameter that the step does not use has no value, and its words do not name it.
        for parameter in &step.parameters {
            bindings.insert(0, (*parameter, 0));
        }
        let words = fill(&step.meaning, &parameters, before, &mut bindings);
        lines.push(format!("Then {words}."));
        step_and_servers = Some((words, replicas(&after)));
        let changed = servers.map(|it| (describe_server(before, it), describe_server(&after, it)));
        lines.extend(changed.filter(|(old, new)| old != new).map(|(_, new)| indented(new)));
    }
    let mut facts = Vec::new();
    // A lemma is about more than the servers have, such as any log that a leader has sent.
    for variable in goal.free_variables().into_iter().filter(|_| claim.step.is_none()) {
        let value = after.value(&Formula::Variable(variable), &mut bindings);
        facts.push(format!("{variable} is {}", name(&after, variable.sort(), value)));
    }
    collect_facts(goal, &after, &mut bindings, &mut facts);
    if !facts.is_empty() {
        lines.push("The claim fails where:".to_owned());
        lines.extend(facts.iter().cloned().map(indented));
    }
    let about = goal.free_variables().into_iter().filter(|it| it.sort() == Sort::Server);
    let about = about.map(|it| after.value(&Formula::Variable(it), &mut bindings) as u32);
    let blamed = BTreeSet::from_iter(about).into_iter().collect();
    Some(Counterexample { lines, before: replicas(before), step: step_and_servers, facts, blamed })
}

/// Adds what the symbols of a formula say at these values, as far as they have words.
fn collect_facts(
    formula: &Formula,
    state: &Structure<'_>,
    bindings: &mut Bindings,
    facts: &mut Vec<String>,
) {
    let Formula::Apply(operator, parts) = formula else { return };
    let fact = match operator {
        Operator::Symbol(symbol) => state.theory.symbol(*symbol).meaning.as_ref(),
        _ => None,
    };
    if let Some(meaning) = fact {
        let words = fill(meaning, parts, state, bindings);
        let fact = if state.holds(formula, bindings) { words } else { format!("not so: {words}") };
        if !facts.contains(&fact) {
            facts.push(fact);
        }
    }
    // If one alternative holds, the others do not matter.
    let is_alternative = *operator == Operator::Or && state.holds(formula, bindings);
    for part in parts {
        if !is_alternative || state.holds(part, bindings) {
            collect_facts(part, state, bindings, facts);
        }
    }
}

/// Replaces `{1}` by the first argument, and so on.
fn fill(
    words: &str,
    arguments: &[Formula],
    state: &Structure<'_>,
    bindings: &mut Bindings,
) -> String {
    arguments.iter().zip(1..).fold(words.to_owned(), |words, (argument, number)| {
        let value = state.value(argument, bindings);
        words.replace(&format!("{{{number}}}"), &name(state, state.theory.sort_of(argument), value))
    })
}

fn name(state: &Structure<'_>, sort: Sort, element: Element) -> String {
    match sort {
        Sort::Server => format!("n{element}"),
        Sort::Set => name_set(state, element),
        Sort::Log => name_log(state, element),
        Sort::Term | Sort::Bool => element.to_string(),
    }
}

fn members(state: &Structure<'_>, set: Element) -> impl Iterator<Item = Element> {
    (0..state.sizes.servers).filter(move |server| state.is("member", &[*server, set]))
}

fn name_set(state: &Structure<'_>, set: Element) -> String {
    let names = Vec::from_iter(members(state, set).map(|server| name(state, Sort::Server, server)));
    if names.is_empty() { "nobody".to_owned() } else { names.join(" ") }
}

fn name_group(state: &Structure<'_>, log: Element) -> String {
    let half = |which| name_set(state, state.get(which, &[log]));
    match state.is("joint", &[log]) {
        true => format!("{} | {}", half("voters"), half("outgoing")),
        false => half("voters"),
    }
}

/// The state has only the logs that matter, so a length is a rank among theirs.
fn length(state: &Structure<'_>, log: Element) -> usize {
    let shorter = (0..state.sizes.logs).filter(|other| state.is("shorter", &[*other, log]));
    shorter.map(|other| length(state, other) + 1).max().unwrap_or(0)
}

/// The prefixes of a log that the state has, but the empty one, each after its length.
fn prefixes(state: &Structure<'_>, log: Element) -> Vec<(usize, Element)> {
    let prefixes = (0..state.sizes.logs).filter(|other| state.is("prefix", &[*other, log]));
    let mut prefixes = Vec::from_iter(prefixes.map(|prefix| (length(state, prefix), prefix)));
    prefixes.sort_unstable();
    prefixes.split_off(1)
}

/// The term of each entry, and the voters that a change brings.
fn name_log(state: &Structure<'_>, log: Element) -> String {
    let mut entries = Vec::new();
    for (length, prefix) in prefixes(state, log) {
        let term = state.get("last", &[prefix]);
        entries.resize(length - 1, term.to_string());
        entries.push(match state.is("change", &[prefix]) {
            true => format!("{term}→({})", name_group(state, prefix)),
            false => term.to_string(),
        });
    }
    format!("[{}]", entries.join(" "))
}

fn describe_server(state: &Structure<'_>, server: Element) -> String {
    let of = |symbol| state.get(symbol, &[server]);
    let is = |symbol| state.is(symbol, &[server]);
    let log = of("log");
    let has_written = (of("saved_term"), of("disk")) == (of("term"), log);
    let disk = format!("term {} and {} on its disk", of("saved_term"), name_log(state, of("disk")));
    let Replica { vote, commit: committed, doubt, .. } = replica(state, server);
    let details = [
        Some(format!("term {}", of("term"))),
        is("leader").then(|| "leads".to_owned()),
        is("candidate").then(|| "stands".to_owned()),
        vote.map(|vote| format!("votes for {}", name(state, Sort::Server, vote as Element))),
        is("loyal").then(|| "is loyal".to_owned()),
        Some(format!("log {}", name_log(state, log))),
        (!has_written).then_some(disk),
        (committed > 0).then(|| format!("{committed} committed")),
        doubt.map(|doubt| format!("in doubt up to entry {doubt} and term {}", of("doubt_term"))),
        Some(format!("voters {}", name_group(state, log))),
    ];
    let details = Vec::from_iter(details.into_iter().flatten());
    format!("{}: {}", name(state, Sort::Server, server), details.join(", "))
}

fn replicas(state: &Structure<'_>) -> Vec<Replica> {
    (0..state.sizes.servers).map(|server| replica(state, server)).collect()
}

fn replica(state: &Structure<'_>, server: Element) -> Replica {
    let of = |symbol| state.get(symbol, &[server]);
    let log = of("log");
    let prefixes = prefixes(state, log);
    let longest = |is_it: &dyn Fn(Element) -> bool| {
        prefixes.iter().rfind(|(_, prefix)| is_it(*prefix)).map_or(0, |(length, _)| *length as u64)
    };
    let half = |which| members(state, state.get(which, &[log])).map(|it| it as u32).collect();
    let vote = (0..state.sizes.servers).find(|it| state.is("chose", &[of("term"), server, *it]));
    let [commit, doubt] = ["commit", "doubt"].map(|it| length(state, of(it)) as u64);
    let is_in_doubt = commit < doubt && state.get("last", &[log]) <= of("doubt_term");
    let mut replica = Replica {
        role: match (state.is("leader", &[server]), state.is("candidate", &[server])) {
            (true, _) => Role::Leader,
            (false, true) => Role::Candidate,
            (false, false) => Role::Follower,
        },
        term: of("term") as u64,
        vote: vote.map(|it| it as u32),
        durable: longest(&|prefix| state.is("prefix", &[prefix, of("disk")])),
        commit,
        group: Group {
            index: longest(&|prefix| state.is("change", &[prefix])),
            voters: half("voters"),
            outgoing: if state.is("joint", &[log]) { half("outgoing") } else { Vec::new() },
            learners: Vec::new(),
        },
        doubt: is_in_doubt.then_some(doubt),
        ..Replica::default()
    };
    let mut appended = 0;
    for (length, prefix) in prefixes {
        (appended..length).for_each(|_| replica.append(state.get("last", &[prefix]) as u64));
        appended = length;
    }
    replica
}
