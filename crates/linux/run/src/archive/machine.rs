//! What a run takes from the processor and the kernel, and no archive can bring along.
//!
//! A plan that hides the host takes only the limit of the stack. The rest is then no reason for a
//! warning, but still a suspect once a replay has diverged.

use std::collections::BTreeMap;

use quorate_linux::{MAX_OPEN_FILES, PAGE_BYTES, STACK_BYTES};
use rustix::process::{Resource, getrlimit};
use serde::{Deserialize, Serialize};

/// The features that programs see if the processor has them, and those that enlarge a signal's frame.
#[rustfmt::skip]
const FEATURES: [&str; 22] = [
    "abm", "aes", "amx_tile", "avx", "avx2", "avx512f", "bmi1", "bmi2", "cx16", "f16c", "fma",
    "lahf_lm", "movbe", "ospke", "pclmulqdq", "pni", "popcnt", "rdtscp", "sse4_1", "sse4_2", "ssse3",
    "xsave",
];
const STACK_LIMIT: &str = "limit of the stack";

/// Each property by its name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Machine(pub(crate) BTreeMap<String, String>);

/// A property in which this machine differs from the one on which an archive was packed.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Difference {
    /// The property, such as `kernel`.
    pub name: String,
    /// Its value on this machine.
    pub here: String,
    /// Its value on the other one.
    pub packed: String,
}

impl Difference {
    /// Whether programs see it even in a plan that hides the host.
    pub(crate) fn is_always_visible(&self) -> bool {
        self.name == STACK_LIMIT
    }
}

impl Machine {
    pub(crate) fn this() -> Machine {
        let read = |path| std::fs::read_to_string(path).unwrap_or_default();
        let processors = read("/proc/cpuinfo");
        let field = |name: &str| {
            let line = processors.lines().find(|line| line.starts_with(name));
            line.and_then(|line| line.split_once(':')).map_or("", |(_, value)| value.trim())
        };
        let has = |feature: &&str| field("flags").split(' ').any(|it| it == *feature);
        let limit = |resource, wanted: u64| {
            getrlimit(resource).maximum.map_or(wanted, |hard| hard.min(wanted)).to_string()
        };
        let properties = [
            ("processor", field("model name").to_owned()),
            ("processor's features", Vec::from_iter(FEATURES.into_iter().filter(has)).join(" ")),
            ("kernel", read("/proc/sys/kernel/osrelease").trim().to_owned()),
            ("kernel's layout of a process", layout(&read("/proc/self/maps"))),
            (STACK_LIMIT, limit(Resource::Stack, STACK_BYTES)),
            ("limit of open files", limit(Resource::Nofile, MAX_OPEN_FILES)),
        ];
        Machine(properties.map(|(name, value)| (name.to_owned(), value)).into())
    }

    pub(crate) fn differences_from(&self, packed: &Machine) -> Vec<Difference> {
        let compare = |(name, here): (&String, &String)| {
            let packed = packed.0.get(name).filter(|packed| *packed != here)?.clone();
            Some(Difference { name: name.clone(), here: here.clone(), packed })
        };
        self.0.iter().filter_map(compare).collect()
    }
}

/// The sizes of what Linux puts into each process. They move its stack and its libraries.
fn layout(maps: &str) -> String {
    let size = |line: &str| {
        let (start, end) = line.split(' ').next()?.split_once('-')?;
        let [start, end] = [start, end].map(|it| u64::from_str_radix(it, 16).ok());
        Some(end? - start?)
    };
    let is_of_kernel = |line: &&str| line.contains("[vdso") || line.contains("[vvar");
    let pages = maps.lines().filter(is_of_kernel).filter_map(size).sum::<u64>() / PAGE_BYTES;
    let vector = std::fs::read("/proc/self/auxv").unwrap_or_default().len();
    format!("{pages} pages of vDSO, {vector} bytes of auxiliary vector")
}
