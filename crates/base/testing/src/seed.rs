//! The seed of random tests.
//!
//! It is a hash of the sources that the test depends on. So a clone, an archive and CI run the same
//! cases, each change of that code explores new ones, and no other change can make the test fail. The
//! hash is taken when a test runs: a build script would have all tests built again after each change.

use std::hash::{BuildHasher as _, RandomState};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::{env, fs};

use proptest::test_runner::{Config, RngSeed};

use crate::source_files::{repository, sources_of_tests};

static SEED: LazyLock<u64> = LazyLock::new(|| {
    let variable = env::var("QUORATE_SEED").unwrap_or_default();
    // Cargo and nextest tell a test its package.
    let package = env::var_os("CARGO_MANIFEST_DIR").map_or(repository().to_owned(), PathBuf::from);
    choose(&variable, repository(), &package).unwrap_or_else(|| {
        panic!("QUORATE_SEED={variable}: give a number, in decimal or as 0x…, or 'random'")
    })
});

/// The seed of a random test: a hash of the sources, or the number in `QUORATE_SEED`, or a fresh one
/// if that variable is `random`. It is printed, so that a failing test shows it.
#[expect(clippy::print_stdout, reason = "the test harness shows it if the test fails")]
pub fn seed() -> u64 {
    println!("QUORATE_SEED={:#x} repeats this test", *SEED);
    *SEED
}

/// The configuration of proptest with the [`seed`]. That repeats a failure, so no file keeps one.
pub fn proptest_config() -> Config {
    Config { rng_seed: RngSeed::Fixed(seed()), failure_persistence: None, ..Config::default() }
}

fn choose(variable: &str, repository: &Path, package: &Path) -> Option<u64> {
    match (variable, variable.strip_prefix("0x")) {
        ("", _) => Some(hash_of_sources(repository, package)),
        // Tests count up from their seed, so it leaves them some bits.
        ("random", _) => Some(RandomState::new().hash_one(()) >> 16),
        (_, Some(digits)) => u64::from_str_radix(digits, 16).ok(),
        (decimal, None) => decimal.parse().ok(),
    }
}

fn hash_of_sources(repository: &Path, package: &Path) -> u64 {
    let mut checksum = 0;
    for file in sources_of_tests(repository, package) {
        // An editor's lock file can be a link to nothing.
        checksum = crc32c::crc32c_append(checksum, &fs::read(file).unwrap_or_default());
    }
    // Tests count up from their seed. The shift keeps the ranges of two commits apart.
    u64::from(checksum) << 24
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const TREE: [(&str, &str); 6] = [
        ("Cargo.toml", "[workspace.dependencies]\nlow.path = 'low'\nother.path = 'other'"),
        ("own/Cargo.toml", "[dev-dependencies]\ndrills.path = 'drills'"),
        ("own/drills/Cargo.toml", "[target.'cfg(unix)'.dependencies]\nlow.workspace = true"),
        ("low/Cargo.toml", "[dev-dependencies]\nother.workspace = true"),
        ("other/Cargo.toml", ""),
        ("own/src/lib.rs", "code"),
    ];

    fn seed_with(added: &str) -> u64 {
        let root = TempDir::new().unwrap();
        for (name, text) in TREE.into_iter().chain([(added, "more")]) {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        choose("", root.path(), &root.path().join("own")).unwrap()
    }

    #[test]
    fn the_default_follows_the_sources_and_nothing_else() {
        let seed = seed_with("README.md");
        for source in [
            "own/src/a.rs",
            "own/tests/a.rs",
            "own/drills/src/a.rs",
            "low/src/a.rs",
            "low/scenarios/a.toml",
        ] {
            assert_ne!(seed_with(source), seed, "{source}");
        }
        for unrelated in ["own/src/notes.md", "low/tests/a.rs", "other/src/a.rs"] {
            assert_eq!(seed_with(unrelated), seed, "{unrelated}");
        }
    }

    #[test]
    fn the_variable_names_a_seed_or_asks_for_a_fresh_one() {
        let choose = |variable| choose(variable, Path::new("not"), Path::new("read"));
        assert_eq!([choose("31"), choose("0x1f"), choose("seven")], [Some(31), Some(31), None]);
        assert_ne!(choose("random").unwrap(), choose("random").unwrap());
    }
}
