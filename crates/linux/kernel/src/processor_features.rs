//! The features of the simulated processor that some real ones lack.
//!
//! Programs run on the real processor, so a run cannot offer more than its host has. A plan notes
//! what its first host lacked, and every later host hides that too.

use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

/// A feature's name in `/proc/cpuinfo`, and the leaf, register and bits by which `cpuid` reports it.
struct Feature(&'static str, u32, usize, u32);

const EBX: usize = 1;
const ECX: usize = 2;
const EDX: usize = 3;

/// What the level x86-64-v3 adds to the first x86-64, and AES.
const FEATURES: [Feature; 19] = [
    Feature("pni", 1, ECX, 1 << 0),
    Feature("pclmulqdq", 1, ECX, 1 << 1),
    Feature("ssse3", 1, ECX, 1 << 9),
    Feature("fma", 1, ECX, 1 << 12),
    Feature("cx16", 1, ECX, 1 << 13),
    Feature("sse4_1", 1, ECX, 1 << 19),
    Feature("sse4_2", 1, ECX, 1 << 20),
    Feature("movbe", 1, ECX, 1 << 22),
    Feature("popcnt", 1, ECX, 1 << 23),
    Feature("aes", 1, ECX, 1 << 25),
    // The second bit says that the kernel has turned it on.
    Feature("xsave", 1, ECX, 1 << 26 | 1 << 27),
    Feature("avx", 1, ECX, 1 << 28),
    Feature("f16c", 1, ECX, 1 << 29),
    Feature("bmi1", 7, EBX, 1 << 3),
    Feature("avx2", 7, EBX, 1 << 5),
    Feature("bmi2", 7, EBX, 1 << 8),
    Feature("lahf_lm", 0x8000_0001, ECX, 1 << 0),
    Feature("abm", 0x8000_0001, ECX, 1 << 5),
    Feature("rdtscp", 0x8000_0001, EDX, 1 << 27),
];

/// A set of features. A file has the list of their names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>", into = "Vec<String>")]
pub struct ProcessorFeatures(u32);

impl ProcessorFeatures {
    pub fn missing_on_host() -> ProcessorFeatures {
        static MISSING: LazyLock<ProcessorFeatures> =
            LazyLock::new(|| ProcessorFeatures::matching(|feature| !feature.is_on_host()));
        *MISSING
    }

    pub fn is_empty(&self) -> bool {
        self.0 == 0
    }

    #[must_use]
    pub fn without(self, other: ProcessorFeatures) -> ProcessorFeatures {
        ProcessorFeatures(self.0 & !other.0)
    }

    pub fn names(self) -> Vec<&'static str> {
        self.members().map(|Feature(name, ..)| *name).collect()
    }

    pub(crate) fn contains(self, wanted: &str) -> bool {
        self.members().any(|Feature(name, ..)| *name == wanted)
    }

    /// Their bits in the four registers of a leaf of `cpuid`.
    pub(crate) fn bits_in(self, wanted: u32) -> [u32; 4] {
        let mut registers = [0; 4];
        for Feature(_, leaf, register, bits) in self.members() {
            if *leaf == wanted {
                registers[*register] |= bits;
            }
        }
        registers
    }

    fn matching(is_member: impl Fn(&Feature) -> bool) -> ProcessorFeatures {
        let members = FEATURES.iter().enumerate().filter(|(_, feature)| is_member(feature));
        ProcessorFeatures(members.map(|(index, _)| 1 << index).sum())
    }

    fn members(self) -> impl Iterator<Item = &'static Feature> {
        let all = FEATURES.iter().enumerate();
        all.filter(move |(index, _)| self.0 >> index & 1 != 0).map(|(_, feature)| feature)
    }
}

impl Feature {
    fn is_on_host(&self) -> bool {
        let Feature(_, leaf, register, bits) = *self;
        // Intel's processors answer a leaf that they lack with the contents of another.
        let [last_leaf, ..] = host_cpuid(leaf & 0x8000_0000, 0);
        leaf <= last_leaf && host_cpuid(leaf, 0)[register] & bits == bits
    }
}

impl TryFrom<Vec<String>> for ProcessorFeatures {
    type Error = String;

    fn try_from(names: Vec<String>) -> Result<ProcessorFeatures, String> {
        let features = Self::matching(|Feature(name, ..)| names.iter().any(|it| it == name));
        match names.iter().find(|name| !features.contains(name)) {
            None => Ok(features),
            Some(name) => {
                let known = Self::matching(|_| true).names().join(", ");
                Err(format!("unknown processor feature `{name}`, expected one of {known}"))
            }
        }
    }
}

impl From<ProcessorFeatures> for Vec<String> {
    fn from(features: ProcessorFeatures) -> Vec<String> {
        features.names().into_iter().map(str::to_owned).collect()
    }
}

pub(crate) fn host_has_xsave() -> bool {
    !ProcessorFeatures::missing_on_host().contains("xsave")
}

/// The real processor's `eax`, `ebx`, `ecx` and `edx`. They are cached, since in a virtual machine
/// the instruction traps to the hypervisor.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub(crate) fn host_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    thread_local! {
        static KNOWN: RefCell<BTreeMap<[u32; 2], [u32; 4]>> = RefCell::default();
    }
    let ask = || {
        let answer = raw_cpuid::native_cpuid::cpuid_count(leaf, subleaf);
        [answer.eax, answer.ebx, answer.ecx, answer.edx]
    };
    KNOWN.with_borrow_mut(|known| *known.entry([leaf, subleaf]).or_insert_with(ask))
}

/// No program runs on this platform, so the plans that are drawn here lack nothing.
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
fn host_cpuid(_leaf: u32, _subleaf: u32) -> [u32; 4] {
    [u32::MAX; 4]
}
