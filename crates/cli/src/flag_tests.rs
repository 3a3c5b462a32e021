//! Holds the flags of all commands to one vocabulary.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Arg, Command};

use crate::args::grammar;

/// The flags that commands describe in words of their own: each with the names of its value, and
/// the meaning that these words have to share. Any other flag has the same help everywhere.
const VOCABULARY: &[(&str, &[&str], &str)] = &[
    ("clients", &["N"], "the number of clients"),
    ("consistency", &["LEVEL"], "the level that a history has to satisfy"),
    ("env", &["NAME", "NAME[=VALUE]"], "a variable that is stored with a test's run"),
    ("file", &["FILE"], "a Compose file"),
    ("for", &["DURATION"], "the real time after which the work stops"),
    ("input-format", &["FORMAT"], "the format of a history"),
    ("jobs", &["J"], "how many processors work"),
    ("keys", &["N"], "the number of keys"),
    ("known-failure", &["NAME"], "a failure that is only counted"),
    ("max-failures", &["N"], "the number of failures that ends a campaign"),
    ("memory", &["SIZE"], "the limit on memory"),
    ("mistake", &["NAME"], "a bug to plant"),
    ("model", &["MODEL"], "the workload of a history"),
    ("only", &["KIND"], "the only kind of checks"),
    ("out", &["DIR", "FILE"], "where the result goes"),
    ("page", &["FILE"], "where a page about the failure goes"),
    ("prefix", &["P"], "the prefix of the clients' keys"),
    ("resume", &["DIR"], "the campaign that goes on"),
    ("runs", &["N"], "the number of runs"),
    ("seed", &["S"], "the one seed of all random choices"),
    ("serve", &["ADDRESS"], "where a browser can step through states"),
    ("timeout", &["DURATION"], "the simulated time that a command may take"),
    ("verbose", &[], "the full summary"),
    ("without", &["FEATURES", "NAME"], "what is left out"),
    ("workload", &["COMMAND", "NAME"], "what the clients do"),
];

/// Their flags are etcd's.
const ETCD_COMMANDS: [&str; 3] = ["serve", "restore", "migrate"];
/// So many flags fit on the first screen of `-h`.
const MAX_COMMON_FLAGS: usize = 12;

/// Each command at any depth, by its words.
fn commands_below(parent: &Command) -> BTreeMap<String, &Command> {
    let mut all = BTreeMap::new();
    for command in parent.get_subcommands() {
        let name = command.get_name();
        all.insert(name.to_owned(), command);
        for (words, inner) in commands_below(command) {
            all.insert(format!("{name} {words}"), inner);
        }
    }
    all
}

fn shown_flags(command: &Command) -> BTreeMap<&str, &Arg> {
    let shown = command.get_arguments().filter(|it| !it.is_hide_set());
    shown.filter_map(|it| Some((it.get_long()?, it))).collect()
}

fn own_flags(root: &Command) -> Vec<(&str, &Arg)> {
    let own = commands_below(root).into_iter().filter(|it| !ETCD_COMMANDS.contains(&&*it.0));
    own.flat_map(|(_, command)| shown_flags(command)).collect()
}

#[test]
fn each_flag_conflicts_with_and_requires_only_flags_that_exist() {
    grammar().debug_assert();
}

#[test]
fn a_flag_has_one_meaning() {
    let root = grammar();
    let mut helps = BTreeMap::new();
    for (name, flag) in own_flags(&root) {
        let Some((_, values, meaning)) = VOCABULARY.iter().find(|it| it.0 == name) else {
            let first = *helps.entry(name).or_insert(flag.get_help());
            assert_eq!(flag.get_help(), first, "rename one --{name}, or add it to the vocabulary");
            continue;
        };
        let value = flag.get_value_names().filter(|_| flag.get_action().takes_values());
        let fits = value.map_or(values.is_empty(), |names| values.contains(&names[0].as_str()));
        assert!(fits, "--{name} is {meaning}, and cannot take {value:?}");
    }
}

#[test]
fn a_meaning_has_one_spelling() {
    let root = grammar();
    let mut names = BTreeMap::new();
    for (name, flag) in own_flags(&root) {
        let help = flag.get_help().expect("it is described").to_string();
        assert_eq!(name, *names.entry(help).or_insert(name));
        for alias in flag.get_visible_aliases().unwrap_or_default() {
            assert!(["node", "test-count"].contains(&alias), "--{alias} is not Maelstrom's");
        }
        assert!(
            !["duration", "explore", "json", "reruns", "seeds"].contains(&name),
            "--{name} is retired"
        );
    }
}

#[test]
fn etcd_client_takes_the_flags_of_stored_plans() {
    let line = "quorate etcd-client --endpoints a:1 --seed 1 --number 0 --clients 3 --timeout 3s";
    grammar().try_get_matches_from(line.split(' ')).expect("the flags are known");
}

#[test]
fn every_campaign_takes_runs_and_j() {
    let root = grammar();
    let commands = commands_below(&root);
    for name in ["test", "crash", "run", "maelstrom test", "sim"] {
        let flags = shown_flags(commands[name]);
        assert!(flags.contains_key("runs"), "{name}");
        assert_eq!(flags["jobs"].get_short(), Some('j'), "{name}");
    }
}

#[test]
fn rare_flags_stand_under_headings() {
    for (name, command) in commands_below(&grammar()) {
        let mut common = shown_flags(command);
        common.retain(|_, flag| flag.get_help_heading().is_none());
        assert!(common.len() <= MAX_COMMON_FLAGS, "{name}: {:?}", common.keys());
    }
}

#[test]
fn replay_takes_each_flag_of_run_that_is_not_about_the_campaign() {
    let root = grammar();
    let commands = commands_below(&root);
    let [run, sim, replay] = ["run", "sim", "replay"]
        .map(|it| BTreeSet::from_iter(shown_flags(commands[it]).into_keys()));
    assert_eq!(&(&run - &sim) - &replay, ["lcov", "pool"].into());
}
