//! Counts the results of health probes.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::exposition::Exposition;
use crate::mutex::lock;

#[derive(Debug, Default)]
pub(crate) struct HealthCounts {
    successes: AtomicU64,
    failures: AtomicU64,
    /// The checks that have run, by group and name.
    checks: Mutex<BTreeMap<(&'static str, &'static str), Results>>,
}

#[derive(Debug, Default)]
struct Results {
    has_passed_last: bool,
    successes: u64,
    errors: u64,
}

impl HealthCounts {
    /// Counts an answer of `/health`.
    pub(crate) fn probed(&self, is_healthy: bool) {
        if is_healthy { &self.successes } else { &self.failures }.fetch_add(1, Relaxed);
    }

    /// Counts a run of a check of `/livez` or `/readyz`.
    pub(crate) fn checked(&self, group: &'static str, name: &'static str, has_passed: bool) {
        let mut checks = lock(&self.checks);
        let results = checks.entry((group, name)).or_default();
        results.has_passed_last = has_passed;
        *if has_passed { &mut results.successes } else { &mut results.errors } += 1;
    }

    pub(super) fn render(&self, text: &mut Exposition) {
        let help = "Times that /health has answered true.";
        text.counter("etcd_server_health_success", help).value(self.successes.load(Relaxed));
        let help = "Times that /health has answered false.";
        text.counter("etcd_server_health_failures", help).value(self.failures.load(Relaxed));
        let checks = lock(&self.checks);
        let help = "1 if a check of /livez or /readyz passed when it ran last, else 0.";
        let mut last = text.gauge("etcd_server_healthcheck", help);
        for ((group, name), results) in checks.iter() {
            last.labeled_value(
                &[("name", name), ("type", group)],
                u8::from(results.has_passed_last),
            );
        }
        let help = "Runs of each check of /livez and /readyz, by result.";
        let mut runs = text.counter("etcd_server_healthchecks_total", help);
        for ((group, name), results) in checks.iter() {
            for (status, count) in [("error", results.errors), ("success", results.successes)] {
                runs.labeled_value(&[("name", name), ("status", status), ("type", group)], count);
            }
        }
    }
}
