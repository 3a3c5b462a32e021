//! Jest, Vitest and Mocha. `.ci/test-runners` runs these with an old and a new version of each.

use std::collections::BTreeSet;

use quorate_testing::require;
use serde_json::{Value, json};

use super::project;
use super::selection::check_selection_in_node;
use crate::common::Workdir;
use crate::test_command::{assert_same_run, first_failure, summary, text};

const PACKAGE: (&str, &str) = ("package.json", r#"{"jest": {"testEnvironment": "node"}}"#);
const JEST: &str = "jest";
const VITEST: &str = "vitest run --globals";
const MOCHA: &str = "mocha";

const CART_FILE: &str = "test/cart.test.js";
const CART_TESTS: &str = r#"const assert = require("assert");
let items = [];
describe("cart", () => {
  it("starts empty", () => assert.strictEqual(items.length, 0));
  it("adds", () => assert.ok(items.push("tea")));
});"#;
const CART_FIX: &str = "beforeEach(() => { items = []; });";

/// Sound tests that would notice an adapter.
const WATCHFUL_FILE: &str = "test/watchful.test.js";
const WATCHFUL_TESTS: &str = r#"const assert = require("assert");
const fs = require("fs");
describe("surroundings", () => {
  const { openSync } = fs;
  const opened = [];
  (global.beforeAll || before)(() => {
    fs.openSync = (path, ...rest) => (opened.push(path), openSync(path, ...rest));
  });
  (global.afterAll || after)(() => { fs.openSync = openSync; });
  it("spies", () => assert.ok(!opened.join().includes("/quorate/tests")));
  it("starts a child", () => {
    const script = "process.env.NODE_OPTIONS + Object.keys(require.cache)";
    const output = require("child_process").execFileSync(process.execPath, ["-p", script]);
    assert.strictEqual(String(output), "--no-warnings\n");
  });
});"#;

/// It always fails, and shows a value of its import and then one of each generator.
const DRAWING_TEST: &str = r#"const { randomBytes, randomInt, randomUUID, generateKeyPairSync } = require("crypto");
const { random } = Math;
const early = random() + randomUUID() + randomInt(2);
it("draws", async () => {
  const key = generateKeyPairSync("ed25519").publicKey.export({ format: "jwk" }).x;
  const pooled = await require("util").promisify(randomBytes)(6);
  const values = [early, random(), randomBytes(6), pooled, randomInt(2 ** 47), randomUUID(), key];
  const short = (value) => require("crypto").createHash("md5").update(JSON.stringify(value)).digest("hex").slice(0, 8);
  throw new Error("drew " + values.map(short));
});"#;

/// `prefix` is what the framework puts before the titles of a test.
fn check_order(command: &str, prefix: &str) {
    let program = command.split(' ').next().expect("a word");
    let folder = require!(project(&[program], &[PACKAGE]));
    std::fs::create_dir(folder.join("test")).expect("a new folder");
    folder.write(CART_FILE, CART_TESTS);
    let failure = first_failure(&folder, &format!("-- {command}"));
    assert_eq!(text(&failure, "test"), format!("{prefix}cart > starts empty"));
    let cause = format!("fails after {prefix}cart > adds");
    assert_eq!(failure["causes"], json!([{"choice": "test-order", "text": cause}]));
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));

    folder.write(CART_FILE, &format!("{CART_TESTS}\n{CART_FIX}"));
    folder.write(WATCHFUL_FILE, WATCHFUL_TESTS);
    let twin = format!("test --from 1 --runs 6 --env NODE_OPTIONS=--no-warnings -- {command}");
    let passed = folder.run(&twin).expect_code(0);
    assert!(passed.stdout.contains("test_order"), "{passed}");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn jest_shows_a_polluter_and_passes_its_twin() {
    check_order(JEST, "");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn vitest_shows_a_polluter_and_passes_its_twin() {
    check_order(VITEST, "test/cart.test.js > ");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn vitest_keeps_the_order_of_a_sequential_block_however_that_is_spelled() {
    let steps = r#"let done = 0;
describe("steps", OPTIONS, () => {
  for (const step of [0, 1, 2, 3, 4]) it(`step ${step}`, () => expect(done++).toBe(step));
});"#;
    let folder = require!(project(&["vitest"], &[PACKAGE]));
    folder.write("tight.test.js", &steps.replace("OPTIONS", "{sequential:true}"));
    folder.write("quoted.test.js", &steps.replace("OPTIONS", r#"{ "sequential": true }"#));
    let passed = folder.run(&format!("test --from 1 --runs 6 -- {VITEST}")).expect_code(0);
    assert!(passed.stdout.contains("test_order"), "{passed}");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn mocha_shows_a_polluter_and_passes_its_twin() {
    check_order(MOCHA, "");
}

#[test]
#[ignore = "its runners are downloads; `.ci/run test-runners` runs it"]
fn no_framework_hides_a_failed_attempt() {
    // The comment makes a compiler's lines differ from the source's.
    let test = "globalThis.RETRY;\n/*\n*/\n\nit('warms up', () => {\n  \
        if (Math.random() < 0.6) throw new Error('too cold');\n});";
    let folder = require!(project(&["jest", "vitest", "mocha"], &[PACKAGE]));
    for (command, retry) in [
        ("mocha --retries 50", "RETRY"),
        ("vitest run --globals --retry 50", "RETRY"),
        ("env JEST_CIRCUS=1 jest", "RETRY; jest.retryTimes(50)"),
    ] {
        folder.write("a.test.js", &test.replace("RETRY", retry));
        let failure = first_failure(&folder, &format!("--no-shrink -- {command} a.test.js"));
        let message = text(&failure, "message");
        // Mocha 5 tells nobody of the error.
        let lacks_error = command.starts_with(MOCHA) && message.starts_with("warms up fails\n");
        assert!(lacks_error || message.contains("warms up fails: a.test.js:6:"), "{failure}");
        assert!(message.contains("has succeeded all the same"), "{failure}");
    }
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn mocha_is_judged_whatever_its_reporter_prints() {
    let folder = require!(project(&["mocha"], &[("test.js", "it.skip('waits', () => {});")]));
    let command = "--seed 1 --no-shrink --format json -- mocha --reporter json";
    assert_eq!(summary(&folder, &command.replace("--format json", ""), 3)["tests"], 0);

    folder.write("test.js", "it('adds', () => {\n  throw new Error('wrong sum');\n});");
    let failure = folder.run(&format!("test {command}")).expect_code(1).json_lines().remove(0);
    assert!(text(&failure, "message").starts_with("adds fails: test.js:2:"), "{failure}");

    // Older versions fail by themselves.
    let leak =
        "it('leaks', (done) => { Promise.reject(new Error('lost')); setTimeout(done, 5); });";
    folder.write("test.js", leak);
    let run = folder.run("test --seed 1 --no-shrink -- mocha --reporter json");
    assert!(run.stdout.contains("Error: lost") && !run.stdout.contains("passed:"), "{run}");
}

#[test]
#[ignore = "its runners are downloads; `.ci/run test-runners` runs it"]
fn forks_share_their_imports_and_draw_anew_even_if_a_script_sets_node_options() {
    let files = [PACKAGE, ("draws.test.js", DRAWING_TEST), ("test.sh", "mocha draws.test.js")];
    let folder = require!(project(&["jest", "vitest", "mocha"], &files));
    // With `nice` the script is simulated whole, so the same plan can run each framework.
    let failure = first_failure(&folder, "--no-shrink -- nice sh test.sh");
    let repro = folder.read(&format!("{}/repro.toml", text(&failure, "out")));
    for command in [MOCHA, JEST, VITEST] {
        folder.write("test.sh", &format!("NODE_OPTIONS=--no-warnings {command} draws.test.js"));
        let forks = [1, 2].map(|seed| {
            let path = format!("{}/fork.toml", text(&failure, "out"));
            folder.write(&path, &with_fork(&repro, seed));
            drawn_values(&folder, &path)
        });
        assert_eq!(forks[0][0], forks[1][0], "{command}");
        let distinct = BTreeSet::from_iter(forks.iter().flat_map(|values| &values[1..]));
        assert_eq!(distinct.len(), 12, "{command}: {forks:?}");
    }
}

/// The repro file with a branch at time zero, in which the kernel has other random bytes.
fn with_fork(repro: &str, seed: u32) -> String {
    let mut file: Value = toml::from_str(repro).expect("it is TOML");
    let plan = &mut file["schedule"];
    let mut conditions = plan["conditions"].clone();
    conditions["random"]["numbers"] = json!(seed);
    plan["branch"] = json!([{
        "at_ns": 0, "seed": "1", "think_ns": 0, "conditions": conditions, "scheduling": plan["scheduling"],
        "network": plan["world"]["network"], "disk": plan["world"]["disk"],
    }]);
    toml::to_string(&file).expect("it is a table")
}

fn drawn_values(folder: &Workdir, repro: &str) -> Vec<String> {
    let replay = folder.run(&format!("replay {repro} --no-search --format json"));
    let line = replay.json_lines().pop().unwrap_or_else(|| panic!("{replay}"));
    let (_, rest) =
        text(&line, "message").split_once("drew ").unwrap_or_else(|| panic!("{replay}"));
    rest.split_whitespace().next().expect("a word").split(',').map(str::to_owned).collect()
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn new_starts_vary_what_an_import_draws() {
    let test =
        "const isLucky = Math.random() < 0.5;\nit('hopes', () => require('assert').ok(isLucky));";
    let folder = require!(project(&["mocha"], &[("test.js", test)]));
    let failure = first_failure(&folder, "--no-shrink -- mocha");
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], ["hopes", "flaky"]);
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn jest_ends_although_a_test_leaves_a_server_for_its_worker_to_end() {
    let leak = "it('leaks', () => { require('net').createServer().listen(0); });";
    let timers =
        "it('fakes', () => { jest.useFakeTimers(); expect(jest.getTimerCount()).toBe(0); });";
    let folder =
        require!(project(&["jest"], &[PACKAGE, ("a.test.js", leak), ("b.test.js", timers)]));
    folder.run("test --from 1 --runs 4 --leave-out processors -- jest").expect_code(0);
}

#[test]
#[ignore = "needs Jest; .ci/test-runners runs it"]
fn jest_has_its_changed_and_its_failed_tests_chosen() {
    check_selection_in_node(JEST, "", ["cart isn&apos;t full"; 2]);
}

#[test]
#[ignore = "needs Vitest; .ci/test-runners runs it"]
fn vitest_has_its_changed_and_its_failed_tests_chosen() {
    let case = [CART_FILE, "cart &gt; isn&apos;t full"];
    check_selection_in_node(VITEST, &format!("{CART_FILE} > "), case);
}

#[test]
#[ignore = "needs Mocha; .ci/test-runners runs it"]
fn mocha_has_its_changed_and_its_failed_tests_chosen() {
    check_selection_in_node(MOCHA, "", ["cart", "isn&apos;t full"]);
}
