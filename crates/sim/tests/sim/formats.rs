//! Tests that a stored schedule of each format opens, with the values that its seed has drawn.

use std::path::Path;

use quorate_sim::repro::load_steered;
use quorate_sim::schedule::{Format, Schedule};

/// A regression of each format, from 1 on.
const STORED: [&str; 8] = [
    "clock-set-back",
    "absent-while-another-leaves",
    "learner-blocks-the-only-candidate",
    "leader-with-hung-disk-stays",
    "rot-in-a-snapshot-that-is-loading",
    "late-copy-of-a-chunk-after-a-damaged-one",
    "run-ends-while-a-repair-is-written",
    "leader-gets-by-without-its-hung-reads",
];

/// The fields that the old formats lack.
const DRAWN: [&str; 5] = ["component", "disk_delays", "steps", "aftermath", "tuning"];

/// The schedule of a format, and the table that its file has.
fn stored(format: i64) -> (Schedule, toml::Table) {
    let file = format!("../../sim-scenarios/regressions/{}.toml", STORED[format as usize - 1]);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    let text = std::fs::read_to_string(&path).expect("it is part of the repository");
    let mut file: toml::Table = text.parse().expect("it is TOML");
    let Some(toml::Value::Table(table)) = file.remove("schedule") else { panic!("no schedule") };
    assert_eq!(table["format"].as_integer(), Some(format));
    (load_steered(&path).expect("it opens").0.plan, table)
}

#[test]
fn a_file_of_each_format_opens_with_what_its_seed_has_drawn() {
    let mut drawn = String::new();
    for format in 1..=8 {
        let (schedule, _) = stored(format);
        assert_eq!((schedule.format, schedule.check()), (Format::PRESENT, Ok(())));
        let mut table = toml::Table::try_from(&schedule).expect("it can be written");
        assert_eq!(table.clone().try_into(), Ok(schedule), "the present format draws nothing");
        table.retain(|field, _| DRAWN.contains(&field));
        drawn += &format!("# format {format}\n{table}\n");
    }
    insta::assert_snapshot!(drawn);
}

#[test]
fn an_old_file_with_a_field_of_the_present_format_is_refused() {
    let (_, mut table) = stored(8);
    table.insert("component".into(), "wal".into());
    let error = table.try_into::<Schedule>().expect_err("its seed would overwrite the field");
    assert_eq!(error.message(), "format 8 has no 'component': remove it, or set format = 9");
}

#[test]
fn impossible_settings_are_refused_with_a_remedy() {
    let (schedule, _) = stored(2);
    for (fields, expected) in [
        ("component = 'log'", "there is no component 'log': name one of "),
        ("steps = { limit = 0, unit_ns = 1, pause_ns = 1000 }", "steps.limit is 0"),
        ("disk_delays = { cached_ppm = 1000001 }", "give at most 1000000"),
        ("disk_delays.log = { share_ppm = 1, longest_ns = 0 }", "log.longest_ns of 0"),
        ("tuning = [{ chunk_bytes = 0 }]", "give at least 256"),
        ("aftermath.hung_disk = { prefers_leader = true, node = 50, part = 'reads' }", "names n50"),
        ("aftermath.aim = { states = ['asleep'] }", "there is no state 'asleep': name some of "),
        ("aftermath.aim = { rot = 1001 }", "give at most 1000"),
        ("aftermath.aim.last_copy = { keeper = 50, age = 0 }", "names n50"),
        ("aftermath.outsider = [{ node = 0, cut = [[1, 1]] }]", "name n0 at one of its ends"),
    ] {
        let mut table = toml::Table::try_from(&schedule).expect("it can be written");
        table.extend(fields.parse::<toml::Table>().expect("it is TOML"));
        let edited: Schedule = table.try_into().expect("it has the form of a schedule");
        let error = edited.check().expect_err(fields);
        assert!(error.contains(expected), "{error}");
    }
}
