//! gRPC's health service, and the verdicts of the probes over HTTP in etcd's words.

use std::time::Duration;

use quorate_member::AlarmKind;
use quorate_member::calls::{Ailment, Check, Vitals};
use quorate_proto::health::health_check_response::ServingStatus;
use quorate_proto::health::{
    HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse,
};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::error_codes::from_call;
use super::{Api, Caller, STATUS_TIMEOUT};
use crate::net::stubs::health::health_server::Health;

#[derive(Clone, Debug)]
pub(crate) struct HealthService(pub(crate) Api);

/// How often a stream looks for a change of the status.
const WATCH_INTERVAL: Duration = Duration::from_millis(500);

impl Api {
    /// Runs a check of `/livez` or `/readyz`. Returns the reason if it fails.
    pub(crate) async fn check_health(&self, check: Check) -> Result<(), String> {
        let vitals = self.vitals().await?;
        vitals.check(&mut self.driver(Caller::default()), check).await.map_err(describe)
    }

    /// Answers `/health`. Returns the reason, in etcd's words, if the member is not healthy.
    pub(crate) async fn health(
        &self,
        is_excused: impl Fn(&str) -> bool,
        serializable: bool,
    ) -> Result<(), String> {
        let vitals = self.vitals().await.map_err(|_| "SERVER STOPPED")?;
        let mut driver = self.driver(Caller::default());
        let verdict = vitals.health(&mut driver, |alarm| is_excused(name(alarm)), serializable);
        verdict.await.map_err(|ailment| match ailment {
            Ailment::Alarm(alarm) => format!("ALARM {}", name(alarm)),
            Ailment::NoLeader => describe(ailment),
            _ => format!("RANGE ERROR:{}", describe(ailment)),
        })
    }

    /// A health check must not wait for a member that hangs.
    async fn vitals(&self) -> Result<Vitals, String> {
        match timeout(STATUS_TIMEOUT, self.member.visit(|member| Vitals::of(member))).await {
            Ok(Ok(vitals)) => Ok(vitals),
            Ok(Err(stopped)) => Err(from_call(stopped.into()).message().to_owned()),
            Err(_) => Err("the member does not respond".to_owned()),
        }
    }

    /// As in etcd, only the server as a whole has a status.
    async fn serving_status(&self, service: &str) -> ServingStatus {
        if !service.is_empty() {
            return ServingStatus::ServiceUnknown;
        }
        match self.vitals().await {
            Ok(vitals) if vitals.is_serving() => ServingStatus::Serving,
            _ => ServingStatus::NotServing,
        }
    }
}

fn describe(ailment: Ailment) -> String {
    match ailment {
        Ailment::Alarm(alarm) => format!("alarm activated: {}", name(alarm)),
        Ailment::Learner => "not supported for learner".to_owned(),
        Ailment::NoLeader => "RAFT NO LEADER".to_owned(),
        Ailment::DiskStalled => "the disk does not answer".to_owned(),
        Ailment::Read(error) => from_call(error).message().to_owned(),
    }
}

const fn name(alarm: AlarmKind) -> &'static str {
    match alarm {
        AlarmKind::NoSpace => "NOSPACE",
        AlarmKind::Corrupt => "CORRUPT",
    }
}

#[tonic::async_trait]
impl Health for HealthService {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        match self.0.serving_status(&request.into_inner().service).await {
            ServingStatus::ServiceUnknown => Err(Status::not_found("unknown service")),
            status => Ok(Response::new(HealthCheckResponse { status: status as i32 })),
        }
    }

    async fn list(
        &self,
        _: Request<HealthListRequest>,
    ) -> Result<Response<HealthListResponse>, Status> {
        let status = HealthCheckResponse { status: self.0.serving_status("").await as i32 };
        Ok(Response::new(HealthListResponse { statuses: [(String::new(), status)].into() }))
    }

    type WatchStream = ReceiverStream<Result<HealthCheckResponse, Status>>;

    /// Reports the status, and each change of it. The stream ends when the server stops.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let (api, service) = (self.0.clone(), request.into_inner().service);
        Ok(self.0.stream(false, |answers| async move {
            let mut reported = None;
            loop {
                let status = api.serving_status(&service).await;
                if reported.replace(status) != Some(status) {
                    // The client may be gone.
                    let _ = answers.send(Ok(HealthCheckResponse { status: status as i32 })).await;
                }
                sleep(WATCH_INTERVAL).await;
            }
        }))
    }
}
