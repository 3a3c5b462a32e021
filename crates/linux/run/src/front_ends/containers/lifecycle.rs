//! How a service is started, checked and stopped, with Docker's defaults.

use std::time::Duration;

use quorate_compose::{Condition as Written, Problem, Restart};
use quorate_engine::Nanos;
use quorate_linux::SHELL;

use super::ContainerSpec;
use crate::plan::containers::{Condition, ContainerPlan, HealthCheck, RestartPolicy, ServicePlan};

const STOP_TIMEOUT: Duration = Duration::from_secs(10);
const HEALTH_INTERVAL: Duration = Duration::from_secs(30);
const HEALTH_TIMEOUT: Duration = Duration::from_secs(30);
const HEALTH_START_INTERVAL: Duration = Duration::from_secs(5);
const HEALTH_RETRIES: u32 = 3;
/// A range can have thousands, and only the first that listens matters.
const MAX_PORTS: usize = 16;
/// No timeout of a run is longer, so a longer time means the same.
const MAX_TIME: Duration = Duration::from_secs(24 * 3600);

/// Linux's signals from 1 on. Other systems, on which a file is read too, number them otherwise.
const SIGNALS: [&str; 31] = [
    "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2",
    "PIPE", "ALRM", "TERM", "STKFLT", "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG",
    "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
];
const SIGRTMIN: i32 = 34;
const SIGRTMAX: i32 = 64;

fn nanos(time: Duration) -> Nanos {
    Nanos::from_nanos(time.min(MAX_TIME).as_nanos() as u64)
}

fn signal_number(text: &str) -> Option<i32> {
    let text = text.to_ascii_uppercase();
    let name = text.strip_prefix("SIG").unwrap_or(&text);
    let real_time =
        [("RTMIN", SIGRTMIN), ("RTMAX", SIGRTMAX)].into_iter().find_map(|(prefix, base)| {
            let offset = name.strip_prefix(prefix)?;
            base.checked_add(if offset.is_empty() { 0 } else { offset.parse().ok()? })
        });
    let ordinary = SIGNALS.iter().position(|it| *it == name).map(|index| index as i32 + 1);
    ordinary.or(real_time).or(name.parse().ok()).filter(|number| (1..=SIGRTMAX).contains(number))
}

impl ContainerSpec<'_> {
    pub(crate) fn lifecycle(
        &self,
        container: &ContainerPlan,
        is_job: bool,
    ) -> Result<ServicePlan, Problem> {
        let service = self.service;
        if container.main.arguments.is_empty() {
            let what = format!("neither {} nor its image has a command", service.name);
            return Err(service.place_of("command").problem(what, "give it a `command`"));
        }
        let condition = |written| match written {
            Written::Started => Condition::Started,
            Written::Healthy => Condition::Healthy,
            Written::CompletedSuccessfully => Condition::Completed,
        };
        let dependencies = service.depends_on.iter();
        let restarting = dependencies.clone().filter(|(_, it)| it.restart);
        Ok(ServicePlan {
            is_job,
            is_daemon: !service.ports.is_empty()
                || service.healthcheck.test.is_some() && self.health_check().is_some(),
            is_spared: false,
            is_spared_at_start: service.image.is_some() && service.build.is_none(),
            ports: self.ports(),
            has_init: service.init,
            has_input: service.stdin_open || service.tty,
            restart: match service.restart {
                Restart::No => RestartPolicy::Never,
                Restart::Always | Restart::UnlessStopped => RestartPolicy::Always,
                Restart::OnFailure { max_attempts } => {
                    RestartPolicy::OnFailure(max_attempts.filter(|it| *it > 0).unwrap_or(u32::MAX))
                }
            },
            stop_signal: self.stop_signal()?,
            stop_timeout: nanos(service.stop_grace_period.unwrap_or(STOP_TIMEOUT)),
            depends_on: dependencies
                .map(|(name, it)| (name.clone(), condition(it.condition)))
                .collect(),
            restarts_with: restarting.map(|(name, _)| name.clone()).collect(),
            next_dependencies: None,
            health_check: self.health_check(),
            post_start: self.hooks(container, "post_start", &service.post_start)?,
            pre_stop: self.hooks(container, "pre_stop", &service.pre_stop)?,
        })
    }

    fn ports(&self) -> Vec<u16> {
        let own = self.service.ports.iter().chain(&self.service.expose).map(|port| port.number);
        let exposed = self.config().into_iter().flat_map(|config| &config.exposed_ports);
        let of_image = exposed.filter_map(|it| it.split('/').next()?.parse().ok());
        own.chain(of_image).take(MAX_PORTS).collect()
    }

    fn stop_signal(&self) -> Result<i32, Problem> {
        let of_image = self.config().and_then(|it| it.stop_signal.as_deref());
        let name = self.service.stop_signal.as_deref().or(of_image).unwrap_or("TERM");
        signal_number(name).ok_or_else(|| {
            let place = self.service.place_of("stop_signal");
            place.problem(
                format!("there is no signal '{name}'"),
                "give `stop_signal` one such as SIGINT",
            )
        })
    }

    pub(crate) fn health_check(&self) -> Option<HealthCheck> {
        let own = &self.service.healthcheck;
        let image = self.config().and_then(|it| it.health_check.as_ref());
        let test = own.test.as_ref().filter(|it| !it.is_empty()).or(image.map(|it| &it.test))?;
        let (form, words) = test.split_first()?;
        let mut arguments = match form.as_str() {
            "CMD" => Vec::new(),
            // Docker does not copy an image's `SHELL` into its containers.
            "CMD-SHELL" => vec![SHELL.to_owned(), "-c".to_owned()],
            _ => return None,
        };
        arguments.extend_from_slice(words);
        let time =
            |own: Option<Duration>, of_image, default| nanos(own.or(of_image).unwrap_or(default));
        Some(HealthCheck {
            arguments,
            interval: time(own.interval, image.and_then(|it| it.interval), HEALTH_INTERVAL),
            timeout: time(own.timeout, image.and_then(|it| it.timeout), HEALTH_TIMEOUT),
            retries: own.retries.or(image.and_then(|it| it.retries)).unwrap_or(HEALTH_RETRIES),
            start_period: time(
                own.start_period,
                image.and_then(|it| it.start_period),
                Duration::ZERO,
            ),
            start_interval: time(
                own.start_interval,
                image.and_then(|it| it.start_interval),
                HEALTH_START_INTERVAL,
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::signal_number;

    #[test]
    fn signals_are_read_in_all_of_dockers_spellings() {
        let numbers =
            ["SIGINT", "quit", "15", "SIGWINCH", "SIGRTMIN+3", "RTMAX"].map(signal_number);
        assert_eq!(numbers, [2, 3, 15, 28, 37, 64].map(Some));
        assert_eq!(["", "0", "65", "SIGTREM", "RTMAX+1"].map(signal_number), [None; 5]);
    }
}
