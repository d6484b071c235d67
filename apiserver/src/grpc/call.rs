//! One message as a request of its own: its sender, its authorization, and its audit events.

use std::sync::{Arc, OnceLock};

use balsa_kinds::warnings::Warnings;
use balsa_schema::error::ApiError;
use bytes::Bytes;
use http::{Extensions, HeaderMap};
use jiff::Timestamp;
use tonic::{Request, Status};

use super::{WATCH_PATH, to_status};
use crate::audit::{Arrival, AuditContext, Level, Stage};
use crate::http::access::Access;
use crate::http::resource::user_agent;
use crate::http::writing::{check_manager, product_of};
use crate::http::{audited, lists};
use crate::negotiate::{Encoding, META_V1, View, Wanted};
use crate::operations::list::Listed;
use crate::pipeline::{Api, Target, Writer};
use crate::request::{RequestInfo, User};
use crate::sharing::Consumer;

pub struct Call {
    sender: Arc<Sender>,
    /// A message on a watch stream, whose credential may have expired or been revoked since the stream was opened.
    is_on_stream: bool,
    /// None where nothing is audited.
    arrival: Option<Arc<Arrival>>,
    audit: OnceLock<AuditContext>,
    /// What was authorized, and for which user.
    granted: OnceLock<(RequestInfo, User)>,
}

/// What all messages of one HTTP request have in common.
struct Sender {
    caller: User,
    headers: HeaderMap,
    access: Access,
}

impl Call {
    /// Takes the authenticated caller from the extensions.
    pub fn new(extensions: &Extensions, headers: HeaderMap) -> Result<Call, ApiError> {
        let caller = extensions.get::<User>().cloned().ok_or_else(ApiError::unauthorized)?;
        let access = extensions.get::<Access>().cloned().unwrap_or_default();
        Ok(Call {
            sender: Arc::new(Sender { caller, headers, access }),
            is_on_stream: false,
            arrival: extensions.get::<Arc<Arrival>>().cloned(),
            audit: OnceLock::new(),
            granted: OnceLock::new(),
        })
    }

    /// The call of a large message has begun before the message was complete.
    pub fn of<M>(request: Request<M>) -> Result<(Arc<Call>, M), Status> {
        let (metadata, mut extensions, message) = request.into_parts();
        if let Some(begun) = extensions.remove::<Arc<Call>>() {
            return Ok((begun, message));
        }
        let call = Call::new(&extensions, metadata.into_headers()).map_err(|error| to_status(&error))?;
        Ok((Arc::new(call), message))
    }

    /// Another message of the same stream.
    pub fn next(&self) -> Call {
        let anew = |arrival: &Arc<Arrival>| {
            let (audit_id, received) = (uuid::Uuid::new_v4().to_string(), Timestamp::now());
            Arc::new(Arrival { audit_id, received, caller: OnceLock::new(), ..Arrival::clone(arrival) })
        };
        Call {
            sender: self.sender.clone(),
            is_on_stream: true,
            arrival: self.arrival.as_ref().map(anew),
            audit: OnceLock::new(),
            granted: OnceLock::new(),
        }
    }

    /// The identity that pays for the call's memory, which is known before authorization.
    pub fn consumer(&self) -> Consumer {
        Consumer::of(&self.sender.caller)
    }

    pub fn is_from_node(&self) -> bool {
        self.sender.caller.in_group("system:nodes")
    }

    /// Begins the audit events, and returns the user that the message acts as.
    pub async fn authorize(&self, api: &Api, info: &RequestInfo) -> Result<User, ApiError> {
        match self.granted.get() {
            Some((granted, user)) if granted == info => return Ok(user.clone()),
            Some(_) => return Err(ApiError::bad_request("the message names more than one target")),
            None => {}
        }
        let Sender { caller, headers, access } = &*self.sender;
        let caller = if self.is_on_stream {
            let info = RequestInfo { path: WATCH_PATH.to_owned(), ..info.clone() };
            Box::pin(access.authenticate(api, headers, &info, self.arrival.as_ref())).await?
        } else {
            caller.clone()
        };
        if let Some(arrival) = &self.arrival {
            let caller = arrival.caller.get_or_init(|| caller.clone());
            let audit = api.auditor.begin_for(Some(caller), info, arrival).await?;
            audited::annotate_credential(self.audit.get_or_init(|| audit));
        }
        let user = access.authorize(api, caller, headers, info, self.audit.get()).await?;
        Ok(self.granted.get_or_init(|| (info.clone(), user)).1.clone())
    }

    pub fn writer(&self, field_manager: String, dry_run: bool) -> Result<Writer, ApiError> {
        let (info, user) = self.granted.get().expect("a call is authorized before it writes");
        check_manager(&info.verb, &field_manager)?;
        let is_named = !field_manager.is_empty();
        Ok(Writer {
            user: user.clone(),
            manager: if is_named { field_manager } else { product_of(user_agent(&self.sender.headers)) },
            is_named,
            validation: "",
            dry_run,
            warnings: Warnings::default(),
            audit: self.audit(),
            is_own: false,
        })
    }

    pub fn audit(&self) -> AuditContext {
        self.audit.get().cloned().unwrap_or_default()
    }

    /// Notes the objects of a list.
    pub async fn lists(&self, target: &Target, listed: &Listed, is_metadata: bool) {
        let Some(audit) = self.audit.get().filter(|audit| audit.records(Level::RequestResponse)) else {
            return;
        };
        let view = if is_metadata { View::Metadata } else { View::Object };
        let wanted = Wanted { encoding: Encoding::Json, view, meta_version: META_V1 };
        if let Ok(answer) = lists::list_answer(&target.kind, wanted, listed.clone(), false) {
            audited::read(audit, &target.info("list"), answer).await;
        }
    }

    /// Notes that the answer has begun. Its events end when the call is dropped.
    pub async fn starts(&self) {
        let Some(audit) = self.audit.get() else { return };
        audit.answers_code(200);
        audit.reach(Stage::ResponseStarted).await;
    }

    /// Notes the outcome, and ends the events.
    pub async fn ends(&self, code: u16, outcome: Result<&Bytes, &ApiError>) {
        let Some(audit) = self.audit.get() else { return };
        match outcome {
            Ok(object) => {
                audit.answers_code(code);
                if !object.is_empty() {
                    audit.answers(object, "json");
                }
            }
            Err(error) => audit.answers_status(error.status()),
        }
        audit.reach(Stage::ResponseComplete).await;
    }
}
