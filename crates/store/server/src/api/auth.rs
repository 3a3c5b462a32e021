//! The Auth service. It hashes and compares passwords here, so that members only ever see hashes.

use std::sync::Arc;

use quorate_auth::{Permission, Request as AuthRequest, Response as AuthResponse};
use quorate_member::calls::{self, Token};
use quorate_member::wire::Malformed;
use quorate_member::{Request as MemberRequest, ResponseBody};
use quorate_proto::authpb::Permission as Grant;
use quorate_proto::etcdserverpb as pb;
use quorate_proto::etcdserverpb::ResponseHeader;
use tonic::{Request, Response, Status};

use super::password_hashers::PasswordHashers;
use super::{Api, Caller, error_codes, wrong_kind};
use crate::credentials;
use crate::member_channel::{CallAccount, Refusal};
use crate::net::Signer;
use crate::net::stubs::etcdserverpb::auth_server::Auth;

#[derive(Clone)]
pub(crate) struct AuthService {
    pub(crate) api: Api,
    /// Signs tokens, if the members do not issue tokens of their own.
    pub(crate) signer: Option<Arc<Signer>>,
    pub(crate) bcrypt_cost: u32,
    pub(crate) hashers: Arc<PasswordHashers>,
}

impl AuthService {
    async fn call<T>(
        &self,
        request: &Request<T>,
        message: AuthRequest,
    ) -> Result<(ResponseHeader, AuthResponse), Status> {
        Ok(self.call_as(&Caller::of(request.metadata()), message).await?)
    }

    async fn call_as(
        &self,
        caller: &Caller,
        message: AuthRequest,
    ) -> Result<(ResponseHeader, AuthResponse), Refusal> {
        match self.api.call_as(caller, MemberRequest::Auth(message)).await? {
            (header, ResponseBody::Auth { response, .. }) => Ok((header, response)),
            (_, other) => wrong_kind("query about users", &other),
        }
    }

    /// Sends a change whose answer is only a header.
    async fn change<T>(
        &self,
        request: Request<T>,
        to_change: impl FnOnce(T) -> AuthRequest,
    ) -> Result<Option<ResponseHeader>, Status> {
        let caller = Caller::of(request.metadata());
        let (header, _) = self.call_as(&caller, to_change(request.into_inner())).await?;
        Ok(Some(header))
    }

    /// The hash of a new password. A hash that the client sends is used as it is.
    async fn hash(
        &self,
        password: String,
        hashed: String,
        call: Option<&CallAccount>,
    ) -> Result<String, Status> {
        if !hashed.is_empty() {
            return Ok(hashed);
        }
        let salt: [u8; 16] = rand::random();
        let cost = self.bcrypt_cost;
        let hashed = self.hashers.run(call, move || credentials::hash(&password, salt, cost));
        hashed.await.map_err(error_codes::from_call)?
    }
}

#[tonic::async_trait]
impl Auth for AuthService {
    async fn authenticate(
        &self,
        request: Request<pb::AuthenticateRequest>,
    ) -> Result<Response<pb::AuthenticateResponse>, Status> {
        let caller = Caller { token: None, ..Caller::of(request.metadata()) };
        let call = request.extensions().get::<CallAccount>().cloned();
        let pb::AuthenticateRequest { name, password } = request.into_inner();
        let matches = |hash: String| {
            let password = password.clone();
            self.hashers.run(call.as_ref(), move || credentials::verify(&password, &hash))
        };
        let nonce = self.signer.is_none().then(|| format!("{:016x}", rand::random::<u64>()));
        let mut driver = self.api.driver(caller);
        let login = calls::authenticate(&mut driver, name.clone(), nonce, matches).await;
        let (header, token) = login.map_err(error_codes::from_call)?;
        let token = match token {
            Token::Issued(token) => token,
            Token::ToSign(revision) => {
                self.signer.as_ref().expect("others give a nonce").sign(&name, revision)?
            }
        };
        let header = Some(self.api.header_of(header));
        Ok(Response::new(pb::AuthenticateResponse { header, token }))
    }

    async fn auth_status(
        &self,
        request: Request<pb::AuthStatusRequest>,
    ) -> Result<Response<pb::AuthStatusResponse>, Status> {
        match self.call(&request, AuthRequest::Status).await? {
            (header, AuthResponse::Status { enabled, revision }) => {
                let (header, auth_revision) = (Some(header), revision.0);
                Ok(Response::new(pb::AuthStatusResponse { header, enabled, auth_revision }))
            }
            (_, other) => unreachable!("the status is answered with {other:?}"),
        }
    }

    async fn user_add(
        &self,
        request: Request<pb::AuthUserAddRequest>,
    ) -> Result<Response<pb::AuthUserAddResponse>, Status> {
        let caller = Caller::of(request.metadata());
        let call = request.extensions().get::<CallAccount>().cloned();
        let pb::AuthUserAddRequest { name, password, options, hashed_password } =
            request.into_inner();
        let password = match options.is_some_and(|options| options.no_password) {
            true => None,
            false => Some(self.hash(password, hashed_password, call.as_ref()).await?),
        };
        let (header, _) = self.call_as(&caller, AuthRequest::UserAdd { name, password }).await?;
        Ok(Response::new(pb::AuthUserAddResponse { header: Some(header) }))
    }

    async fn user_change_password(
        &self,
        request: Request<pb::AuthUserChangePasswordRequest>,
    ) -> Result<Response<pb::AuthUserChangePasswordResponse>, Status> {
        let caller = Caller::of(request.metadata());
        let call = request.extensions().get::<CallAccount>().cloned();
        let pb::AuthUserChangePasswordRequest { name, password, hashed_password } =
            request.into_inner();
        let password = self.hash(password, hashed_password, call.as_ref()).await?;
        let change = AuthRequest::UserChangePassword { name, password };
        let (header, _) = self.call_as(&caller, change).await?;
        Ok(Response::new(pb::AuthUserChangePasswordResponse { header: Some(header) }))
    }

    async fn user_get(
        &self,
        request: Request<pb::AuthUserGetRequest>,
    ) -> Result<Response<pb::AuthUserGetResponse>, Status> {
        let name = request.get_ref().name.clone();
        match self.call(&request, AuthRequest::UserGet { name }).await? {
            (header, AuthResponse::User(roles)) => {
                Ok(Response::new(pb::AuthUserGetResponse { header: Some(header), roles }))
            }
            (_, other) => unreachable!("a user is answered with {other:?}"),
        }
    }

    async fn user_list(
        &self,
        request: Request<pb::AuthUserListRequest>,
    ) -> Result<Response<pb::AuthUserListResponse>, Status> {
        match self.call(&request, AuthRequest::UserList).await? {
            (header, AuthResponse::Users(users)) => {
                Ok(Response::new(pb::AuthUserListResponse { header: Some(header), users }))
            }
            (_, other) => unreachable!("a list of users is answered with {other:?}"),
        }
    }

    async fn role_get(
        &self,
        request: Request<pb::AuthRoleGetRequest>,
    ) -> Result<Response<pb::AuthRoleGetResponse>, Status> {
        let name = request.get_ref().role.clone();
        match self.call(&request, AuthRequest::RoleGet { name }).await? {
            (header, AuthResponse::Role(permissions)) => {
                let perm = permissions.iter().map(Permission::to_wire).collect();
                Ok(Response::new(pb::AuthRoleGetResponse { header: Some(header), perm }))
            }
            (_, other) => unreachable!("a role is answered with {other:?}"),
        }
    }

    async fn role_list(
        &self,
        request: Request<pb::AuthRoleListRequest>,
    ) -> Result<Response<pb::AuthRoleListResponse>, Status> {
        match self.call(&request, AuthRequest::RoleList).await? {
            (header, AuthResponse::Roles(roles)) => {
                Ok(Response::new(pb::AuthRoleListResponse { header: Some(header), roles }))
            }
            (_, other) => unreachable!("a list of roles is answered with {other:?}"),
        }
    }

    async fn role_grant_permission(
        &self,
        request: Request<pb::AuthRoleGrantPermissionRequest>,
    ) -> Result<Response<pb::AuthRoleGrantPermissionResponse>, Status> {
        let caller = Caller::of(request.metadata());
        let pb::AuthRoleGrantPermissionRequest { name, perm } = request.into_inner();
        let to_permission = |permission: Grant| {
            let value = permission.perm_type;
            Permission::from_wire(permission).ok_or(Malformed::Permission { value })
        };
        let permission =
            perm.map(to_permission).transpose().map_err(error_codes::from_malformed)?;
        let grant = AuthRequest::RoleGrantPermission { name, permission };
        let (header, _) = self.call_as(&caller, grant).await?;
        Ok(Response::new(pb::AuthRoleGrantPermissionResponse { header: Some(header) }))
    }

    async fn auth_enable(
        &self,
        request: Request<pb::AuthEnableRequest>,
    ) -> Result<Response<pb::AuthEnableResponse>, Status> {
        let header = self.change(request, |_| AuthRequest::Enable).await?;
        Ok(Response::new(pb::AuthEnableResponse { header }))
    }

    async fn auth_disable(
        &self,
        request: Request<pb::AuthDisableRequest>,
    ) -> Result<Response<pb::AuthDisableResponse>, Status> {
        let header = self.change(request, |_| AuthRequest::Disable).await?;
        Ok(Response::new(pb::AuthDisableResponse { header }))
    }

    async fn user_delete(
        &self,
        request: Request<pb::AuthUserDeleteRequest>,
    ) -> Result<Response<pb::AuthUserDeleteResponse>, Status> {
        let header =
            self.change(request, |message| AuthRequest::UserDelete { name: message.name }).await?;
        Ok(Response::new(pb::AuthUserDeleteResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<pb::AuthUserGrantRoleRequest>,
    ) -> Result<Response<pb::AuthUserGrantRoleResponse>, Status> {
        let header = self
            .change(request, |message| AuthRequest::UserGrantRole {
                name: message.user,
                role: message.role,
            })
            .await?;
        Ok(Response::new(pb::AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<pb::AuthUserRevokeRoleRequest>,
    ) -> Result<Response<pb::AuthUserRevokeRoleResponse>, Status> {
        let header = self
            .change(request, |message| AuthRequest::UserRevokeRole {
                name: message.name,
                role: message.role,
            })
            .await?;
        Ok(Response::new(pb::AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(
        &self,
        request: Request<pb::AuthRoleAddRequest>,
    ) -> Result<Response<pb::AuthRoleAddResponse>, Status> {
        let header =
            self.change(request, |message| AuthRequest::RoleAdd { name: message.name }).await?;
        Ok(Response::new(pb::AuthRoleAddResponse { header }))
    }

    async fn role_delete(
        &self,
        request: Request<pb::AuthRoleDeleteRequest>,
    ) -> Result<Response<pb::AuthRoleDeleteResponse>, Status> {
        let header =
            self.change(request, |message| AuthRequest::RoleDelete { name: message.role }).await?;
        Ok(Response::new(pb::AuthRoleDeleteResponse { header }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<pb::AuthRoleRevokePermissionRequest>,
    ) -> Result<Response<pb::AuthRoleRevokePermissionResponse>, Status> {
        let header = self
            .change(request, |message| AuthRequest::RoleRevokePermission {
                name: message.role,
                key: message.key,
                range_end: message.range_end,
            })
            .await?;
        Ok(Response::new(pb::AuthRoleRevokePermissionResponse { header }))
    }
}
