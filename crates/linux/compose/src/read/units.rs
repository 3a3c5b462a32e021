//! Durations, sizes and permissions, as Docker writes them.

use std::time::Duration;

use crate::problem::Result;
use crate::tree::{Node, Value};

pub(super) fn duration(node: &Node) -> Result<Duration> {
    node.parse("a duration with its unit, such as `500ms`, `10s` or `1m30s`", parse_duration)
}

fn parse_duration(text: &str) -> Option<Duration> {
    if text == "0" {
        return Some(Duration::ZERO);
    }
    let mut rest = text;
    let mut nanoseconds = 0.0;
    loop {
        let (number, after) = split_number(rest)?;
        let (unit, after) = after.split_at(after.find(is_of_number).unwrap_or(after.len()));
        let factor = match unit {
            "ns" => 1.0,
            "us" | "µs" | "μs" => 1e3,
            "ms" => 1e6,
            "s" => 1e9,
            "m" => 60e9,
            "h" => 3600e9,
            "d" => 24.0 * 3600e9,
            "w" => 7.0 * 24.0 * 3600e9,
            _ => return None,
        };
        nanoseconds += number * factor;
        if after.is_empty() {
            return whole(nanoseconds.round()).map(Duration::from_nanos);
        }
        rest = after;
    }
}

pub(super) fn bytes(node: &Node) -> Result<u64> {
    node.parse("a size such as `4096`, `64m` or `1gb`", |text| {
        let (number, unit) = split_number(text)?;
        let unit = unit.trim_start().to_lowercase();
        let prefix = unit.strip_suffix("ib").or(unit.strip_suffix('b')).unwrap_or(&unit);
        let power = ["", "k", "m", "g", "t", "p"].iter().position(|known| *known == prefix)?;
        whole(number * (1_u64 << (10 * power)) as f64)
    })
}

/// YAML has read a number already, as octal only if it begins with 0. A string is always octal.
pub(super) fn mode(node: &Node) -> Result<u32> {
    let radix = if matches!(node.value, Value::Integer(_)) { 10 } else { 8 };
    node.parse("permissions such as `0440`", |text| {
        u32::from_str_radix(text.trim_start_matches("0o"), radix)
            .ok()
            .filter(|mode| *mode <= 0o7777)
    })
}

fn is_of_number(letter: char) -> bool {
    letter.is_ascii_digit() || letter == '.'
}

fn split_number(text: &str) -> Option<(f64, &str)> {
    let rest = text.trim_start_matches(is_of_number);
    Some((text[..text.len() - rest.len()].parse().ok()?, rest))
}

fn whole(number: f64) -> Option<u64> {
    (number < i64::MAX as f64).then_some(number as u64)
}
