//! gRPC's health service, for load balancers.

use std::time::Duration;

use quorate_proto::health::health_check_response::ServingStatus;
use quorate_proto::health::{
    HealthCheckRequest, HealthCheckResponse, HealthListRequest, HealthListResponse,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{Api, STATUS_TIMEOUT};
use crate::member_status::MemberStatus;
use crate::net::stubs::health::health_server::Health;

#[derive(Clone, Debug)]
pub(crate) struct HealthService(pub(crate) Api);

/// How often a stream looks for a change of the status.
const WATCH_INTERVAL: Duration = Duration::from_millis(500);

impl Api {
    /// The member's status for a health check, which must not wait for a member that hangs.
    pub(crate) async fn probe_status(&self) -> Result<MemberStatus, String> {
        match tokio::time::timeout(STATUS_TIMEOUT, self.member_status()).await {
            Ok(Ok((_, status))) => Ok(status),
            Ok(Err(refusal)) => Err(Status::from(refusal).message().to_owned()),
            Err(_) => Err("the member does not respond".to_owned()),
        }
    }

    /// As in etcd, only the server as a whole has a status.
    async fn serving_status(&self, service: &str) -> ServingStatus {
        if !service.is_empty() {
            return ServingStatus::ServiceUnknown;
        }
        match self.probe_status().await {
            Ok(status) if !status.is_disk_stalled => ServingStatus::Serving,
            _ => ServingStatus::NotServing,
        }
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
                tokio::time::sleep(WATCH_INTERVAL).await;
            }
        }))
    }
}
