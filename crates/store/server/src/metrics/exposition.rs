//! Gathers the values of one scrape, for the encoder of `prometheus`.

use std::time::Duration;

use num_traits::AsPrimitive;
use prometheus::core::Metric as _;
use prometheus::proto::{self, LabelPair, MetricFamily, MetricType};
use prometheus::{Histogram, HistogramOpts, TextEncoder, exponential_buckets};

/// The names and values that tell the series of a metric apart.
pub(super) type Labels<'a> = &'a [(&'a str, &'a str)];

#[derive(Debug, Default)]
pub(super) struct Exposition(Vec<MetricFamily>);

/// One metric, to which values are added.
pub(super) struct Metric<'a>(&'a mut MetricFamily);

/// A histogram of seconds with etcd's 14 bounds, each twice the one before. It gets its name at a scrape.
pub(super) fn histogram_from(first: Duration) -> Histogram {
    let bounds = exponential_buckets(first.as_secs_f64(), 2.0, 14).expect("they grow");
    Histogram::with_opts(HistogramOpts::new("seconds", "Seconds.").buckets(bounds))
        .expect("the options are valid")
}

impl Exposition {
    pub(super) fn counter(&mut self, name: &str, help: &str) -> Metric<'_> {
        self.metric(name, MetricType::COUNTER, help)
    }

    pub(super) fn gauge(&mut self, name: &str, help: &str) -> Metric<'_> {
        self.metric(name, MetricType::GAUGE, help)
    }

    pub(super) fn histogram(&mut self, name: &str, help: &str) -> Metric<'_> {
        self.metric(name, MetricType::HISTOGRAM, help)
    }

    /// As in etcd, a metric appears with its first series.
    pub(super) fn finish(mut self) -> String {
        self.0.retain(|family| !family.get_metric().is_empty());
        TextEncoder::new().encode_to_string(&self.0).expect("each has a name and a series")
    }

    fn metric(&mut self, name: &str, kind: MetricType, help: &str) -> Metric<'_> {
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        self.0.push(family);
        Metric(self.0.last_mut().expect("it was just added"))
    }
}

impl Metric<'_> {
    /// Adds the only value.
    pub(super) fn value(&mut self, value: impl AsPrimitive<f64>) {
        self.labeled_value(&[], value);
    }

    /// Adds the only value, if there is one.
    pub(super) fn value_if_known(&mut self, value: Option<impl AsPrimitive<f64>>) {
        value.into_iter().for_each(|value| self.value(value));
    }

    pub(super) fn labeled_value(&mut self, labels: Labels<'_>, value: impl AsPrimitive<f64>) {
        let mut series = proto::Metric::default();
        if self.0.get_field_type() == MetricType::COUNTER {
            let mut counter = proto::Counter::default();
            counter.set_value(value.as_());
            series.set_counter(counter);
        } else {
            let mut gauge = proto::Gauge::default();
            gauge.set_value(value.as_());
            series.set_gauge(gauge);
        }
        self.add(labels, series);
    }

    pub(super) fn buckets(&mut self, labels: Labels<'_>, times: &Histogram) {
        self.add(labels, times.metric());
    }

    fn add(&mut self, labels: Labels<'_>, mut series: proto::Metric) {
        series.set_label(Vec::from_iter(labels.iter().map(|&(name, value)| {
            let mut label = LabelPair::default();
            label.set_name(name.to_owned());
            label.set_value(value.to_owned());
            label
        })));
        self.0.mut_metric().push(series);
    }
}
