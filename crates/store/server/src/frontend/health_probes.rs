//! Answers the probes of load balancers and of Kubernetes: `/health`, `/livez` and `/readyz`.

use axum::response::{IntoResponse as _, Response};
use hyper::StatusCode;
use quorate_member::AlarmKind;
use serde_json::json;

use super::gateway::json_response;
use crate::api::Api;
use crate::metrics::Metrics;

/// The health probe that a path names.
pub(super) enum Probe {
    Health,
    Checks {
        /// `livez` or `readyz`.
        group: &'static str,
        checks: &'static [Check],
    },
}

#[derive(Clone, Copy)]
pub(super) enum Check {
    DataCorruption,
    SerializableRead,
    LinearizableRead,
    NonLearner,
}

const GROUPS: &[(&str, &[Check])] = &[
    ("livez", &[Check::SerializableRead]),
    (
        "readyz",
        &[
            Check::DataCorruption,
            Check::SerializableRead,
            Check::LinearizableRead,
            Check::NonLearner,
        ],
    ),
];

impl Probe {
    /// The probe at a path: `/health`, a group of checks, or one check of a group.
    pub(super) fn at(path: &str) -> Option<Probe> {
        let path = path.strip_prefix('/')?;
        if path == "health" {
            return Some(Probe::Health);
        }
        let (group, name) = path.split_once('/').map_or((path, None), |(a, b)| (a, Some(b)));
        let &(group, all) = GROUPS.iter().find(|(known, _)| *known == group)?;
        let checks = match name {
            Some(name) => std::slice::from_ref(all.iter().find(|check| check.name() == name)?),
            None => all,
        };
        Some(Probe::Checks { group, checks })
    }

    pub(super) async fn answer(self, api: &Api, metrics: &Metrics, query: &str) -> Response {
        let Probe::Checks { group, checks } = self else {
            let result = health(api, query).await;
            metrics.health().probed(result.is_ok());
            let code =
                if result.is_ok() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
            let (health, reason) = (result.is_ok().to_string(), result.err().unwrap_or_default());
            return json_response(code, json!({ "health": health, "reason": reason }).to_string());
        };
        let (mut report, mut all_passed) = (String::new(), true);
        for check in checks.iter().filter(|check| !excludes(query, check.name())) {
            let result = check.run(api).await;
            metrics.health().checked(group, check.name(), result.is_ok());
            all_passed &= result.is_ok();
            report += &match result {
                Ok(()) => format!("[+]{} ok\n", check.name()),
                Err(why) => format!("[-]{} failed: {why}\n", check.name()),
            };
        }
        match all_passed {
            true if values(query, "verbose").next().is_some() => (StatusCode::OK, report + "ok\n"),
            true => (StatusCode::OK, "ok\n".to_owned()),
            false => (StatusCode::SERVICE_UNAVAILABLE, report),
        }
        .into_response()
    }
}

impl Check {
    const fn name(self) -> &'static str {
        match self {
            Check::DataCorruption => "data_corruption",
            Check::SerializableRead => "serializable_read",
            Check::LinearizableRead => "linearizable_read",
            Check::NonLearner => "non_learner",
        }
    }

    /// Returns the reason if the check fails.
    async fn run(self, api: &Api) -> Result<(), String> {
        let status = api.probe_status().await?;
        let is_corrupt = status.alarms.iter().any(|alarm| alarm.kind == AlarmKind::Corrupt);
        match self {
            Check::DataCorruption if is_corrupt => Err("alarm activated: CORRUPT".to_owned()),
            Check::NonLearner if status.is_learner => Err("not supported for learner".to_owned()),
            Check::DataCorruption | Check::NonLearner => Ok(()),
            // A read from memory would still succeed.
            _ if status.is_disk_stalled => Err("the disk does not answer".to_owned()),
            // Liveness probes run this check. A member that has started reads nothing until it has
            // heard of a leader, and another restart would not help it.
            Check::SerializableRead if status.revision.is_none() => Ok(()),
            Check::SerializableRead => api.can_read(true).await,
            Check::LinearizableRead => api.can_read(false).await,
        }
    }
}

/// Returns the reason, in etcd's words, if the member is not healthy.
async fn health(api: &Api, query: &str) -> Result<(), String> {
    let status = api.probe_status().await.map_err(|_| "SERVER STOPPED")?;
    let mut alarms = status.alarms.iter().map(|alarm| match alarm.kind {
        AlarmKind::NoSpace => "NOSPACE",
        AlarmKind::Corrupt => "CORRUPT",
    });
    if let Some(alarm) = alarms.find(|alarm| !excludes(query, alarm)) {
        return Err(format!("ALARM {alarm}"));
    }
    let check = match values(query, "serializable").next() {
        Some("true") => Check::SerializableRead,
        // A stalled member has no leader while it hands over, but the cause to name is its disk.
        _ if status.leader.is_none() && !status.is_disk_stalled => {
            return Err("RAFT NO LEADER".to_owned());
        }
        _ => Check::LinearizableRead,
    };
    check.run(api).await.map_err(|why| format!("RANGE ERROR:{why}"))
}

/// The values that a query has for a parameter.
fn values<'a>(query: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    let parameters = query.split('&').map(|part| part.split_once('=').unwrap_or((part, "")));
    parameters.filter(move |(given, _)| *given == name).map(|(_, value)| value)
}

fn excludes(query: &str, name: &str) -> bool {
    values(query, "exclude").any(|excluded| excluded == name)
}
