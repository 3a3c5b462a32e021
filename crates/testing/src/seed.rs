//! The seed of random tests.
//!
//! It is a hash of the sources. So a clone, an archive and CI run the same cases, and a commit that
//! has passed once passes for everybody, while each change of the code explores new ones. The hash
//! is taken when a test runs: a build script would have all tests built again after each change.

use std::hash::{BuildHasher as _, RandomState};
use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs};

use proptest::test_runner::{Config, RngSeed};

use crate::source_files::{files_with_extension, repository};

/// The folders that are hashed, each with the extension of its files. Prose is not among them, so a
/// change of the manual cannot make a test fail.
const SOURCES: [(&str, &str); 4] =
    [("crates", "rs"), ("crates/sim/scenarios", "toml"), ("src", "rs"), ("tests", "rs")];

static SEED: LazyLock<u64> = LazyLock::new(|| {
    let variable = env::var("QUORATE_SEED").unwrap_or_default();
    choose(&variable, repository()).unwrap_or_else(|| {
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

fn choose(variable: &str, repository: &Path) -> Option<u64> {
    match (variable, variable.strip_prefix("0x")) {
        ("", _) => Some(hash_of_sources(repository)),
        // Tests count up from their seed, so it leaves them some bits.
        ("random", _) => Some(RandomState::new().hash_one(()) >> 16),
        (_, Some(digits)) => u64::from_str_radix(digits, 16).ok(),
        (decimal, None) => decimal.parse().ok(),
    }
}

fn hash_of_sources(repository: &Path) -> u64 {
    let mut checksum = 0;
    for (folder, extension) in SOURCES {
        for file in files_with_extension(&repository.join(folder), extension) {
            // An editor's lock file can be a link to nothing.
            checksum = crc32c::crc32c_append(checksum, &fs::read(file).unwrap_or_default());
        }
    }
    // Tests count up from their seed. The shift keeps the ranges of two commits apart.
    u64::from(checksum) << 24
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    fn tree(files: &[(&str, &str)]) -> TempDir {
        let root = TempDir::new().unwrap();
        for (folder, _) in SOURCES {
            fs::create_dir_all(root.path().join(folder)).unwrap();
        }
        for (name, text) in files {
            fs::write(root.path().join(name), text).unwrap();
        }
        root
    }

    #[test]
    fn the_default_follows_the_sources_and_nothing_else() {
        let seed_of = |files: &[_]| choose("", tree(files).path()).unwrap();
        let code = [("crates/a.rs", "one"), ("crates/b.rs", "two")];
        let seed = seed_of(&code);
        assert_eq!(seed, seed_of(&[code[1], code[0], ("crates/notes.md", "prose")]));
        assert_ne!(seed, seed_of(&[code[0], ("crates/b.rs", "too")]));
        assert_ne!(seed, seed_of(&[code[0], code[1], ("crates/sim/scenarios/a.toml", "x = 1")]));
    }

    #[test]
    fn the_variable_names_a_seed_or_asks_for_a_fresh_one() {
        let choose = |variable| choose(variable, Path::new("not read"));
        assert_eq!([choose("31"), choose("0x1f"), choose("seven")], [Some(31), Some(31), None]);
        assert_ne!(choose("random").unwrap(), choose("random").unwrap());
    }
}
