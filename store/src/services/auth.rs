//! `etcdserverpb.Auth`: users, roles, and tokens for passwords.
//!
//! A password is hashed, or compared with a hash, on a thread that may block, and only the hash goes on from here.

use balsa_wire::etcd::authpb::Permission;
use balsa_wire::etcd::authpb::permission::Type;
use balsa_wire::etcd::etcdserverpb::auth_server::Auth;
use balsa_wire::etcd::etcdserverpb::{
    AuthDisableRequest, AuthDisableResponse, AuthEnableRequest, AuthEnableResponse, AuthRoleAddRequest,
    AuthRoleAddResponse, AuthRoleDeleteRequest, AuthRoleDeleteResponse, AuthRoleGetRequest,
    AuthRoleGetResponse, AuthRoleGrantPermissionRequest, AuthRoleGrantPermissionResponse,
    AuthRoleListRequest, AuthRoleListResponse, AuthRoleRevokePermissionRequest,
    AuthRoleRevokePermissionResponse, AuthStatusRequest, AuthStatusResponse, AuthUserAddRequest,
    AuthUserAddResponse, AuthUserChangePasswordRequest, AuthUserChangePasswordResponse,
    AuthUserDeleteRequest, AuthUserDeleteResponse, AuthUserGetRequest, AuthUserGetResponse,
    AuthUserGrantRoleRequest, AuthUserGrantRoleResponse, AuthUserListRequest, AuthUserListResponse,
    AuthUserRevokeRoleRequest, AuthUserRevokeRoleResponse, AuthenticateRequest, AuthenticateResponse,
    ResponseHeader,
};
use balsa_wire::store::command::Op;
use balsa_wire::store::{AuthChanged, IssueToken};
use bytes::Bytes;
use std::sync::Arc;
use tonic::{Request, Response, Status};

use super::{Answer, Shared};
use crate::accounts::{AuthState, ROOT};
use crate::apply::Reply;
use crate::auth::password_checks::PasswordChecks;
use crate::auth::{Caller, Permit, Tokens, password, simple_token};
use crate::authorizer::Authorizer;
use crate::context::MemberContext;
use crate::error::Error;
use crate::host;
use crate::net::credentials::Credentials;

/// Stock etcd's words; they are in none of its tables, so that the code is `Unknown`.
const NO_PASSWORD_USER: &str = "auth: authentication failed, password was given for no password user";

pub struct AuthService {
    context: MemberContext,
    authorizer: Authorizer,
    bcrypt_cost: u32,
    password_checks: PasswordChecks,
}

impl AuthService {
    pub fn new(shared: &Shared) -> Self {
        AuthService {
            context: shared.context.clone(),
            authorizer: shared.authorizer.clone(),
            bcrypt_cost: shared.bcrypt_cost,
            password_checks: PasswordChecks::default(),
        }
    }

    /// Through the log. The header of the answer, and the message that was asked for.
    async fn change<T>(
        &self,
        request: Request<T>,
        op: impl FnOnce(T) -> Op,
    ) -> Result<Option<ResponseHeader>, Status> {
        let credentials = Credentials::of(&request);
        self.changed(&credentials, op(request.into_inner())).await
    }

    async fn changed(&self, credentials: &Credentials, op: Op) -> Result<Option<ResponseHeader>, Status> {
        Ok(self.header(auth_changed(self.authorizer.propose(credentials, op).await?).revision))
    }

    fn header(&self, revision: i64) -> Option<ResponseHeader> {
        let mut header = Some(ResponseHeader { revision, ..ResponseHeader::default() });
        self.context.fill(&mut header);
        header
    }

    /// Reads users and roles after a read barrier, if `question` permits the caller.
    async fn look<T>(
        &self,
        request: &Request<T>,
        question: impl Fn(Permit<'_>) -> Result<(), Error>,
    ) -> Result<(Option<ResponseHeader>, Arc<AuthState>), Status> {
        self.context.consensus.read_barrier().await?;
        self.authorizer.admit(&Credentials::of(request), question).await?;
        Ok((Some(self.context.header()), self.context.mvcc.auth()))
    }

    /// The auth revision at which the password was right.
    async fn check_password(&self, name: &str, password: &str) -> Result<u64, Status> {
        let state = self.context.mvcc.auth();
        if !state.is_enabled() {
            return Err(Error::AuthNotEnabled.into());
        }
        let user = state.user(name).ok_or(Error::AuthFailed)?;
        let Some(hash) = user.password.clone() else { return Err(Status::unknown(NO_PASSWORD_USER)) };
        let password = password.to_owned();
        let fits = self.password_checks.run(name, move || password::verify(&password, &hash)).await?;
        if fits { Ok(state.revision()) } else { Err(Error::AuthFailed.into()) }
    }

    async fn token(&self, name: &str, auth_revision: u64) -> Result<AuthChanged, Status> {
        match &self.authorizer.tokens {
            Tokens::Jwt(tokens) => {
                let token =
                    tokens.sign(name, auth_revision).map_err(|error| Status::unknown(error.to_string()))?;
                Ok(AuthChanged { revision: self.context.mvcc.revision(), token })
            }
            Tokens::Simple(_) => {
                let issue = IssueToken { user: name.to_owned(), prefix: simple_token::random_prefix() };
                let issue = self.context.consensus.propose(Caller::Server, Op::IssueToken(issue));
                Ok(auth_changed(issue.await?))
            }
        }
    }

    async fn hash(&self, password: String) -> Result<String, Status> {
        let cost = self.bcrypt_cost;
        let hashed = host::spawn_blocking(move || password::hash(&password, cost)).await;
        hashed.map_err(|_| Error::Stopped)?.map_err(|error| Status::unknown(error.to_string()))
    }
}

fn auth_changed(reply: Reply) -> AuthChanged {
    match reply {
        Reply::Auth(changed) => changed,
        other => panic!("apply answered a change of users and roles with {other:?}"),
    }
}

/// The role `root` shows what it means and not what was granted to it.
fn permissions_of(state: &AuthState, name: &str) -> Option<Vec<Permission>> {
    let role = state.role(name)?;
    if name != ROOT {
        return Some(role.permissions.clone());
    }
    let everything = Permission {
        perm_type: Type::Readwrite as i32,
        key: Bytes::new(),
        range_end: Bytes::from_static(b"\0"),
    };
    Some(vec![everything])
}

/// Permits root, and any caller that `may` accepts.
fn root_or(permit: Permit<'_>, may: impl FnOnce(&str) -> bool) -> Result<(), Error> {
    let refused = match permit.root() {
        Ok(()) => return Ok(()),
        Err(refused) => refused,
    };
    match permit.caller {
        Caller::User { name, .. } if may(name) => Ok(()),
        Caller::User { .. } | Caller::Nobody | Caller::Server => Err(refused),
    }
}

#[tonic::async_trait]
impl Auth for AuthService {
    async fn auth_status(&self, _: Request<AuthStatusRequest>) -> Answer<AuthStatusResponse> {
        self.context.consensus.read_barrier().await?;
        let (header, state) = (Some(self.context.header()), self.context.mvcc.auth());
        let (enabled, auth_revision) = (state.is_enabled(), state.revision());
        Ok(Response::new(AuthStatusResponse { header, enabled, auth_revision }))
    }

    async fn auth_enable(&self, request: Request<AuthEnableRequest>) -> Answer<AuthEnableResponse> {
        let header = self.change(request, Op::AuthEnable).await?;
        Ok(Response::new(AuthEnableResponse { header }))
    }

    async fn auth_disable(&self, request: Request<AuthDisableRequest>) -> Answer<AuthDisableResponse> {
        let header = self.change(request, Op::AuthDisable).await?;
        Ok(Response::new(AuthDisableResponse { header }))
    }

    /// A token is only worth something if the password still stood when it was given out.
    async fn authenticate(&self, request: Request<AuthenticateRequest>) -> Answer<AuthenticateResponse> {
        let AuthenticateRequest { name, password } = request.into_inner();
        self.context.consensus.read_barrier().await?;
        loop {
            let checked_at = self.check_password(&name, &password).await?;
            let AuthChanged { revision, token } = self.token(&name, checked_at).await?;
            self.context.consensus.read_barrier().await?;
            if self.context.mvcc.auth().revision() == checked_at {
                let header = self.header(revision);
                return Ok(Response::new(AuthenticateResponse { header, token }));
            }
        }
    }

    async fn user_add(&self, request: Request<AuthUserAddRequest>) -> Answer<AuthUserAddResponse> {
        let credentials = Credentials::of(&request);
        let mut request = request.into_inner();
        request.hashed_password = String::new();
        let password = std::mem::take(&mut request.password);
        if !request.options.as_ref().is_some_and(|options| options.no_password) {
            request.hashed_password = self.hash(password).await?;
        }
        let header = self.changed(&credentials, Op::UserAdd(request)).await?;
        Ok(Response::new(AuthUserAddResponse { header }))
    }

    async fn user_get(&self, request: Request<AuthUserGetRequest>) -> Answer<AuthUserGetResponse> {
        let wanted = request.get_ref().name.clone();
        let myself = |permit: Permit<'_>| root_or(permit, |caller| caller == wanted);
        let (header, state) = self.look(&request, myself).await?;
        let roles = state.user(&wanted).ok_or(Error::UserNotFound)?.roles.clone();
        Ok(Response::new(AuthUserGetResponse { header, roles }))
    }

    async fn user_list(&self, request: Request<AuthUserListRequest>) -> Answer<AuthUserListResponse> {
        let (header, state) = self.look(&request, |permit| permit.root()).await?;
        Ok(Response::new(AuthUserListResponse { header, users: state.user_names() }))
    }

    async fn user_delete(&self, request: Request<AuthUserDeleteRequest>) -> Answer<AuthUserDeleteResponse> {
        let header = self.change(request, Op::UserDelete).await?;
        Ok(Response::new(AuthUserDeleteResponse { header }))
    }

    /// An empty password shuts the user out: no password fits any more.
    async fn user_change_password(
        &self,
        request: Request<AuthUserChangePasswordRequest>,
    ) -> Answer<AuthUserChangePasswordResponse> {
        let credentials = Credentials::of(&request);
        let mut request = request.into_inner();
        request.hashed_password = String::new();
        let password = std::mem::take(&mut request.password);
        if !password.is_empty() {
            request.hashed_password = self.hash(password).await?;
        }
        let header = self.changed(&credentials, Op::UserChangePassword(request)).await?;
        Ok(Response::new(AuthUserChangePasswordResponse { header }))
    }

    async fn user_grant_role(
        &self,
        request: Request<AuthUserGrantRoleRequest>,
    ) -> Answer<AuthUserGrantRoleResponse> {
        let header = self.change(request, Op::UserGrantRole).await?;
        Ok(Response::new(AuthUserGrantRoleResponse { header }))
    }

    async fn user_revoke_role(
        &self,
        request: Request<AuthUserRevokeRoleRequest>,
    ) -> Answer<AuthUserRevokeRoleResponse> {
        let header = self.change(request, Op::UserRevokeRole).await?;
        Ok(Response::new(AuthUserRevokeRoleResponse { header }))
    }

    async fn role_add(&self, request: Request<AuthRoleAddRequest>) -> Answer<AuthRoleAddResponse> {
        let header = self.change(request, Op::RoleAdd).await?;
        Ok(Response::new(AuthRoleAddResponse { header }))
    }

    async fn role_get(&self, request: Request<AuthRoleGetRequest>) -> Answer<AuthRoleGetResponse> {
        let wanted = request.get_ref().role.clone();
        let mine = |permit: Permit<'_>| {
            let has = |caller: &str| permit.state.user(caller).is_some_and(|user| user.has_role(&wanted));
            root_or(permit, has)
        };
        let (header, state) = self.look(&request, mine).await?;
        let perm = permissions_of(&state, &wanted).ok_or(Error::RoleNotFound)?;
        Ok(Response::new(AuthRoleGetResponse { header, perm }))
    }

    async fn role_list(&self, request: Request<AuthRoleListRequest>) -> Answer<AuthRoleListResponse> {
        let (header, state) = self.look(&request, |permit| permit.root()).await?;
        Ok(Response::new(AuthRoleListResponse { header, roles: state.role_names() }))
    }

    async fn role_delete(&self, request: Request<AuthRoleDeleteRequest>) -> Answer<AuthRoleDeleteResponse> {
        let header = self.change(request, Op::RoleDelete).await?;
        Ok(Response::new(AuthRoleDeleteResponse { header }))
    }

    async fn role_grant_permission(
        &self,
        request: Request<AuthRoleGrantPermissionRequest>,
    ) -> Answer<AuthRoleGrantPermissionResponse> {
        let header = self.change(request, Op::RoleGrantPermission).await?;
        Ok(Response::new(AuthRoleGrantPermissionResponse { header }))
    }

    async fn role_revoke_permission(
        &self,
        request: Request<AuthRoleRevokePermissionRequest>,
    ) -> Answer<AuthRoleRevokePermissionResponse> {
        let header = self.change(request, Op::RoleRevokePermission).await?;
        Ok(Response::new(AuthRoleRevokePermissionResponse { header }))
    }
}
