//! Random numbers, and the values that proptest's strategies make of them.

use std::fs::File;
use std::io::Read as _;
use std::sync::LazyLock;

use proptest::strategy::{Strategy, ValueTree as _};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

/// Each number comes from the kernel. Many runs continue from one start, and would share all the
/// numbers of a generator that was seeded there.
pub(crate) fn fresh() -> u64 {
    static SOURCE: LazyLock<File> =
        LazyLock::new(|| File::open("/dev/urandom").expect("Linux has /dev/urandom"));
    let mut bytes = [0; 8];
    (&*SOURCE).read_exact(&mut bytes).expect("/dev/urandom has no end");
    u64::from_le_bytes(bytes)
}

pub(crate) fn value_of<S: Strategy>(strategy: &S, seed: u64) -> S::Value {
    tree_of(strategy, seed).current()
}

pub(crate) fn tree_of<S: Strategy>(strategy: &S, seed: u64) -> S::Tree {
    let mut key = [0; 32];
    key[..8].copy_from_slice(&seed.to_le_bytes());
    let config = Config { failure_persistence: None, ..Config::default() };
    let generator = TestRng::from_seed(RngAlgorithm::ChaCha, &key);
    let tree = strategy.new_tree(&mut TestRunner::new_with_rng(config, generator));
    tree.unwrap_or_else(|reason| panic!("the strategy gives no value: {reason}"))
}
