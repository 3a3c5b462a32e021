//! Proves the axiom `majorities_meet` in arithmetic, for sets of any size.
//!
//! The four sets divide the servers into sixteen regions, as in a Venn diagram. Each gets a variable
//! for its size.

pub(crate) const MEANING: &str =
    "majorities of two sets that differ by one server at most have a server in common";

/// The sets of the axiom: q is a majority of v, and r one of w.
const Q: u8 = 8;
const V: u8 = 4;
const R: u8 = 2;
const W: u8 = 1;

pub(crate) fn script() -> String {
    let mut lines = vec!["(set-logic QF_LIA)".to_owned()];
    for region in 0..16 {
        lines.push(format!("(declare-const qvrw{region:04b} Int)"));
        lines.push(format!("(assert (>= qvrw{region:04b} 0))"));
    }
    let in_all = |sets: u8| size(|region| region & sets == sets);
    let in_one_of_v_and_w = size(|region| (region & V == 0) != (region & W == 0));
    lines.push(format!("(assert (<= {in_one_of_v_and_w} 1))"));
    lines.push(format!("(assert (> (* 2 {}) {}))", in_all(Q | V), in_all(V)));
    lines.push(format!("(assert (> (* 2 {}) {}))", in_all(R | W), in_all(W)));
    lines.push(format!("(assert (= {} 0))\n", in_all(Q | R)));
    lines.join("\n")
}

fn size(is_included: impl Fn(u8) -> bool) -> String {
    let regions = (0..16).filter(|region| is_included(*region));
    format!("(+{})", String::from_iter(regions.map(|region| format!(" qvrw{region:04b}"))))
}
