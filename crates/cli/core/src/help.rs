//! The help of the program as a whole.

use std::env;
use std::ffi::OsString;

use clap::{Arg, ArgAction, ColorChoice};

pub const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  a violation was found
  2  bad usage or input, or an internal error
  3  undecided: a limit was reached, too little was tested, or the work was interrupted
  4  a liveness violation: no answer was wrong, but the cluster did not recover in time";

/// The headings of flags that several commands have. A command's common flags have none, and so
/// come first.
pub mod heading {
    pub const FAILURES: &str = "Failures";
    pub const PROGRAMS: &str = "Programs and images";
    pub const REPORTING: &str = "Reporting";
    pub const SHARDS: &str = "Several machines";
}

/// The commands that most people need. `--help` has only these, and `--list` all.
const COMMON_COMMANDS: [&str; 9] =
    ["test", "crash", "run", "sim", "replay", "check", "view", "serve", "doctor"];
/// A command's `-h` has its flags without a heading, and these. Its `--help` has all.
const COMMON_FLAGS: [&str; 11] = [
    "changed", "failed", "for", "gdb", "images", "jobs", "junit", "runs", "strace", "until",
    "workload",
];
const LIST: &str = "list";

/// All commands, below their headings.
pub const GROUPS: [(&str, &[&str]); 4] = [
    (
        "Test a system",
        &[
            "test",
            "crash",
            "run",
            "maelstrom",
            "sim",
            "steer",
            "replay",
            "shrink",
            "pack",
            "model",
            "prove",
            "trace",
        ],
    ),
    ("Check a history", &["check", "record", "view", "verify", "convert", "generate"]),
    ("Operate the store", &["serve", "restore", "migrate", "store", "wal"]),
    ("Set up a machine, a shell or an editor", &["doctor", "completions", "schema"]),
];

/// The names of all commands.
pub fn commands() -> impl Iterator<Item = &'static str> {
    GROUPS.into_iter().flat_map(|(_, names)| names).copied()
}

/// The grammar, with the help for this command line. It groups the commands, since clap has headings
/// only for options.
pub fn grouped(grammar: clap::Command, line: &[OsString]) -> clap::Command {
    let lists_all = line.iter().any(|word| *word == *format!("--{LIST}"));
    let is_listed = |name: &&&str| lists_all || COMMON_COMMANDS.contains(name);
    let style = *grammar.get_styles().get_header();
    let bold = *grammar.get_styles().get_literal();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, names) in GROUPS {
        // A smaller program lacks some commands, and whole groups.
        let names = names.iter().filter(is_listed);
        let mut commands = names.filter_map(|name| shown_command(&grammar, name)).peekable();
        if commands.peek().is_some() {
            template += &format!("\n{style}{heading}:{style:#}\n");
        }
        for command in commands {
            let about = command.get_about().expect("it is described");
            template += &format!("  {bold}{:<11}{bold:#}  {about}\n", command.get_name());
        }
    }
    if !lists_all {
        template +=
            &format!("\nThese are the common commands. {bold}--{LIST}{bold:#} shows all.\n");
    }
    template += &format!("\n{style}Options:{style:#}\n{{options}}{{after-help}}");
    let list = Arg::new(LIST).long(LIST).action(ArgAction::HelpShort).help("List all commands");
    grammar.mut_subcommands(with_short_help).arg(list).help_template(template)
}

/// Leaves the rare flags out of `-h`.
fn with_short_help(command: clap::Command) -> clap::Command {
    command.mut_subcommands(with_short_help).mut_args(|flag| {
        let is_common = flag.get_help_heading().is_none()
            || flag.is_required_set()
            || flag.get_long().is_none_or(|name| COMMON_FLAGS.contains(&name));
        if is_common { flag } else { flag.hide_short_help(true) }
    })
}

fn shown_command<'a>(grammar: &'a clap::Command, name: &str) -> Option<&'a clap::Command> {
    grammar.find_subcommand(name).filter(|command| !command.is_hide_set())
}

/// Turns `quorate help sim` into `quorate sim --help`.
pub fn with_help_flag(mut line: Vec<OsString>) -> Vec<OsString> {
    if line.get(1).is_some_and(|word| word == "help") {
        line.remove(1);
        line.push("--help".into());
    }
    line
}

/// The help is colored before the arguments are parsed, so the option is looked up first.
pub fn color() -> ColorChoice {
    let words: Vec<_> = env::args_os().filter_map(|word| word.into_string().ok()).collect();
    let spaced = words.windows(2).filter(|pair| pair[0] == "--color").map(|pair| pair[1].as_str());
    let joined = words.iter().filter_map(|word| word.strip_prefix("--color="));
    match spaced.chain(joined).last() {
        Some("always") => ColorChoice::Always,
        Some("never") => ColorChoice::Never,
        _ => ColorChoice::Auto,
    }
}
