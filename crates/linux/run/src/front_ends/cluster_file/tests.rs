//! One mistake gives one error, at its line, and doubtful files get warnings.

use std::path::Path;

use quorate_engine::campaign::Size;
use quorate_engine::campaign::subject::Describe as _;
use quorate_engine::document::DocumentError;
use quorate_engine::{Nanos, Seed, WorldTime};

use crate::Cluster;

const NODES: &str = "[nodes]\ncommand = 'x'";

/// In a text, `|` ends a line, and `NODES` stands for a whole table of nodes.
fn read(text: &str) -> Result<Cluster, DocumentError> {
    Cluster::from_text(Path::new("c.toml"), &text.replace('|', "\n").replace("NODES", NODES))
}

/// Each file has `«wrong→right»` where it is mistaken, and comes with a part of its error. That has
/// to be the only one and to point at the wrong text, and the right text has to be accepted.
#[rustfmt::skip]
const MISTAKES: &[(&str, &str)] = &[
    ("[nodes]|«comand→command» = 'x'", "did you mean 'command'?"),
    ("[group.a]|«cmd→command» = 'x'", "known here: count, command"),
    ("[«Nodes→nodes»]|command = 'x'", "did you mean 'nodes'?"),
    ("[«node→nodes»]|count = 3|command = 'x'", "below [nodes]"),
    ("[«group→group.a»]|command = 'x'", "below [group.NAME]"),
    ("«[[group]]→[group.a]»|command = 'x'", "below [group.NAME]"),
    ("«[[nodes]]→[nodes]»|command = 'x'", "write [nodes] with a `count`"),
    ("«→[nodes]|»command = 'x'|ready = 'up'", "below the header [nodes]"),
    ("«→check = 'true'|»NODES«|check = 'true'→»", "above the file's first header"),
    ("NODES|«→[clients]|»model = 'etcd'", "below the header [clients]"),
    ("[group.a]|command = 'x'|«→[nodes]|»disk_size = '1GiB'", "below [nodes]"),
    ("NODES|[«nodes.faults→faults».write_error]|count = 1", "begin its header with [faults"),
    ("[group.«A→a»]|command = 'x'", "cannot be a name"),
    ("[group.a]|«cuont→count» = 3|command = 'x'|[node.2]|command = 'y'", "'count'?"),
    ("[group.a]|command = 'x {b.address}'|[«gruop→group».b]|command = 'y'", "'group'?"),
    ("[nodes]|«count = 3→»|[group.a]|command = 'x'", "move its `count` into a group"),
    ("[nodes.«programs→program».a]|command = 'x'", "'program'?"),
    ("[nodes.program.a]|«comand→command» = 'x'", "'command'?"),
    ("[nodes]|program.a = «'x'→{ command = 'x' }»", "below [nodes.program.NAME]"),
    ("NODES|[node.«n0→0»]|command = 'y'", "give its number"),
    ("NODES|disk_size = «2→'2GiB'»", "GiB"),
    ("NODES|environment = { «'A=b' = ''→A = 'b'» }", "NAME = "),
    ("directory = '«missing→src»'|NODES", "there is no folder"),
    ("NODES|[clients]|count = 2|«comand→command» = 'c'", "'command'?"),
    ("NODES|[clients]|«modle→model» = 'kv'|operations = ['get']|command = 'c'", "'model'?"),
    ("NODES|[clients]|model = '«registr→register»'|operations = ['read']|command = 'c'", "'register'?"),
    ("NODES|[clients]|model = 'etcd'|protocol = '«event→events»'|command = 'c'", "'events'?"),
    ("NODES|[clients]|workload = '«lists→list-append»'|consistency = 'causal'|command = 'c'", "list-append"),
    ("NODES|[[triggered]]|fault = 'crash'|on = '«fsync→sync»'", "'sync'?"),
    ("NODES|[[triggered]]|fault = 'crash'|on = 'sync'|[[triggered]]|fault = 'pause'|on = '«recv→receive»'", "trigger point"),
    ("NODES|[[triggered]]|fault = '«kill→crash»'|on = 'sync'", "choose from crash"),
    ("NODES|[[triggered]]|before = '«truncat→truncate»'", "'truncate'?"),
    ("NODES|[[triggered]]|fault = 'sync_error'|before = '«write→sync»'", "write_error for any other"),
    ("NODES|[[triggered]]|on = 'sync'|«before→path» = 'write'", "both `on` and `before`"),
    ("NODES|[[triggered]]|«path→before» = 'write'", "has no path"),
    ("NODES|[[triggered]]|on = 'write'|path = '«{data}/log→log»'", "the end of the path"),
    ("NODES|[[triggered]]|«falt→fault» = 'crash'|on = 'sync'", "'fault'?"),
    ("NODES|[[triggered]]|fault = 'crash'|on = 'sync'|times = «0→1»", "counts from 1"),
    ("NODES|«[maelstrom]→[maelstrom]|workload = 'echo'»|rate = 1", "'workload' is missing"),
    ("NODES|[[«trigger→triggered»]]|fault = 'crash'|on = 'sync'", "[[triggered]]?"),
    ("NODES|[[«trigerred→triggered»]]|fault = 'crash'|on = 'sync'", "unknown field 'trigerred'"),
    ("NODES|[faults.pause]|count = 1|«down→lasts» = '1s'", "known here: count, lasts"),
    ("NODES|[faults.«restrat→restart»]|count = 1", "'restart'?"),
    ("NODES|[faults.reset]|count = «99999→9»", "at most 10000"),
    ("NODES|«[faults.bit_rot]|count = 1→»", "leave it out"),
    ("NODES|«[faults.stall]|count = 1→»", "remove this table"),
    ("«faults = ['reset']→[faults.reset]|count = 1»|NODES", "[faults.KIND]"),
    ("NODES|[«actions→actions.a»]|count = 1|command = 'y'", "below [actions.NAME]"),
    ("NODES|[actions.a]|«comand→command» = 'y'", "'command'?"),
    ("NODES|[actions.a]|kills = '«server→main»'", "choose from main"),
    ("NODES|[actions.a]|command = 'y'|«group = 'g'→»", "leave it out"),
    ("NODES|[actions.a]|fails_read = «0→1»", "count from 1"),
    ("NODES|[actions.a]|steps = [|{ down = '1s' },|{ «comand→command» = 'b' },|]", "'command'?"),
    ("NODES|[actions.a]|steps = [|{ down = '1s' },|{ command = '{«dta→data»}' },|]", "'data'?"),
    ("NODES|[actions.a]|[[actions.a.steps]]|kills = '«z→main»'", "choose from main"),
    ("[nodes]|command = 'x {size}'|[vary]|size = «5→[5]»", "[brackets]"),
    ("[nodes]|command = 'x {size}'|[vary]|size = [«→5»]", "at least one"),
    ("[nodes]|command = 'x {size}'|[«varry→vary»]|size = [1]", "'vary'?"),
    ("[nodes]|command = 'x {«adress→address»}'", "'address'?"),
    ("[nodes]|command = 'x \"{«adress→address»}:1\"'", "'address'?"),
    ("[nodes]|command = 'x {each:{«nmae→name»}}'", "'name'?"),
    ("[nodes]|command = \"jq '{«date→literal_date»}'\"", "write {literal_date}"),
    ("[nodes]|command = 'x /{«room→literal_room»}'", "write {literal_room}"),
    ("[nodes]|command = 'x {port}'«→|[vary]|port = [1]»", "add your own to [vary]"),
    ("NODES|environment.HOST = '{«adress→address»}'", "'address'?"),
    ("[group.web]|command = 'x {«wep→web».addresses}'", "'web.addresses'?"),
    ("[group.web]|command = 'x {web.«adress→address»}'", "'web.address'?"),
    ("NODES|[vary]|a = ['«{a}→b»']", "part of its own value"),
    ("NODES|[maelstrom]|«worklod→workload» = 'echo'", "'workload'?"),
];

#[test]
fn one_mistake_gives_one_error_at_its_line_and_its_remedy_works() {
    let choice = regex_lite::Regex::new("«([^→]*)→([^»]*)»").unwrap();
    for (file, expected) in MISTAKES {
        let error = read(&choice.replace_all(file, "$1")).expect_err(file);
        assert!(error.to_string().contains(expected), "{file}: {error}");
        assert_eq!(error.others, [], "{file}");
        let before = choice.replace_all(&file[..file.rfind('«').unwrap()], "$1");
        let before = format!("{before}{}", if file.contains("«|") { "|" } else { "" });
        let line = before.replace("NODES", "|").matches('|').count() + 1;
        assert_eq!(error.place.line, line, "{file}: {error}");
        read(&choice.replace_all(file, "$2")).expect(file);
    }
}

#[test]
fn independent_mistakes_are_reported_together() {
    let error = read("lenght = '1s'|year = 1|NODES|[[triggered]]|fault = 'crash'|on = 'x'");
    let error = error.unwrap_err();
    let lines = Vec::from_iter([&error].into_iter().chain(&error.others).map(|it| it.place.line));
    assert_eq!(lines, [1, 2, 7]);
}

fn warnings(command: &str) -> Vec<String> {
    let cluster =
        Cluster::from_text(Path::new("c.toml"), &format!("[nodes]\ncommand = '''{command} '''"));
    cluster.expect(command).warnings().iter().map(|it| it.what.clone()).collect()
}

#[test]
fn the_braces_of_other_programs_are_accepted_without_a_word() {
    for command in [
        "curl -w %{http_code} -w '%{time_total}' {address}",
        r#"awk '{print}' | sh -c "awk '{exit}'" "$(awk '{next}')""#,
        "jq '{key}' | xargs -I{} git show HEAD^{tree} # or {other}",
        "tool --format '{{range .Items}}{{.Name}}{{end}}' {{addresses}}",
        r#"data={data}; for name in a b; do echo "${data} ${name} ${other}"; done"#,
        r#"python3 -c "date = 1; i = 2; print(f'{date} {i}')""#,
        r#"x "$(y "it's" | (z) | awk '{next}')" "`y "it's" '{next}'`" '{next}'"#,
        r#"perl -e '$of{literal_id} = 1' ${HOME}{data} '{literal_name}'.format(name=1)"#,
        "cat <<END\nit's {state_of_mind}\nEND",
    ] {
        assert_eq!(warnings(command), [""; 0], "{command}");
    }
}

#[test]
fn braces_that_are_probably_mistakes_get_a_warning() {
    insta::assert_snapshot!(warnings(r#"x ${data} ${data} {{id}} {NAME} "{port}""#).join("\n"), @"
    ${data} is a variable of the shell, which nothing sets
    {{id}} gives the placeholder's value in a pair of braces
    {NAME} is not a placeholder, and stays as it is
    {port} is not a placeholder, and stays as it is
    ");
}

#[test]
fn a_placeholder_where_a_program_has_braces_gets_a_warning() {
    let command = r#"x '$of{id} $to->{data}' "'{count}'.format(a=1, count=2)" "$(y "{next}")""#;
    insta::assert_snapshot!(warnings(command).join("\n"), @"
    {id} after $of is replaced by its value
    {data} after $to is replaced by its value
    {count} is replaced by its value before `format` gets it
    {next} is not a placeholder, and stays as it is
    ");
}

#[test]
fn faults_that_never_strike_get_a_warning() {
    let file = "leave_out = ['reset']|NODES|[faults.reset]|count = 1|[faults.noise]|loss = '0%'";
    let lines = Vec::from_iter(read(file).unwrap().warnings().iter().map(|it| it.place.line));
    assert_eq!(lines, [4, 6]);
}

#[test]
fn restarts_resets_and_kills_have_tables_in_a_cluster_and_in_a_group() {
    let file = "[faults.restart]|count = 2|down = '1s'|[faults.reset]|count = 1|[group.a]|command = 'x'|\
                [group.b]|command = 'x'|faults.kill = { count = 1, lasts = '2s' }|\
                [actions.look]|group = 'a'|command = 'true'";
    let plan = read(file).unwrap().plan(Seed(1));
    assert_eq!(plan.size(), Size { faults: 4, changes: 1, operations: 0 });
    let mut actions =
        Vec::from_iter(plan.actions.iter().map(|it| it.describe(&plan.name_of(it.node))));
    actions.sort();
    insta::assert_snapshot!(actions.join("\n"), @"
    kill main of b: its program 'main' is killed and stays down for 2 s
    look of a: a command runs on its machine
    reset of a: its connections are reset
    restart of a: it is told to stop and stays down for 1 s
    restart of a: it is told to stop and stays down for 1 s
    ");
}

#[test]
fn a_name_of_the_user_is_not_taken_for_words_of_ours() {
    let text = "[group.db]|command = 'x'|[faults]|[actions.'log in db']|count = 1|command = 'y'";
    let cluster = read(text).unwrap();
    let action = (0..20).find_map(|seed| cluster.plan(Seed(seed)).actions.pop()).unwrap();
    assert_eq!(action.title("db"), "log in db of db");

    let error = read("[group.environment]|command = 'x \u{2013}port'").unwrap_err();
    assert!(error.what.contains("treats as a letter"), "{error}");
}

#[test]
fn a_trigger_point_is_described_by_what_the_node_does() {
    for (on, event) in [
        ("write", "writes to a file"),
        ("output", "prints a line"),
        ("output:leader", "prints a line that matches `leader`"),
    ] {
        let cluster = read(&format!("NODES|[[triggered]]|fault = 'crash'|on = '{on}'")).unwrap();
        let text = cluster.plan(Seed(1)).describe().join("\n");
        assert!(text.contains(&format!("the 1st time that any node {event}: crash")), "{text}");
    }
}

#[test]
fn a_plan_says_when_its_faults_end_only_if_that_cuts_one_short() {
    let cluster = read("length = '1s'|NODES|[faults.pause]|count = 1|lasts = '10ms'").unwrap();
    let mut plan = cluster.plan(Seed(1));
    plan.world.faults[0].at = WorldTime::ZERO;
    assert!(!plan.describe().concat().contains("end all faults"));
    plan.world.fault_time = Nanos::from_millis(5);
    assert!(plan.describe().concat().contains("at 0.005 s: end all faults that still last"));
}

#[test]
fn a_plan_without_an_end_is_refused() {
    let mut plan = read("length = '1s'|NODES").unwrap().plan(Seed(1));
    plan.world.fault_time = Nanos::from_nanos(i64::MAX as u64);
    assert!(plan.check().unwrap_err().what.contains("more than a year"));
}
