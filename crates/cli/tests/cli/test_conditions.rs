//! Tests how `quorate test` varies the clock and the machine, and how it explains their failures.

use std::path::Path;
use std::process::Command;

use quorate_testing::{NotRun, need, need_programs, require};

use crate::common::{Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::{assert_same_run, script, text};

/// A folder with the program `tests`.
fn program() -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(&["cc"])?;
    let folder = Workdir::with("tests.c", include_str!("test_conditions.c"));
    let mut compiler = Command::new("cc");
    compiler.args(["-Wall", "-Werror", "tests.c", "-o", "tests"]).current_dir(folder.path());
    finish(&mut compiler, "").expect_code(0);
    Ok(folder)
}

fn program_and_zones() -> Result<Workdir, NotRun> {
    need("tzdata", Path::new("/usr/share/zoneinfo/Asia/Tokyo").exists())?;
    program()
}

fn campaign(folder: &Workdir, args: &str) -> Command {
    let mut command = folder.command(&format!("test --jobs 1 --from 1 {args}"));
    command.env_remove("TZ");
    command
}

#[track_caller]
fn assert_passes(folder: &Workdir, args: &str) {
    finish(&mut campaign(folder, &format!("--runs 11 {args}")), "").expect_code(0);
}

/// The test fails for this cause, and its failure replays. Shrinking it afterwards spares the runs
/// that measure its rate.
#[track_caller]
fn assert_cause(folder: &Workdir, test: &str, choice: &str, words: &str) {
    assert_cause_of(folder, &format!("--runs 300 -- ./tests {test}"), choice, words);
}

#[track_caller]
fn assert_cause_of(folder: &Workdir, args: &str, choice: &str, words: &str) {
    let args = format!("--format json --no-shrink {args}");
    let failure = finish(&mut campaign(folder, &args), "").expect_code(1).json_lines().remove(0);
    let repro = text(&failure, "repro");
    let shrunk = folder.run(&format!("shrink {repro}"));
    let mut causes =
        shrunk.stdout.lines().filter(|it| it.starts_with(&format!("cause    {choice}")));
    assert!(causes.any(|it| it.contains(words)), "{shrunk}");
    assert_same_run(folder.run(&format!("replay {repro}")));
}

#[test]
fn the_sound_twins_pass() {
    finish(&mut campaign(&require!(program()), "--runs 45 -- ./tests sound"), "").expect_code(0);
}

#[test]
fn the_last_days_of_a_month_are_named_and_can_be_left_out() {
    let folder = require!(program());
    assert_cause(&folder, "end_of_month", "date", "fails on the 29th to the 31st of a month");
    assert_cause(&folder, "tomorrow", "date", "fails on the last day of a month");
    assert_passes(&folder, "--leave-out date -- ./tests end_of_month");
}

#[test]
fn the_weekend_is_named_even_if_today_is_a_saturday() {
    let folder = require!(program());
    assert_cause(&folder, "weekend", "date", "fails on Saturdays and Sundays");
    let run = finish(&mut campaign(&folder, "--runs 22 --today 2033-01-15 -- ./tests weekend"), "");
    assert!(run.stdout.contains("fails on Saturdays and Sundays"), "{run}");
}

#[test]
fn dates_vary_only_within_the_life_of_a_certificate() {
    let folder = require!(program());
    assert_passes(&folder, "--leave-out date -- ./tests valid_for_a_day");
    assert_cause(&folder, "end_of_month_with_certificate", "date", "the 29th to the 31st");
}

#[test]
fn the_hours_after_midnight_are_named() {
    assert_cause(&require!(program()), "two_hours_ago", "time_of_day", "00:00 to 01:59 UTC");
}

#[test]
fn a_millisecond_a_second_and_a_day_begin_between_two_readings_in_a_row() {
    let folder = require!(program());
    assert_cause(
        &folder,
        "same_millisecond",
        "second_phase",
        "fails when a new millisecond begins",
    );
    assert_cause(&folder, "same_second", "second_phase", "fails when a new second begins");
    assert_cause(&folder, "same_day", "time_of_day", "passes 00:00 UTC");
}

#[test]
fn one_late_reading_among_a_thousand_is_found_in_a_few_runs() {
    let folder = require!(program());
    let args = "--runs 24 -- ./tests amid_a_log";
    assert_cause_of(&folder, args, "second_phase", "fails when a new millisecond begins");
}

#[test]
fn a_lone_thread_stalls_between_two_readings() {
    let folder = require!(program());
    assert_cause_of(&folder, "--runs 24 -- ./tests fresh", "stall", "over 3");
    assert_passes(&folder, "--margin 300ms -- ./tests fresh");

    require!(need_programs(&["/usr/bin/python3"]));
    folder.write("a.py", "from time import time\nassert -time() + time() < 0.3");
    finish(&mut campaign(&folder, "--no-shrink --runs 60 -- /usr/bin/python3 -I -S a.py"), "")
        .expect_code(1);
}

#[test]
fn a_generator_that_is_seeded_with_the_clock_varies() {
    assert_cause(&require!(program()), "seeded", "", "exact reading of the clock");
}

#[test]
fn the_side_of_utc_is_named_and_the_users_zone_stays() {
    let folder = require!(program_and_zones());
    assert_cause(&folder, "year_of_epoch", "time_zone", "fails west of UTC");
    assert_passes(&folder, "--env TZ=UTC -- ./tests year_of_epoch");
}

#[test]
fn a_change_of_daylight_saving_time_is_named() {
    assert_cause(&require!(program_and_zones()), "length_of_day", "date", "daylight saving time");
}

#[test]
fn one_processor_is_named_and_the_users_number_stays() {
    let folder = require!(program());
    assert_cause(&folder, "workers", "processors", "fails with one processor");
    assert_passes(&folder, "--processors 4 -- ./tests workers");
}

#[test]
fn computation_takes_time_on_a_slow_machine() {
    // A stall between its two readings would break it too.
    let args = "--runs 300 --leave-out stalls -- ./tests computation";
    assert_cause_of(&require!(program()), args, "speed", "an ordinary");
}

#[test]
fn a_bad_day_or_choice_is_refused() {
    require!(need_ptrace());
    let folder = Workdir::with("test.sh", "true");
    for flag in ["--today 2033-02-30", "--today 1970-01-01", "--today now", "--leave-out moon"] {
        folder.run(&format!("test {flag} -- true")).expect_code(2);
    }
    finish(folder.command("test -- true").env("QUORATE_TODAY", "soon"), "").expect_refusal();
}

#[test]
fn the_real_day_is_printed_and_no_new_file_lies_in_the_future() {
    require!(need_ptrace());
    let folder = Workdir::with("test.sh", "[ $(date +%s) -ge $(stat -c %Y test.sh) ]");
    let mut command = campaign(&folder, "--runs 3 --leave-out date -- sh test.sh");
    let run = finish(command.env_remove("QUORATE_TODAY"), "").expect_code(0);
    assert!(run.stderr.contains("on another day, add --today 2"), "{run}");
}

#[test]
fn a_resumed_campaign_and_a_later_shard_keep_the_first_day() {
    require!(need_ptrace());
    let folder = Workdir::with("test.sh", "[ $(date -u +%Y) = 2040 ]");
    let run = |args: &str| folder.run(&format!("test {args} --leave-out date -- sh test.sh"));
    run("--from 1 --runs 2 --shared all --wait 1ms --shard 1/2 --today 2040-05-05").expect_code(0);
    run("--from 1 --runs 2 --shared all --wait 1ms --shard 2/2").expect_code(0);
    run("--resume all/2").expect_code(0);
    let refusal = run("--resume all/2 --today 2040-05-06").expect_refusal();
    assert!(refusal.stderr.contains("the campaign counts from 2040-05-05"), "{refusal}");
}

#[test]
fn a_cluster_gets_another_order_of_listings_unless_it_leaves_that_out() {
    require!(need_ptrace());
    let file =
        "[faults]\n[nodes]\ncommand = 'cd /tmp; mkdir d; cd d; touch a b c d e f; ls -U | sort -c'";
    let folder = Workdir::with("cluster.toml", file);
    let run = folder.run("run cluster.toml --seed 4").expect_code(1);
    assert!(run.stdout.contains("listing_order: ") && !run.stdout.contains("file_tick"), "{run}");
    folder.write(
        "cluster.toml",
        &format!("leave_out = ['listing_order', 'file-tick', 'stalls']\n{file}"),
    );
    folder.run("run cluster.toml --seed 4").expect_code(0);
}

#[test]
fn the_order_of_listings_is_named_if_only_a_branch_varies_it() {
    require!(need_ptrace());
    let file = "[faults]\n[nodes]\nready = 'up'\ncommand = 'echo up; sleep 0.5; \
        cd /tmp; mkdir d; cd d; touch a b c d e f; ls -U | sort -c && sleep 999'";
    let folder = Workdir::with("cluster.toml", file);
    let run = folder.run("run cluster.toml --jobs 1 --from 3 --runs 2").expect_code(1);
    assert!(run.stdout.contains("listing_order: ") && !run.stdout.contains("file_tick"), "{run}");
}

#[test]
fn an_edited_margin_or_number_of_processors_is_refused() {
    require!(need_ptrace());
    let folder = Workdir::new();
    let run = folder.run("test --from 1 --runs 1 --format json --no-shrink -- false");
    let failure = run.expect_code(1).json_lines().remove(0);
    let stored = crate::common::read(&folder.join(text(&failure, "repro")));
    for (key, value) in [("margin_ns", i64::MAX), ("plain_processors", 4_000_000_000)] {
        let edited = stored.replace("plain_processors = 4", &format!("{key} = {value}"));
        folder.write("edited.toml", &edited);
        let refusal = folder.run("replay edited.toml").expect_code(2);
        assert!(refusal.stderr.contains(key), "{refusal}");
    }
}

#[test]
fn an_expiry_is_reported_with_its_day_only_if_it_is_near() {
    let folder = require!(script("[ $(date -u +%Y%m%d) -lt $1 ]"));
    let args = "--runs 40 -- sh test.sh 20330310";
    assert_cause_of(&folder, args, "date", "fails from 10 March 2033 on");
    assert_passes(&folder, "-- sh test.sh 20330601");
}

#[test]
fn the_clock_of_files_ticks_during_a_long_computation() {
    let touch_twice = ": > a; $1; : > b; [ b -nt a ]";
    let long = "f() { i=0; while [ $i -lt 100000 ]; do i=$((i + 1)); done; }";
    let folder = require!(script(&format!("{long}; {touch_twice}")));
    assert_cause_of(&folder, "--runs 40 -- sh test.sh :", "file_tick", "ticks of");
    assert_passes(&folder, "-- sh test.sh f");
}

#[test]
fn an_interpreter_stalls_just_before_its_first_sleep() {
    require!(need_programs(&["/usr/bin/python3"]));
    let folder = require!(script(""));
    let source = "import time
end, polls = time.monotonic() + 0.05, 0
while time.monotonic() < end: polls += 1; time.sleep(0.005)
assert polls";
    folder.write("a.py", source);
    finish(&mut campaign(&folder, "--no-shrink --runs 100 -- /usr/bin/python3 -I -S a.py"), "")
        .expect_code(1);
}
