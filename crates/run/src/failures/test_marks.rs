//! The marks by which the runs of a test command tell a campaign about their single tests.

/// The name of a test follows. Only those count that the command's output names.
pub const PASSED_PREFIX: &str = "test-passed:";
/// The same for a test that has failed or hung.
pub const FAILED_PREFIX: &str = "test-failed:";
/// A program has tried to reach a host outside the simulation, or to look one up.
pub(crate) const WANTED_NETWORK: &str = "outside-network-wanted";
/// A program has made a system call that is not simulated.
pub(crate) const WANTED_UNSIMULATED_CALL: &str = "unsimulated-call-wanted";
/// The only command of a cluster has succeeded without ever serving, as a test does.
pub const NODE_WAS_A_TEST: &str = "node-was-a-test";
