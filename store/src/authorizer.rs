//! Identifies the sender of a request and checks its permissions.
//! Every service does this first.
//!
//! A follower may lag behind a change of users and roles that its client already knows of. So a refusal counts only
//! after this member has caught up: it then looks a second time.

use crate::apply::Reply;
use crate::auth::simple_token::index_of;
use crate::auth::{Caller, Permit, Tokens};
use crate::context::MemberContext;
use crate::error::Error;
use crate::lease::Lessor;
use crate::limits::ORIGIN_BYTES;
use crate::net::credentials::Credentials;
use crate::protocol::Command;
use balsa_wire::ORIGIN_METADATA;
use balsa_wire::archive::Origin;
use balsa_wire::store::command::Op;
use bytes::Bytes;
use prost::Message;

/// Cheap to clone.
#[derive(Clone)]
pub struct Authorizer {
    pub context: MemberContext,
    pub lessor: Lessor,
    pub tokens: Tokens,
    /// The name in a client certificate is a user's.
    pub trust_certificates: bool,
}

/// Identifies the sender of a write.
pub(crate) struct Sender {
    pub credentials: Credentials,
    /// The origin that the client claims, as the API server does for its users.
    claimed: Option<Origin>,
}

impl Sender {
    pub fn of<T>(request: &tonic::Request<T>) -> Result<Self, tonic::Status> {
        let origin = request
            .metadata()
            .get_bin(ORIGIN_METADATA)
            .map(|value| value.to_bytes().map_err(|_| bad_origin()));
        Self::claiming(Credentials::of(request), origin.transpose()?)
    }

    pub fn claiming(credentials: Credentials, origin: Option<Bytes>) -> Result<Self, tonic::Status> {
        let decode = |bytes: Bytes| {
            (bytes.len() <= ORIGIN_BYTES).then(|| Origin::decode(bytes).ok()).flatten().ok_or_else(bad_origin)
        };
        Ok(Self { credentials, claimed: origin.map(decode).transpose()? })
    }
}

fn bad_origin() -> tonic::Status {
    tonic::Status::invalid_argument(format!(
        "{ORIGIN_METADATA} must be an Origin of at most {ORIGIN_BYTES} bytes"
    ))
}

impl Authorizer {
    pub fn is_open(&self) -> bool {
        !self.context.mvcc.auth().is_enabled()
    }

    /// Asked anew for each request of a stream: tokens run out.
    pub async fn caller(&self, credentials: &Credentials) -> Result<Caller, Error> {
        if self.is_open() {
            return Ok(Caller::Nobody);
        }
        if let Some(token) = credentials.token.as_deref() {
            return self.bearer(token).await.ok_or(Error::InvalidAuthToken);
        }
        let name = credentials.common_name.as_ref().filter(|_| self.trust_certificates);
        Ok(name.map_or(Caller::Nobody, |name| self.recognised(name.0.to_string())))
    }

    async fn bearer(&self, token: &str) -> Option<Caller> {
        match &self.tokens {
            Tokens::Jwt(tokens) => tokens.verify(token),
            Tokens::Simple(tokens) => {
                // Another member may have given it out a moment ago.
                self.context.consensus.wait_applied_entry(index_of(token)?).await.ok()?;
                tokens.user_of(token).map(|name| self.recognised(name))
            }
        }
    }

    fn recognised(&self, name: String) -> Caller {
        Caller::User { name, auth_revision: self.context.mvcc.auth().revision() }
    }

    /// Asks on the state as it is on this member now.
    pub fn ask(
        &self,
        caller: &Caller,
        question: impl FnOnce(Permit<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let state = self.context.mvcc.auth();
        question(Permit { state: &state, caller })
    }

    /// Identifies, asks, and asks again after catching up with the cluster if the answer was no.
    pub async fn admit(
        &self,
        credentials: &Credentials,
        question: impl Fn(Permit<'_>) -> Result<(), Error>,
    ) -> Result<Caller, Error> {
        let first = self.try_admit(credentials, &question).await;
        if !self.may_be_behind(credentials, &first) {
            return first;
        }
        self.context.consensus.read_barrier().await?;
        self.try_admit(credentials, &question).await
    }

    /// Admits any known user. It precedes work that a request causes before its keys can be checked.
    pub(crate) async fn admit_user(&self, credentials: &Credentials) -> Result<(), Error> {
        self.admit(credentials, |permit| permit.user()).await.map(drop)
    }

    async fn try_admit(
        &self,
        credentials: &Credentials,
        question: impl Fn(Permit<'_>) -> Result<(), Error>,
    ) -> Result<Caller, Error> {
        let caller = self.caller(credentials).await?;
        self.ask(&caller, question)?;
        Ok(caller)
    }

    /// Proposes in the sender's name, if the sender is permitted to.
    pub async fn propose(&self, credentials: &Credentials, op: Op) -> Result<Reply, Error> {
        self.propose_as(credentials, op, |_| None).await
    }

    /// Like [`Self::propose`], for a command that changes keys. It adds the origin if there is an archive.
    pub(crate) async fn propose_write(&self, sender: &Sender, op: Op) -> Result<Reply, Error> {
        self.propose_as(&sender.credentials, op, |caller| self.origin(sender, caller)).await
    }

    /// Only a client that may write all keys can name another user. Apply knows a user of the store without an origin.
    fn origin(&self, sender: &Sender, caller: &Caller) -> Option<Origin> {
        static ALL: Bytes = Bytes::from_static(b"\0");
        if !self.context.mvcc.has_archive() {
            return None;
        }
        let claimed =
            sender.claimed.clone().filter(|_| self.ask(caller, |permit| permit.write(&ALL, &ALL)).is_ok());
        let certified = sender.credentials.common_name.as_ref().filter(|_| *caller == Caller::Nobody);
        claimed.or_else(|| certified.map(|name| Origin { user: name.0.to_string(), ..Origin::default() }))
    }

    async fn propose_as(
        &self,
        credentials: &Credentials,
        op: Op,
        origin: impl Fn(&Caller) -> Option<Origin>,
    ) -> Result<Reply, Error> {
        if self.is_open() && credentials.is_empty() {
            return self.submit(origin(&Caller::Nobody), Caller::Nobody, op).await;
        }
        let first = self.try_propose(credentials, op.clone(), &origin).await;
        if !self.may_be_behind(credentials, &first) {
            return first;
        }
        self.context.consensus.read_barrier().await?;
        self.try_propose(credentials, op, &origin).await
    }

    async fn try_propose(
        &self,
        credentials: &Credentials,
        op: Op,
        origin: impl Fn(&Caller) -> Option<Origin>,
    ) -> Result<Reply, Error> {
        let caller = self.caller(credentials).await?;
        self.ask(&caller, |permit| permit.command(&op, &self.lessor))?;
        self.submit(origin(&caller), caller, op).await
    }

    async fn submit(&self, origin: Option<Origin>, caller: Caller, op: Op) -> Result<Reply, Error> {
        let consensus = &self.context.consensus;
        consensus.reply_of(consensus.submit_command(Command { origin, ..Command::of_op(caller, op) })?).await
    }

    /// These mean that nothing was done, and could come of users and roles as they no longer are.
    fn may_be_behind<T>(&self, credentials: &Credentials, outcome: &Result<T, Error>) -> bool {
        let refused = matches!(
            outcome,
            Err(Error::UserEmpty | Error::UserNotFound | Error::PermissionDenied | Error::AuthOldRevision)
        );
        refused && !credentials.is_empty()
    }

    /// Checks after a read that no permission changed while it was under way.
    pub fn unchanged(&self, caller: &Caller) -> Result<(), Error> {
        match caller {
            Caller::User { auth_revision, .. } if *auth_revision != self.context.mvcc.auth().revision() => {
                Err(Error::AuthOldRevision)
            }
            Caller::User { .. } | Caller::Nobody | Caller::Server => Ok(()),
        }
    }
}
