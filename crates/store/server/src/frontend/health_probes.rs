//! Answers the probes of load balancers and of Kubernetes: `/health`, `/livez` and `/readyz`.

use axum::response::{IntoResponse as _, Response};
use hyper::StatusCode;
use quorate_member::calls::Check;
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
            Some(name) => std::slice::from_ref(all.iter().find(|it| name_of(**it) == name)?),
            None => all,
        };
        Some(Probe::Checks { group, checks })
    }

    pub(super) async fn answer(self, api: &Api, metrics: &Metrics, query: &str) -> Response {
        let Probe::Checks { group, checks } = self else {
            let serializable = values(query, "serializable").next() == Some("true");
            let result = api.health(|alarm| excludes(query, alarm), serializable).await;
            metrics.health().probed(result.is_ok());
            let code =
                if result.is_ok() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
            let (health, reason) = (result.is_ok().to_string(), result.err().unwrap_or_default());
            return json_response(code, json!({ "health": health, "reason": reason }).to_string());
        };
        let (mut report, mut all_passed) = (String::new(), true);
        for check in checks.iter().copied().filter(|check| !excludes(query, name_of(*check))) {
            let result = api.check_health(check).await;
            metrics.health().checked(group, name_of(check), result.is_ok());
            all_passed &= result.is_ok();
            report += &match result {
                Ok(()) => format!("[+]{} ok\n", name_of(check)),
                Err(why) => format!("[-]{} failed: {why}\n", name_of(check)),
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

const fn name_of(check: Check) -> &'static str {
    match check {
        Check::DataCorruption => "data_corruption",
        Check::SerializableRead => "serializable_read",
        Check::LinearizableRead => "linearizable_read",
        Check::NonLearner => "non_learner",
    }
}

/// The values that a query has for a parameter.
fn values<'a>(query: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    let parameters = query.split('&').map(|part| part.split_once('=').unwrap_or((part, "")));
    parameters.filter(move |(given, _)| *given == name).map(|(_, value)| value)
}

fn excludes(query: &str, name: &str) -> bool {
    values(query, "exclude").any(|excluded| excluded == name)
}
