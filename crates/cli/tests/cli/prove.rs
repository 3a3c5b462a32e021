//! Tests `quorate prove` with the real solvers.

use std::collections::BTreeSet;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use quorate_testing::{need_programs, require, seed, size};
use serde_json::{Value, json};

use crate::common::{Workdir, finish, quorate, run};

fn verdict(flags: &[&str], code: i32) -> Value {
    run([&["prove", "--format", "json"], flags].concat()).expect_code(code).json_lines().remove(0)
}

/// The mistakes of the models that check this, each with the name of its model first.
fn mistakes_of_models(checks: &str) -> Vec<(String, String)> {
    let text = |name: &Value| name.as_str().expect("a name").to_owned();
    let mut mistakes = Vec::new();
    for model in run(["model", "--format", "json"]).expect_code(0).json_lines() {
        if model["checks"] == checks {
            let names = model["mistakes"].as_array().expect("a list");
            mistakes.extend(names.iter().map(|name| (text(&model["model"]), text(name))));
        }
    }
    assert!(!mistakes.is_empty(), "no model of {checks} has a mistake");
    mistakes
}

#[test]
fn each_solver_proves_all_obligations() {
    require!(need_programs(&["z3", "cvc5"]));
    for solver in ["z3", "cvc5"] {
        let verdict = verdict(&["--solver", solver], 0);
        assert_eq!(verdict["outcome"], "proved");
        assert_eq!(verdict["proved"], verdict["obligations"]);
    }
}

#[test]
fn each_mistake_breaks_an_obligation_in_a_small_cluster_and_all_of_safety_are_among_them() {
    require!(need_programs(&["z3"]));
    let help = run(["prove", "--help"]).expect_code(0).stdout;
    let listed = help.lines().filter_map(|line| line.trim().strip_prefix("- ")?.split_once(':'));
    let mistakes = BTreeSet::from_iter(listed.map(|(name, _)| name));
    for (model, name) in mistakes_of_models("safety") {
        assert!(mistakes.contains(name.as_str()), "{model} has {name}");
    }
    // Each takes seconds, so `cargo test` plants every fifth, and the seed says which.
    let stride = size(5, 1);
    for mistake in mistakes.into_iter().skip(seed() as usize % stride).step_by(stride) {
        let verdict = verdict(&["--solver", "z3", "--jobs", "1", "--mistake", mistake], 1);
        assert_ne!(verdict["failed"]["counterexample"], json!([]), "{mistake}");
    }
}

#[test]
fn a_mistake_of_liveness_is_refused_with_the_model_that_finds_it() {
    for (model, name) in mistakes_of_models("liveness") {
        let refusal = run(["prove", "--mistake", &name]).expect_code(2).stderr;
        assert!(refusal.contains("the proof is about safety"), "{refusal}");
        assert!(refusal.contains(&format!("model {model} --mistake {name}")), "{refusal}");
    }
}

#[test]
fn a_second_vote_is_shown_as_one_step_by_either_solver() {
    require!(need_programs(&["z3", "cvc5"]));
    for solver in ["z3", "cvc5"] {
        let flags = ["prove", "--solver", solver, "--mistake", "votes-twice"];
        let text = run(flags).expect_code(1).stdout;
        for part in ["expected: a server votes once in a term", "Before:\n  n0: term ", "\nThen n"]
        {
            assert!(text.contains(part), "{part}: {text}");
        }
        let (_, facts) = text.split_once("The claim fails where:").expect("it names the facts");
        assert_eq!(facts.matches(" votes for n").count(), 2, "{text}");
    }
}

/// The picture in the page of the obligation that a mistake breaks.
fn picture(mistake: &str) -> Value {
    let workdir = Workdir::new();
    workdir.run(&format!("prove --solver z3 --mistake {mistake} --page p.html")).expect_code(1);
    let page = workdir.read("p.html");
    // Gzip in base64 begins like this.
    let packed = page.split(['<', '>']).map(str::trim).find(|text| text.starts_with("H4sI"));
    let packed = STANDARD.decode(packed.expect("the page has data")).expect("it is base64");
    let data: Value = serde_json::from_reader(GzDecoder::new(&packed[..])).expect("it is JSON");
    data["picture"].clone()
}

#[test]
fn the_page_has_two_frames_for_a_step_and_one_for_a_lemma() {
    require!(need_programs(&["z3"]));
    let step = picture("votes-twice");
    assert_eq!(step["frames"]["step"], json!([0, 1]));
    assert_eq!(step["violation"]["frame"], 1);
    assert_ne!(step["violation"]["members"], json!([]));

    let lemma = picture("joint-only-new");
    assert_eq!(lemma["frames"]["step"], json!([0]));
    let members = lemma["members"].as_array().expect("a list");
    assert!(members.iter().any(|states| states[0]["group"]["outgoing"] != json!([])), "{lemma}");
}

#[test]
fn an_obligation_that_takes_too_long_is_undecided() {
    require!(need_programs(&["z3"]));
    let verdict = verdict(&["--solver", "z3", "--solver-timeout", "1ms"], 3);
    assert_eq!(verdict["outcome"], "undecided");
    assert_ne!(verdict["undecided"], json!([]));
}

#[test]
fn without_a_solver_it_says_how_to_get_one_and_still_writes_the_queries() {
    let folder = Workdir::new();
    let prove = |flags: &[&str]| {
        let mut command = quorate();
        command.current_dir(folder.path()).env("PATH", folder.path()).arg("prove").args(flags);
        finish(&mut command, "")
    };
    let refusal = prove(&[]).expect_code(2).stderr;
    assert!(refusal.contains("z3 or cvc5") && refusal.contains("apt install z3"), "{refusal}");
    prove(&["--out", "queries"]).expect_code(0);

    require!(need_programs(&["z3"]));
    let query = folder.path().join("queries/vote-keeps-chose_once.smt2");
    assert_eq!(finish(Command::new("z3").arg(query), "").stdout, "unsat\n");
}

/// A folder with a copy of the proof as `--out` writes it, with one edit.
fn edited(old: &str, new: &str) -> Workdir {
    let workdir = Workdir::new();
    workdir.run("prove --out .").expect_code(0);
    let text = workdir.read("raft.proof");
    assert!(text.contains(old), "{old}");
    workdir.write("raft.proof", &text.replacen(old, new, 1));
    workdir
}

#[test]
fn a_copy_with_a_typo_gets_its_line_and_is_never_overwritten() {
    let workdir = edited("fixed zero: Term", "fixed zero: Trem");
    workdir.run("prove --out .").expect_code(0);
    let refusal = workdir.run("prove raft.proof").expect_code(2).stderr;
    assert!(refusal.contains("raft.proof: line 28: there is no sort 'Trem'"), "{refusal}");
}

#[test]
fn a_copy_without_a_condition_fails_in_a_small_cluster() {
    require!(need_programs(&["z3"]));
    let workdir = edited(" & (joint(L) -> majority(Q, outgoing(L)))", "");
    let text = workdir.run("prove raft.proof --solver z3").expect_code(1).stdout;
    assert!(text.contains("n0: term ") && !text.contains("assumes more"), "{text}");
}

#[test]
fn axioms_that_no_cluster_meets_prove_nothing() {
    require!(need_programs(&["z3", "cvc5"]));
    for (solver, axiom) in [("z3", "shorter(A, A)"), ("cvc5", "N = M"), ("z3", "!majority(Q, V)")] {
        let workdir = edited("axiom nearness", &format!("axiom bold: {axiom}\naxiom nearness"));
        let text =
            workdir.run(&format!("prove raft.proof --solver {solver}")).expect_code(1).stdout;
        for part in ["axioms have a model does not hold", "axiom bold, on line "] {
            assert!(text.contains(part), "{axiom}: {text}");
        }
    }
}
