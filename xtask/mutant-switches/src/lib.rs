//! The switches that `xtask mutants` plants in a copy of the core. Each asks whether its mutant is the
//! chosen one, and counts how often it is reached.
//!
//! The core has thousands of them, also in its innermost loops. So a switch that has nothing more to
//! do costs only the test of one byte.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "any program that has the core in it, also a test, gets its mutant from the environment"
)]

use std::env;
use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// The variable with the number of the mutant to run. Without it, the original code runs.
pub const CHOICE_VARIABLE: &str = "QUORATE_MUTANT";
/// The variable with a file, to which the program adds the number of each mutant that it reaches.
pub const REACHED_VARIABLE: &str = "QUORATE_REACHED";
/// About three times as many as the rules find in the core.
pub const MAX_MUTANTS: usize = 1 << 15;

/// A counter stays at this value.
const FULL: u8 = u8::MAX;

type Counters = [AtomicU8; MAX_MUTANTS];

static HITS: Counters = [const { AtomicU8::new(0) }; MAX_MUTANTS];
static TIES: Counters = [const { AtomicU8::new(0) }; MAX_MUTANTS];

static CHOSEN: LazyLock<Option<usize>> =
    LazyLock::new(|| env::var(CHOICE_VARIABLE).ok()?.parse().ok());
static REACHED_FILE: LazyLock<Option<File>> = LazyLock::new(|| {
    let path = env::var_os(REACHED_VARIABLE)?;
    Some(OpenOptions::new().append(true).open(path).expect("xtask has made the file"))
});

/// Whether the mutant of this number is the chosen one.
#[inline(always)]
pub fn is_mutated(mutant: usize) -> bool {
    HITS[mutant].load(Relaxed) != FULL && choose_or_count(mutant)
}

#[cold]
#[inline(never)]
fn choose_or_count(mutant: usize) -> bool {
    match *CHOSEN {
        Some(chosen) if chosen == mutant => return true,
        Some(_) => HITS[mutant].store(FULL, Relaxed),
        None => {
            if count(&HITS[mutant]) == 0
                && let Some(mut file) = REACHED_FILE.as_ref()
            {
                file.write_all(format!("{mutant}\n").as_bytes()).expect("the file is writable");
            }
        }
    }
    false
}

/// Notes that the two sides of a comparison are equal. Only then do `<` and `<=` differ.
#[inline(always)]
pub fn note_tie(mutant: usize) {
    count(&TIES[mutant]);
}

/// Returns the count so far. Threads may lose each other's counts, but never get back to zero.
#[inline(always)]
fn count(counter: &AtomicU8) -> u8 {
    let so_far = counter.load(Relaxed);
    counter.store(so_far.saturating_add(1), Relaxed);
    so_far
}

/// Returns how often each mutant was reached, and how often with a tie, and begins to count anew.
/// Each text has a digit for each mutant: the number of bits of its count. Zeros at its end are left out.
pub fn take_counts() -> Option<[String; 2]> {
    let digits = |counters: &Counters| {
        let bits = counters.iter().map(|it| u8::BITS - it.swap(0, Relaxed).leading_zeros());
        let text = String::from_iter(bits.filter_map(|bits| char::from_digit(bits, 10)));
        text.trim_end_matches('0').to_owned()
    };
    CHOSEN.is_none().then(|| [&HITS, &TIES].map(digits))
}
