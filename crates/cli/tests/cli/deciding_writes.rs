//! The report of a wrong answer quotes the write that decided it.

use quorate_testing::require;

use crate::run_programs::folder_with;

/// Order 117 gets its second row long after the first, and long before the end.
const DUPLICATE_ROW: &str = r#"
length = "100ms"
settle = "100ms"
check = "if [ $(grep -c ^117, {data}/rows) = 2 ]; then echo 'order 117 has 2 rows'; exit 1; fi"
[nodes]
command = """
for order in $(seq 100 150) 117 $(seq 151 200); do
    echo "$order,tea,password=hunter$((1 + 1))" >> {data}/rows
done
echo up; exec sleep 1000"""
ready = "up"
[faults]
"#;

#[test]
fn a_report_quotes_both_writes_of_a_duplicate_row_without_its_password() {
    let folder = require!(folder_with(DUPLICATE_ROW));
    let report = folder.run("run cluster.toml --seed 1 --no-shrink").expect_code(1).stdout;
    let write = "writes rows: “117,tea,password=***”";
    assert_eq!(report.matches(write).count(), 2, "{report}");

    let trace = folder.read("out/cluster-1/trace.jsonl");
    assert!(trace.contains("183,tea") && !trace.contains("hunter2"), "{trace}");
}
