//! gRPC's health service, for load balancers.

use quorate_proto::health::health_check_response::ServingStatus;
use quorate_proto::health::{HealthCheckRequest, HealthCheckResponse};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::Api;
use crate::net::stubs::health::health_server::Health;

#[derive(Clone, Debug)]
pub(crate) struct HealthService(pub(crate) Api);

/// As in etcd, only the server as a whole has a status.
fn status_of(service: &str) -> Result<HealthCheckResponse, Status> {
    match service {
        "" => Ok(HealthCheckResponse { status: ServingStatus::Serving as i32 }),
        _ => Err(Status::not_found("unknown service")),
    }
}

#[tonic::async_trait]
impl Health for HealthService {
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        status_of(&request.into_inner().service).map(Response::new)
    }

    type WatchStream = ReceiverStream<Result<HealthCheckResponse, Status>>;

    /// Reports the server as serving. The stream ends when the server stops.
    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let status = ServingStatus::ServiceUnknown as i32;
        let service = request.into_inner().service;
        let answer = status_of(&service).unwrap_or(HealthCheckResponse { status });
        Ok(self.0.stream(false, |answers| async move {
            // The client may be gone.
            let _ = answers.send(Ok(answer)).await;
            std::future::pending().await
        }))
    }
}
