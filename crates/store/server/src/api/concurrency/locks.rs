//! The Lock service: one client at a time holds a named lock, for as long as its lease lasts.

use bytes::Bytes;
use quorate_member::calls;
use quorate_proto::v3lockpb as pb;
use tonic::{Request, Response, Status};

use super::from_call;
use crate::api::{Api, Caller};
use crate::net::stubs::v3lockpb::lock_server::Lock;

#[derive(Clone, Debug)]
pub(crate) struct LockService(pub(crate) Api);

#[tonic::async_trait]
impl Lock for LockService {
    async fn lock(
        &self,
        request: Request<pb::LockRequest>,
    ) -> Result<Response<pb::LockResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let caller = Caller::of(&metadata);
        let (header, place) =
            self.0.acquire(caller, message.name, message.lease, Bytes::new()).await?;
        Ok(Response::new(pb::LockResponse { header, key: place.key }))
    }

    async fn unlock(
        &self,
        request: Request<pb::UnlockRequest>,
    ) -> Result<Response<pb::UnlockResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let mut driver = self.0.driver(Caller::of(&metadata));
        let header = calls::unlock(&mut driver, message.key).await.map_err(from_call)?;
        Ok(Response::new(pb::UnlockResponse { header: Some(self.0.header_of(header)) }))
    }
}
