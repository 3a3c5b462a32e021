//! `quorate test` varies the orders that Java leaves open, and keeps all that it promises.

use std::process::Command;

use quorate_testing::{NotRun, need_programs, require};

use crate::common::{Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::{assert_same_run, first_failure, text};

const SOURCE: &str = include_str!("Orders.java");
/// The JIT compiler would take more time than it saves.
const JAVA: &str = "--today 2030-01-01 -- java -Xint -cp . Orders";

fn compiled() -> Result<Workdir, NotRun> {
    need_ptrace()?;
    need_programs(&["java", "javac"])?;
    let folder = Workdir::new();
    folder.write("Orders.java", SOURCE);
    let arguments = ["-J-XX:TieredStopAtLevel=1", "Orders.java"];
    finish(Command::new("javac").args(arguments).current_dir(folder.path()), "").expect_code(0);
    Ok(folder)
}

#[test]
fn the_deciding_iteration_is_named_among_many() {
    let folder = require!(compiled());
    let failure = first_failure(&folder, &format!("{JAVA} flaky"));
    let line = SOURCE.lines().position(|it| it.ends_with("// deciding")).unwrap() + 1;
    let causes = failure["causes"].as_array().unwrap();
    assert_eq!(Vec::from_iter(causes.iter().map(|it| text(it, "choice"))), ["hash-order"]);
    let expected = format!("order of the HashSet at Orders.java:{line} (Orders.main)\"");
    assert!(causes[0].to_string().contains(&expected), "{failure}");

    let out = text(&failure, "out");
    let reversed = "orders: [[6, 5, 4, 3, 2, 1], [6, 5, 4, 3, 2, 1], [6, 5, 4, 3, 2, 1]] EVEN_KEYS";
    assert!(folder.read(&format!("{out}/output.log")).contains(reversed));
    assert_same_run(folder.run(&format!("replay {out}")));
}

#[test]
fn a_program_that_relies_only_on_promises_passes() {
    require!(compiled()).run(&format!("test --from 1 --runs 8 {JAVA}")).expect_code(0);
}
