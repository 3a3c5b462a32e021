//! Writes the text format of Prometheus.

use std::fmt::{Display, Write as _};

use super::histogram::Histogram;

#[derive(Debug, Default)]
pub(super) struct Exposition(String);

/// One metric, to which values are added.
pub(super) struct Metric<'a> {
    text: &'a mut String,
    name: &'static str,
}

impl Exposition {
    pub(super) fn counter(&mut self, name: &'static str, help: &str) -> Metric<'_> {
        self.metric(name, "counter", help)
    }

    pub(super) fn gauge(&mut self, name: &'static str, help: &str) -> Metric<'_> {
        self.metric(name, "gauge", help)
    }

    pub(super) fn histogram(&mut self, name: &'static str, help: &str) -> Metric<'_> {
        self.metric(name, "histogram", help)
    }

    pub(super) fn finish(self) -> String {
        self.0
    }

    fn metric(&mut self, name: &'static str, kind: &str, help: &str) -> Metric<'_> {
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
        Metric { text: &mut self.0, name }
    }
}

impl Metric<'_> {
    /// Adds the only value.
    pub(super) fn value(&mut self, value: impl Display) {
        let _ = writeln!(self.text, "{} {value}", self.name);
    }

    /// Adds the only value, if there is one.
    pub(super) fn value_if_known(&mut self, value: Option<impl Display>) {
        value.into_iter().for_each(|value| self.value(value));
    }

    /// Adds one of several values, with the labels that identify it.
    pub(super) fn labeled_value(&mut self, labels: impl Display, value: impl Display) {
        let _ = writeln!(self.text, "{}{{{labels}}} {value}", self.name);
    }

    /// Adds a histogram; the labels may be empty.
    pub(super) fn buckets(&mut self, labels: &str, times: &Histogram) {
        let (name, mut count) = (self.name, 0);
        let comma = if labels.is_empty() { "" } else { "," };
        for (bound, cumulative) in times.cumulative() {
            let bound = if bound.is_finite() { bound.to_string() } else { "+Inf".to_owned() };
            let _ =
                writeln!(self.text, "{name}_bucket{{{labels}{comma}le=\"{bound}\"}} {cumulative}");
            count = cumulative;
        }
        let labels = if labels.is_empty() { String::new() } else { format!("{{{labels}}}") };
        let _ = writeln!(self.text, "{name}_sum{labels} {}", times.seconds());
        let _ = writeln!(self.text, "{name}_count{labels} {count}");
    }
}
