//! The shared state and settings from which the client services are built.

use std::sync::Arc;

use super::Api;
use super::auth::AuthService;
use super::kv::KvService;
use super::maintenance::MaintenanceService;
use super::password_hashers::PasswordHashers;
use crate::member_channel::Accounts;
use crate::metrics::Metrics;
use crate::net::Signer;
use crate::slow_log::SlowRequests;

#[derive(Clone)]
pub(crate) struct Services {
    pub(crate) api: Api,
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) metrics: Metrics,
    pub(crate) slow_requests: Arc<SlowRequests>,
    pub(crate) signer: Option<Arc<Signer>>,
    pub(crate) bcrypt_cost: u32,
    pub(crate) hashers: Arc<PasswordHashers>,
    /// The origins that CORS allows.
    pub(crate) cors: Vec<String>,
    pub(crate) quota_bytes: Option<u64>,
    pub(crate) max_message_bytes: usize,
    pub(crate) upload_memory_bytes: usize,
    pub(crate) max_operations: usize,
    pub(crate) max_concurrent_streams: u32,
}

impl Services {
    pub(crate) fn kv(&self) -> KvService {
        KvService { api: self.api.clone(), max_operations: self.max_operations }
    }

    pub(crate) fn auth(&self) -> AuthService {
        AuthService {
            api: self.api.clone(),
            signer: self.signer.clone(),
            bcrypt_cost: self.bcrypt_cost,
            hashers: Arc::clone(&self.hashers),
        }
    }

    pub(crate) fn maintenance(&self) -> MaintenanceService {
        MaintenanceService { api: self.api.clone(), quota_bytes: self.quota_bytes }
    }
}
