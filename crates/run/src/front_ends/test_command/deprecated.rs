//! The keys of the marks of tests as texts.
#![deprecated(note = "use the engine's `MarkKind`")]

/// The name of a test that has passed follows.
pub const PASSED_PREFIX: &str = "test-passed:";
/// The same for a test that has failed or hung.
pub const FAILED_PREFIX: &str = "test-failed:";
/// The only command of a cluster has succeeded without ever serving, as a test does.
pub const NODE_WAS_A_TEST: &str = "node-was-a-test";
