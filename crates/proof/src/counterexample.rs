//! Tells a counterexample as a cluster before and after one step.

use crate::claim::Claim;
use crate::evaluation::{Bindings, Element, Interpretation};
use crate::formula::{Formula, Operator, Quantifier, Sort};
use crate::structure::Structure;

/// `None` if the state does not refute the claim.
pub(crate) fn describe(
    claim: &Claim<'_>,
    before: &Structure<'_>,
    mut bindings: Bindings,
) -> Option<Vec<String>> {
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
    if let Some(step) = claim.step {
        let parameters = Vec::from_iter(step.parameters.iter().copied().map(Formula::Variable));
        // A parameter that the step does not use has no value, and its words do not name it.
        for parameter in &step.parameters {
            bindings.insert(0, (*parameter, 0));
        }
        lines.push(format!("Then {}.", fill(&step.meaning, &parameters, before, &mut bindings)));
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
        lines.extend(facts.into_iter().map(indented));
    }
    Some(lines)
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

fn name_set(state: &Structure<'_>, set: Element) -> String {
    let members = (0..state.sizes.servers).filter(|server| state.is("member", &[*server, set]));
    let names = Vec::from_iter(members.map(|server| name(state, Sort::Server, server)));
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

/// The term of each entry, and the voters that a change brings.
fn name_log(state: &Structure<'_>, log: Element) -> String {
    let prefixes = (0..state.sizes.logs).filter(|other| state.is("prefix", &[*other, log]));
    let mut prefixes = Vec::from_iter(prefixes.map(|prefix| (length(state, prefix), prefix)));
    prefixes.sort_unstable();
    let mut entries = Vec::new();
    for (length, prefix) in prefixes.into_iter().skip(1) {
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
    let vote = (0..state.sizes.servers).find(|it| state.is("chose", &[of("term"), server, *it]));
    let committed = length(state, of("commit"));
    let doubt = length(state, of("doubt"));
    let is_in_doubt = committed < doubt && state.get("last", &[log]) <= of("doubt_term");
    let details = [
        Some(format!("term {}", of("term"))),
        is("leader").then(|| "leads".to_owned()),
        is("candidate").then(|| "stands".to_owned()),
        vote.map(|vote| format!("votes for {}", name(state, Sort::Server, vote))),
        is("loyal").then(|| "is loyal".to_owned()),
        Some(format!("log {}", name_log(state, log))),
        (!has_written).then_some(disk),
        (committed > 0).then(|| format!("{committed} committed")),
        is_in_doubt.then(|| format!("in doubt up to entry {doubt} and term {}", of("doubt_term"))),
        Some(format!("voters {}", name_group(state, log))),
    ];
    let details = Vec::from_iter(details.into_iter().flatten());
    format!("{}: {}", name(state, Sort::Server, server), details.join(", "))
}
