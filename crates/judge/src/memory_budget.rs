//! Finds out how much memory this process may still take, so that no check begins work that would
//! need more: a process that runs out of memory dies without a message.
#![expect(clippy::disallowed_methods, reason = "the system says it in files")]

use std::fs;
use std::io::{self, BufRead, ErrorKind, Read};

use quorate_base::cgroup::Cgroups;

/// A history in memory, with its explanation, usually takes up to this many times the size of its
/// text.
const BYTES_PER_TEXT_BYTE: u64 = 8;
/// An operation takes up to this much however short its text is, as in Jepsen's logs.
const BYTES_PER_OPERATION: u64 = 1536;
/// The length of the prefix from which the number of operations per byte is estimated.
const SAMPLE_BYTES: u64 = 64 << 10;

/// The C library reserves up to this much address space for each thread: a stack and an arena.
const RESERVED_BYTES_PER_THREAD: u64 = 66 << 20;

/// The memory that a history may take, and how much of its text has been read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemoryBudget {
    free_bytes: u64,
    text_bytes: u64,
    sampled_operations: u64,
}

impl MemoryBudget {
    pub(crate) const UNLIMITED: Self = Self::of(u64::MAX);

    pub(crate) const fn of(free_bytes: u64) -> Self {
        Self { free_bytes, text_bytes: 0, sampled_operations: 0 }
    }

    /// All memory that the system has left for this process.
    pub(crate) fn free() -> Self {
        bytes_left().map_or(Self::UNLIMITED, Self::of)
    }

    /// The budget after `text_bytes` more bytes of text; an error of kind `OutOfMemory` if they do
    /// not fit.
    pub(crate) fn after(self, text_bytes: u64) -> io::Result<Self> {
        let text_bytes = self.text_bytes.saturating_add(text_bytes);
        let factor =
            BYTES_PER_TEXT_BYTE.max(self.sampled_operations * BYTES_PER_OPERATION / SAMPLE_BYTES);
        if text_bytes.saturating_mul(factor) > self.free_bytes {
            return Err(io::Error::new(ErrorKind::OutOfMemory, self.shortage()));
        }
        Ok(Self { text_bytes, ..self })
    }

    /// Why a history that does not fit is not judged.
    pub(crate) fn shortage(self) -> String {
        format!(
            "it has to be held as a whole, which may take more memory than the {} MiB that are left",
            self.free_bytes >> 20
        )
    }

    /// Wraps a reader so that it fails once it exceeds the budget. Pipes and compressed files have
    /// no known size.
    pub(crate) fn limit(self, input: impl BufRead) -> impl BufRead {
        LimitedReader { input, budget: self }
    }
}

struct LimitedReader<R> {
    input: R,
    budget: MemoryBudget,
}

impl<R: Read> Read for LimitedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        let sample =
            &buffer[..bytes.min(SAMPLE_BYTES.saturating_sub(self.budget.text_bytes) as usize)];
        self.budget.sampled_operations +=
            sample.windows(6).filter(|word| word == b"invoke").count() as u64;
        self.budget = self.budget.after(bytes as u64)?;
        Ok(bytes)
    }
}

impl<R: BufRead> BufRead for LimitedReader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.budget.after(0)?;
        self.input.fill_buf()
    }

    fn consume(&mut self, bytes: usize) {
        self.budget.text_bytes += bytes as u64;
        self.input.consume(bytes);
    }
}

/// Caps the memory of a search, whatever the caller allows. The search only estimates its use, so
/// it gets half of the free memory.
pub(crate) fn for_search() -> u64 {
    bytes_left().map_or(u64::MAX, |left| left / 2)
}

/// The number of bytes that are left; `None` if the system does not say.
pub(crate) fn bytes_left() -> Option<u64> {
    let limits = [address_space(), data_segment(), machine(), Cgroups::own().memory_left()];
    limits.into_iter().flatten().min()
}

/// The bytes that `ulimit -v` leaves.
///
/// The size of the address space does not tell: allocators reserve more of it when the limit lets
/// them, mimalloc a whole GiB, and then serve requests from there. So this charges a constant for
/// reservations, and a higher limit never leaves less.
fn address_space() -> Option<u64> {
    let limit = number_after("/proc/self/limits", "Max address space")?;
    let threads = number_after("/proc/self/status", "Threads:")?;
    let reserved = mapped_files()? + threads * RESERVED_BYTES_PER_THREAD;
    // Under a low limit the threads get no arenas.
    left_of_mappings(limit.saturating_sub(reserved).max(limit / 8))
}

/// The bytes that `ulimit -d` leaves. That limit counts all writable mappings.
fn data_segment() -> Option<u64> {
    left_of_mappings(number_after("/proc/self/limits", "Max data size")?)
}

/// The heap's mappings can be twice as large as the memory that it uses.
fn left_of_mappings(limit: u64) -> Option<u64> {
    Some((limit / 2).saturating_sub(number_after("/proc/self/status", "RssAnon:")? * 1024))
}

/// The address space of the program and its libraries.
fn mapped_files() -> Option<u64> {
    let size = |line: &str| {
        let (start, end) = line.split_once(' ')?.0.split_once('-')?;
        Some(u64::from_str_radix(end, 16).ok()? - u64::from_str_radix(start, 16).ok()?)
    };
    let maps = fs::read("/proc/self/maps").ok()?;
    String::from_utf8_lossy(&maps).lines().filter(|line| line.contains('/')).map(size).sum()
}

fn machine() -> Option<u64> {
    Some(number_after("/proc/meminfo", "MemAvailable:")? * 1024)
}

/// The first number in the line of `file` that starts with `beginning`.
fn number_after(file: &str, beginning: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    first_number(text.lines().find_map(|line| line.strip_prefix(beginning))?)
}

fn first_number(text: &str) -> Option<u64> {
    text.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_of_short_operations_needs_more_memory_than_another_of_its_size() {
        let fits = |line: &str| {
            let text = line.repeat(100_000 / line.len());
            io::copy(&mut MemoryBudget::of(1 << 20).limit(text.as_bytes()), &mut io::sink()).is_ok()
        };
        assert!(fits(&format!("0 :invoke :write {}\n", "7".repeat(200))));
        assert!(!fits("0 :invoke :write 7\n"));
    }

    #[test]
    fn memory_limits_are_read_from_proc() {
        assert_eq!(first_number("   24105 kB\n"), Some(24105));
        assert_eq!(first_number("max\n"), None);
        assert!(bytes_left().is_none_or(|left| left > 1 << 20));
    }
}
