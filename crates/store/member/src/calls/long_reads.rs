//! Tells whether a client may still have what it has been reading for a while.

use quorate_auth::{AuthRevision, Error as AuthError};

use super::{CallResult, Driver};
use crate::api::error::Error;

/// The revision of users and roles at which a RangeStream has begun; `None` without authentication.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReadPermit(Option<AuthRevision>);

impl ReadPermit {
    /// The permit for a read that the member has just allowed.
    ///
    /// # Errors
    /// If the member has stopped.
    pub async fn take(driver: &mut impl Driver) -> CallResult<ReadPermit> {
        let visit = driver.visit(|member, _| {
            let auth = member.cluster_state().auth();
            ReadPermit(auth.is_enabled().then(|| auth.revision()))
        });
        visit.await
    }

    /// Checks the permit at the end of the read.
    ///
    /// # Errors
    /// As in etcd, if the permission may have changed meanwhile.
    pub async fn check(self, driver: &mut impl Driver) -> CallResult<()> {
        if self.0.is_some() && self != ReadPermit::take(driver).await? {
            return Err(Error::Auth(AuthError::OldRevision).into());
        }
        Ok(())
    }
}
