//! What the tables of files consist of, and the figures that several of them show.

use crate::kernel::fs::Device;
use crate::supervisor::call::Call;

/// Paths below one folder, and what lies at each.
pub(super) type Table = &'static [(&'static str, Node)];

/// A text gets a final newline, unless it has one or is empty.
#[derive(Clone, Copy)]
pub(super) enum Node {
    /// A folder in which no table has anything.
    Folder,
    Device(Device),
    Text(&'static str),
    Number(u64),
    Made(fn(&Call<'_>) -> String),
    /// It gets the number of the processor in its path.
    OfProcessor(fn(&Call<'_>, u32) -> String),
    /// It gets new random bits each time.
    Drawn(fn(u128) -> String),
}

/// No thread ever waits for a processor or for memory.
pub(super) const NO_PRESSURE: Node = Node::Text(
    "some avg10=0.00 avg60=0.00 avg300=0.00 total=0\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=0",
);

pub(super) fn processors(call: &Call<'_>) -> u32 {
    call.kernel.world.config.processors
}

pub(in crate::supervisor::calls) fn processor_list(call: &Call<'_>) -> String {
    if processors(call) == 1 { "0".to_owned() } else { format!("0-{}", processors(call) - 1) }
}

pub(in crate::supervisor::calls) fn processor_mask(call: &Call<'_>) -> String {
    mask(call, u64::MAX >> (64 - processors(call)))
}

/// Linux prints a digit for every four processors, and a comma after 32.
pub(super) fn mask(call: &Call<'_>, bits: u64) -> String {
    let digits = processors(call).div_ceil(4) as usize;
    let mut text = format!("{bits:0digits$x}");
    if digits > 8 {
        text.insert(digits - 8, ',');
    }
    text
}

pub(super) fn memory_bytes(call: &Call<'_>) -> u64 {
    call.kernel.world.config.memory_bytes
}

/// The real use of memory differs from run to run, so half always counts as used.
pub(super) fn used_bytes(call: &Call<'_>) -> u64 {
    memory_bytes(call) / 2
}

pub(super) fn thread_count(call: &Call<'_>) -> usize {
    call.kernel.processes.on(call.node).map(|(_, process)| process.threads.len()).sum()
}

/// A line with a name and a value for each of the names, which are separated by spaces.
pub(super) fn counters(names: &str, value: impl Fn(&str) -> u64) -> String {
    names.split(' ').map(|name| format!("{name} {}\n", value(name))).collect()
}
