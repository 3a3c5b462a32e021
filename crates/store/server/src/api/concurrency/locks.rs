//! The Lock service: one client at a time holds a named lock, for as long as its lease lasts.

use quorate_auth::Error as AuthError;
use quorate_member::recipes::{Acquisition, Departure, RecipeError};
use quorate_member::{Error, Request as MemberRequest};
use quorate_mvcc::DeleteRangeRequest;
use quorate_proto::v3lockpb as pb;
use tonic::{Request, Response, Status};

use super::{from_recipe, from_refusal};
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
        let lease = self.0.lease(&caller, message.lease).await?;
        let (header, place) =
            self.0.acquire(caller, Acquisition::lock(message.name, lease)).await?;
        Ok(Response::new(pb::LockResponse { header, key: place.key }))
    }

    async fn unlock(
        &self,
        request: Request<pb::UnlockRequest>,
    ) -> Result<Response<pb::UnlockResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let departure = Departure::unlock(message.key.clone());
        let (header, left) = self.0.depart(&Caller::of(&metadata), departure).await?;
        // The recipe reads the key, and etcd asks only for the permission to write it.
        if left == Err(RecipeError::Refused(Error::Auth(AuthError::PermissionDenied))) {
            let delete = DeleteRangeRequest { key: message.key, ..DeleteRangeRequest::default() };
            let deleted = self.0.call(&metadata, MemberRequest::DeleteRange(delete)).await;
            let (header, _) = deleted.map_err(from_refusal)?;
            return Ok(Response::new(pb::UnlockResponse { header: Some(header) }));
        }
        left.map_err(from_recipe)?;
        Ok(Response::new(pb::UnlockResponse { header }))
    }
}
