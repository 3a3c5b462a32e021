//! The Lock service: one client at a time holds a named lock, for as long as its lease lasts.

use quorate_auth::Error as AuthError;
use quorate_member::recipes::{Acquisition, Departure, LockKey, RecipeError, Step};
use quorate_member::{Error, Request as MemberRequest, Response as Answer, ResponseBody};
use quorate_mvcc::{DeleteRangeRequest, KeyValue};
use quorate_proto::v3lockpb as pb;
use tonic::{Request, Response, Status};

use super::{Recipe, WaiterGuard, from_recipe, from_refusal};
use crate::api::{Api, Caller};
use crate::net::stubs::v3lockpb::lock_server::Lock;

#[derive(Clone, Debug)]
pub(crate) struct LockService(pub(crate) Api);

impl Recipe for Acquisition {
    type Outcome = Result<LockKey, RecipeError>;

    fn next(&self) -> Step<Self::Outcome> {
        Acquisition::next(self)
    }

    fn answered(&mut self, result: Result<Answer, Error>) {
        Acquisition::answered(self, result);
    }

    fn woken(&mut self) {
        Acquisition::woken(self);
    }
}

impl Recipe for Departure {
    type Outcome = Result<(), RecipeError>;

    fn next(&self) -> Step<Self::Outcome> {
        Departure::next(self)
    }

    fn answered(&mut self, mut result: Result<Answer, Error>) {
        // A missing key counts as one of revision 0. Its delete changes nothing, but needs the
        // permission to write, as in etcd.
        if let Ok(Answer { body: ResponseBody::Range(found), .. }) = &mut result
            && found.kvs.is_empty()
        {
            found.kvs.push(KeyValue::default());
        }
        Departure::answered(self, result);
    }

    fn woken(&mut self) {}
}

#[tonic::async_trait]
impl Lock for LockService {
    async fn lock(
        &self,
        request: Request<pb::LockRequest>,
    ) -> Result<Response<pb::LockResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let caller = Caller::of(&metadata);
        let lease = self.0.lease(&caller, message.lease).await?;
        let mut acquisition = Acquisition::lock(message.name, lease);
        let guard = WaiterGuard::new(&self.0, &caller, &acquisition);
        let (header, place) = self.0.run_recipe(&caller, &mut acquisition).await?;
        let place = place.map_err(from_recipe)?;
        guard.disarm();
        Ok(Response::new(pb::LockResponse { header, key: place.key }))
    }

    async fn unlock(
        &self,
        request: Request<pb::UnlockRequest>,
    ) -> Result<Response<pb::UnlockResponse>, Status> {
        let (metadata, _, message) = request.into_parts();
        let mut departure = Departure::unlock(message.key.clone());
        let (header, left) = self.0.run_recipe(&Caller::of(&metadata), &mut departure).await?;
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
