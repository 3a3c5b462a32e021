//! An argument or a result with what it takes to show it, and the formats of numbers and lists.

use bytemuck::Pod;

use crate::tracee::Memory;

/// Gives `None` if the value points to nothing that can be read.
pub(super) type Format = fn(Value) -> Option<String>;

#[derive(Clone, Copy, Debug)]
pub(super) struct Value {
    pub(super) raw: u64,
    /// The argument after it, which is the length of most buffers.
    pub(super) next: u64,
    pub(super) registers: [u64; 6],
    pub(super) result: u64,
    /// `None` after a call that has failed, and so has filled nothing.
    pub(super) memory: Option<Memory>,
    /// How many bytes of a string are shown, and how many items of a list.
    pub(super) string_limit: usize,
}

impl Value {
    pub(super) fn show(self, format: Format) -> String {
        format(self).unwrap_or_else(|| address(self.raw))
    }

    /// Another value of the same call, such as a field of a structure.
    pub(super) fn with(self, raw: impl Into<u64>) -> Value {
        Value { raw: raw.into(), ..self }
    }

    pub(super) fn with_len(self, len: u64) -> Value {
        Value { next: len, ..self }
    }

    pub(super) fn offset(self, bytes: usize) -> Value {
        self.with(self.raw.wrapping_add(bytes as u64))
    }

    pub(super) fn read(self, len: usize) -> Option<Vec<u8>> {
        self.memory.filter(|_| self.raw != 0)?.read(self.raw, len).ok()
    }

    pub(super) fn load<T: Pod>(self) -> Option<T> {
        Some(bytemuck::pod_read_unaligned(&self.read(size_of::<T>())?))
    }

    /// The items of the array at this address, as far as they can be read.
    pub(super) fn items<T: Pod>(self, count: u64) -> Option<impl Iterator<Item = T>> {
        self.read(count.min(1) as usize)?;
        Some((0..count as usize).map_while(move |at| self.offset(at * size_of::<T>()).load()))
    }
}

pub(super) fn list(mut items: impl Iterator<Item = String>, limit: usize) -> String {
    let mut shown = Vec::from_iter(items.by_ref().take(limit));
    shown.extend(items.next().map(|_| "...".to_owned()));
    format!("[{}]", shown.join(", "))
}

pub(super) fn address(raw: u64) -> String {
    if raw == 0 { "NULL".to_owned() } else { format!("{raw:#x}") }
}

pub(super) fn pointer(value: Value) -> Option<String> {
    Some(address(value.raw))
}

pub(super) fn int(value: Value) -> Option<String> {
    Some((value.raw as i32).to_string())
}

pub(super) fn unsigned(value: Value) -> Option<String> {
    Some((value.raw as u32).to_string())
}

pub(super) fn long(value: Value) -> Option<String> {
    Some((value.raw as i64).to_string())
}

pub(super) fn size(value: Value) -> Option<String> {
    Some(value.raw.to_string())
}

pub(super) fn hex(value: Value) -> Option<String> {
    Some(if value.raw == 0 { "0".to_owned() } else { address(value.raw) })
}

pub(super) fn octal(value: Value) -> Option<String> {
    Some(format!("0{:02o}", value.raw as u16))
}

pub(super) fn int_at(value: Value) -> Option<String> {
    Some(format!("[{}]", value.load::<i32>()?))
}

pub(super) fn long_at(value: Value) -> Option<String> {
    Some(format!("[{}]", value.load::<i64>()?))
}

pub(super) fn int_pair(value: Value) -> Option<String> {
    Some(format!("{:?}", value.load::<[i32; 2]>()?))
}

/// An argument that the call ignores is left out.
pub(super) fn unused(_: Value) -> Option<String> {
    Some(String::new())
}
