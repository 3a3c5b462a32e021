//! The random bytes that the programs of a machine get.

use nix::libc;
use quorate_world::{NoiseSeed, Stream};

use crate::conditions::RandomSeeds;

/// The lengths of CPython's `_Py_HashSecret`, and of the keys of Rust's `RandomState`.
const PYTHON_KEY_BYTES: usize = 24;
const RUST_KEY_BYTES: usize = 16;

/// One for each of the [`RandomSeeds`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum RandomUse {
    Auxiliary,
    HashKeys,
    Numbers,
}

impl RandomUse {
    /// Hash tables must work early in a boot, so their keys are asked for in a way that cannot block.
    pub(crate) fn of_getrandom(len: usize, flags: u32) -> RandomUse {
        let cannot_block = flags & (libc::GRND_NONBLOCK | libc::GRND_INSECURE) != 0;
        match len {
            PYTHON_KEY_BYTES | RUST_KEY_BYTES if cannot_block => RandomUse::HashKeys,
            _ => RandomUse::Numbers,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Randomness {
    /// Without them, all uses share `numbers`.
    seeds: Option<RandomSeeds>,
    auxiliary: Stream,
    hash_keys: Stream,
    numbers: Stream,
}

impl Randomness {
    pub(super) fn new(seeds: Option<RandomSeeds>, noise: NoiseSeed, node: usize) -> Randomness {
        let stream = |seed: Option<u32>, name| {
            Stream::new(seed.map_or(noise, |it| NoiseSeed(it.into())), name, node as u64, 0)
        };
        Randomness {
            seeds,
            auxiliary: stream(seeds.map(|it| it.auxiliary), "auxiliary vector"),
            hash_keys: stream(seeds.map(|it| it.hash_keys), "hash keys"),
            numbers: stream(seeds.map(|it| it.numbers), "random"),
        }
    }

    /// A stream whose seed stays goes on, since it must not give the same bytes again.
    pub(super) fn branch(&mut self, seeds: Option<RandomSeeds>, noise: NoiseSeed, node: usize) {
        let before = std::mem::replace(self, Randomness::new(seeds, noise, node));
        let Some((old, new)) = before.seeds.zip(seeds) else { return };
        if new.auxiliary == old.auxiliary {
            self.auxiliary = before.auxiliary;
        }
        if new.hash_keys == old.hash_keys {
            self.hash_keys = before.hash_keys;
        }
        if new.numbers == old.numbers {
            self.numbers = before.numbers;
        }
    }

    pub(super) fn stream(&mut self, purpose: RandomUse) -> &mut Stream {
        match (self.seeds, purpose) {
            (None, _) | (_, RandomUse::Numbers) => &mut self.numbers,
            (_, RandomUse::Auxiliary) => &mut self.auxiliary,
            (_, RandomUse::HashKeys) => &mut self.hash_keys,
        }
    }
}
