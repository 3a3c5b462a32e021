//! No property test draws a seed of its own, which would fail for one user and pass for the next.

use quorate_testing::{repository, rust_files};

#[test]
fn each_property_test_takes_the_seed_of_the_sources() {
    let mut tests = 0;
    for file in rust_files(&repository().join("crates")) {
        let source = std::fs::read_to_string(&file).expect("a source file is readable");
        let runners = ["proptest! {", "proptest!(", "TestRunner::new(", "TestRunner::default("];
        let runners: usize = runners.iter().map(|runner| source.matches(runner).count()).sum();
        let seeded = source.matches("quorate_testing::proptest_config()").count();
        assert!(seeded >= runners, "{}: use quorate_testing::proptest_config()", file.display());
        tests += runners;
    }
    assert!(tests > 20, "the test found only {tests} property tests");
}
