//! Durations, sizes and permissions, as Docker writes them.

use std::time::Duration;

use quorate_base::units::{self, Syntax};

use crate::problem::Result;
use crate::tree::{Node, Value};

pub(super) fn duration(node: &Node) -> Result<Duration> {
    node.parse("a duration with its unit, such as `500ms`, `10s` or `1m30s`", parse_duration)
}

fn parse_duration(text: &str) -> Option<Duration> {
    let duration = match text {
        "0" => Duration::ZERO,
        _ => units::parse_duration(text, Syntax::Lenient)?,
    };
    i64::try_from(duration.as_nanos()).is_ok().then_some(duration)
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

fn split_number(text: &str) -> Option<(f64, &str)> {
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '.');
    Some((text[..text.len() - rest.len()].parse().ok()?, rest))
}

fn whole(number: f64) -> Option<u64> {
    (number < i64::MAX as f64).then_some(number as u64)
}
