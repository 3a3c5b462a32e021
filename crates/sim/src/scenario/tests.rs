//! Tests of the mistakes that are refused, and of their error messages.

use super::*;

fn refused(text: &str) -> String {
    Scenario::read("dir/x.toml", text).expect_err(text).to_string()
}

#[test]
fn the_shipped_scenarios_are_valid_and_found_by_name() {
    for (scenario, name) in Scenario::shipped().iter().zip(Scenario::shipped_names()) {
        assert_eq!(scenario.name(), name);
        assert_eq!(Scenario::find(name).as_ref(), Ok(scenario));
        assert!(!scenario.about().is_empty());
        assert!(scenario.must_reach().count() > 0, "{name} has nothing that it must reach");
    }
}

#[test]
fn an_unknown_scenario_is_refused_with_a_suggestion() {
    let error = |name: &str| Scenario::find(name).expect_err(name).to_string();
    assert!(error("swrm").contains("did you mean 'swarm'?"), "{}", error("swrm"));
    assert!(error("entirely-different").contains("give one of components, smoke, "));
    assert!(error("no/such/file.toml").starts_with("no/such/file.toml: the scenario cannot be"));
}

#[test]
fn an_error_names_file_line_column_and_remedy() {
    for (text, expected) in [
        ("", "dir/x.toml:1:1: the field 'about' is missing; add it"),
        (
            "about = ''\n[faults.crsh]\ncount = 1",
            "dir/x.toml:2:9: unknown field 'crsh'; did you mean 'crash'? (known here: crash, \
             power_loss, pause, partition, one_way, slow_link, noise, clock_jump, clock_drift, \
             slow_disk, write_error, sync_error, disk_full, bit_rot, misdirected_write, \
             misdirected_read, intercept, failed_read, bad_sector)",
        ),
        (
            "about = ''\n[phases]\nfault_time = '8x'",
            "dir/x.toml:3:14: '8x' is not what belongs here; write a duration in ns, us, ms, s, \
             min or h, like \"150ms\"",
        ),
        (
            "about = ''\n[phases]\nfault_time = 8",
            "dir/x.toml:3:14: 8 is not what belongs here; write a duration in ns, us, ms, s, min \
             or h, like \"150ms\"",
        ),
        (
            "about = ''\n[cluster]\n  members = [3, 0]",
            "dir/x.toml:3:13: a cluster of 0 members is not possible; give 1 to 9",
        ),
        (
            "about = ''\n[cluster]\nelection_timeout = '40ms'",
            "dir/x.toml:3:20: the election timeout 40 ms is less than two heartbeats of 30 ms: \
             followers would depose every leader; make it at least twice the heartbeat",
        ),
        (
            "about = ''\nmust_reach = ['crsh']",
            "dir/x.toml:2:15: there is no coverage point or count 'crsh'; did you mean 'crash'?",
        ),
        (
            "about = ''\n[cluster]\nmembers = 1\n[faults.partition]\ncount = 1\nlasts = '1s'",
            "dir/x.toml:4:9: a cluster of one member has no links, so no partition is possible; \
             remove this table, or give cluster.members at least 2",
        ),
        (
            "about = ''\n[faults.partition]\ncount = 1\nlasts = '1s'\nshapes = ['rng']",
            "dir/x.toml:5:11: unknown value 'rng'; did you mean 'ring'? (known here: one, \
             minority, halves, all, pair, bridge, ring)",
        ),
        (
            "about = ''\n[workload]\noperations = 10\nthink = '1ms..20ms'",
            "dir/x.toml:3:14: clients of 10 operations are done after 200 ms at the latest, long \
             before the faults end at 8 s; give more operations, or more time to think between them",
        ),
    ] {
        assert_eq!(refused(text), expected);
    }
}

#[test]
fn every_limit_of_a_value_is_checked() {
    for (text, part) in [
        ("[cluster]\nclients = 0", "without clients"),
        ("[cluster]\nheartbeat = '0ms'", "the heartbeat interval is too short"),
        ("[cluster]\nclient_timeout = '0s'", "client_timeout is too short"),
        ("[cluster]\nwal_segment = '1KiB'", "at least 4KiB"),
        ("[phases]\nfault_time = '2h'", "not a valid length"),
        ("[phases]\nevent_budget = 0", "no step"),
        ("[phases]\nfault_time = '1s..2s'", "a range is not possible here"),
        ("[workload]\noperations = 10000", "not possible"),
        ("[workload]\nkeys = 1", "at least two"),
        ("[workload]\nthink = '2s..1s'", "is empty"),
        ("[workload.weights]\nfly = 1", "unknown field 'fly'"),
        ("[floors]\noperations = 100000", "no run reaches"),
        ("[network]\nloss = '101%'", "at most 100%"),
        ("[disk]\nsync = '2h'", "too long"),
        ("[clocks]\noffset = '1h'", "at most 500s"),
        ("[clocks]\ndrift = '60%'", "half its speed"),
        ("[faults.slow_disk]\ncount = 1\nlasts = '1s'\nfactor = 1", "not slow"),
        ("[faults.crash]\ncount = 1\ndown = '1s'\ntimes = 0", "at least once"),
        ("[faults.disk_full]\ncount = 1\nlasts = '2h'", "too long"),
        ("[faults.bit_rot]\ncount = 1\nfiles = ['log']\nbits = '0..3'", "flips a few bits"),
        ("[faults.crash]\ncount = 5000\ndown = '1s'", "at most 1000"),
        ("[faults.clock_jump]\ncount = 1\nby = '10min'", "at most 500s"),
        ("[cluster]\nwal_segment = '2000MiB'", "at most 1024MiB"),
        ("[cluster]\nread_retry = '0us'", "read_retry is too short"),
        ("[swarm]\nintensity = []", "the list is empty"),
        ("[cluster]\nspares = 16", "too many nodes"),
        ("[membership]\ncount = 200", "no run has time for that many changes"),
        ("[membership]\ncount = 1\ngap = '2min'", "at most 60s"),
        ("[membership]\ncount = 1\nprojects = 'shrnk'", "did you mean 'shrink'?"),
        ("[transfers]\ncount = 1\nburst = 1000", "no run has time for that many changes"),
        ("[snapshots]\nevery = '0..5'", "cannot be 0 entries apart"),
        ("[snapshots]\nevry = 5", "did you mean 'every'?"),
        ("[triggers]\nshare = '20%'\nmoments = 'leader-electd'", "did you mean 'leader-elected'?"),
        (
            "[triggers]\nshare = '20%'\ntimes = '0..3'",
            "occurrences of a trigger point count from 1",
        ),
        ("[limits]\nentries_per_message = ['4', '0..4']", "lets nothing through"),
        ("[limits]\ninflight_messages = 0", "lets nothing through"),
        ("[limits]\nuncommitted_bytes = '1'", "a size in B, KiB, MiB or GiB"),
        ("[leases]\nshare = '100%'\nbound = '51%'", "at most 50%"),
        ("[leases]\nbound = '1%'", "'share' is missing"),
        ("[holders]\nclients = 1\nttl = '0..3'", "too long to expire within a run"),
        ("[holders]\nclients = 65\nttl = 1", "never judged"),
        ("[lockers]\ncount = '0..2'", "give 1 to 20"),
        ("[lockers]\nttl = 601", "too long to expire within a run"),
        ("[auth]\nchanges = 1001", "no run has time for that many changes"),
    ] {
        let text = format!("about = ''\n{text}");
        let error = refused(&text);
        assert!(error.contains(part), "{error}");
    }
    let none = "put get get-serializable get-back list list-serializable delete delete-range \
                compare-and-swap write-both read-both compact";
    let none: String = none.split_whitespace().map(|name| format!("{name} = 0\n")).collect();
    let error = refused(&format!("about = ''\n[workload.weights]\n{none}"));
    assert!(error.contains("all weights are 0"), "{error}");
}

#[test]
fn a_scenario_whose_file_name_cannot_name_a_directory_is_refused() {
    let error = Scenario::read(".hidden.toml", "about = 'x'").expect_err("no name");
    assert!(error.to_string().contains("'.hidden' is not a valid scenario name"), "{error}");
}

#[test]
fn all_mistakes_in_a_file_are_listed_in_its_order() {
    let text = "about = ''\n[cluster]\nmembers = 99\nwat = 3\n\n[nowhere]\nx = 1\n\n[network]\nloss = '200%'\n\n\
                [phases]\nfault_time = 'soon'\n";
    let found = mistakes(text);
    assert!(found.iter().map(|(line, _)| *line).eq([3, 4, 6, 10, 13]), "{found:?}");
}

/// The lines and texts of all mistakes of a scenario.
fn mistakes(text: &str) -> Vec<(usize, String)> {
    let Err(ScenarioError::Invalid(first)) = Scenario::read("wrong.toml", text) else {
        panic!("it is wrong")
    };
    let all = std::iter::once(&first).chain(&first.others);
    all.map(|error| (error.place.line, error.what.clone())).collect()
}

#[test]
fn a_conflict_with_a_default_points_at_the_written_value() {
    assert_eq!(mistakes("about = ''\n[phases]\nfault_time = '50m'")[0].0, 3);
}

#[test]
fn a_mistake_hides_no_other_and_causes_no_other() {
    let wrong_table = "about = ''\n[phases]\nfault_time=\"8\"\n[faults.prtition]\ncount = 3\nlasts = '1s'\n\
                       [cluster]\nmembers = 99\n";
    let missing = "[holders]\nclients = 1\n\n[quota]\n[faults.crash]\ncount = 'x'\ndown = 3\n\
                   [cluster]\nmembers = 99";
    let compared = "about = ''\n[workload]\noperations = 50\nthink = '1ms..200ms'\n[phases]\n\
                    fault_time = 5\n[cluster]\nclients = 100\n[floors]\noperations = 4000\n";
    let within_a_line = "about = 7\ncluster = { members = 99, clients = 5 }\nholders.clients = 1\n\
                         workload.keys = 1\n";
    for (text, expected) in [
        (wrong_table, &[(3, "'8'"), (4, "unknown field 'prtition'"), (8, "99 members")][..]),
        (
            missing,
            &[
                (1, "'ttl' is missing"),
                (1, "'about' is missing"),
                (4, "'share' is missing"),
                (4, "'files' is missing"),
                (6, "'x'"),
                (7, "3 is not"),
                (9, "99 members"),
            ],
        ),
        (compared, &[(6, "5 is not"), (8, "too many")]),
        (
            within_a_line,
            &[(1, "integer `7`"), (2, "99 members"), (3, "'ttl' is missing"), (4, "two of them")],
        ),
    ] {
        let found = mistakes(text);
        let is_expected = found.len() == expected.len()
            && found
                .iter()
                .zip(expected)
                .all(|(found, expected)| found.0 == expected.0 && found.1.contains(expected.1));
        assert!(is_expected, "{text}\n{found:#?}");
    }
}

#[test]
fn no_damaged_line_confuses_the_search_for_further_mistakes() {
    for (name, text) in SHIPPED {
        let lines: Vec<&str> = text.lines().collect();
        for (at, line) in lines.iter().enumerate().filter(|(_, line)| !line.starts_with('#')) {
            let entry = line.split(" = ").next().unwrap_or_default();
            for damaged in [
                "",
                "é",
                "[é]",
                "[[é]]",
                &format!("{entry} = {{ é = 'é' }}"),
                &line.replace('=', ".é ="),
            ] {
                let mut lines = lines.clone();
                lines[at] = damaged;
                let text = lines.join("\n");
                if let Err(ScenarioError::Invalid(error)) = Scenario::read(name, &text) {
                    let mut places = vec![&error.place];
                    places.extend(error.others.iter().map(|other| &other.place));
                    assert!(
                        places.iter().all(|place| place.line <= lines.len()),
                        "{text}\n{error}"
                    );
                    places.sort_by_key(|place| (place.line, place.column));
                    assert_eq!(places[0], &error.place, "{text}");
                }
            }
        }
    }
}
