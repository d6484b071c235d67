//! The calls of the door, one function each: resolve, authorize, call the verb, encode.

use std::pin::Pin;

use balsa_kinds::warnings::fitting;
use balsa_schema::FieldValidation;
use balsa_schema::error::ApiError;
use balsa_schema::managed_fields::apply_body;
use balsa_wire::resources as pb;
use balsa_wire::resources::resources_server::Resources;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, Stream};
use serde_json::Value;
use tonic::{Request, Response, Status};

use super::call::Call;
use super::{Door, Selected, Selectors, placed, selected, to_status, watch};
use crate::cache::{ApiObject, encode};
use crate::flowcontrol::{Asked, Listing};
use crate::http::access::starting;
use crate::http::render;
use crate::http::resource::{kind_warnings, note_deprecation};
use crate::http::weight::{Format, is_large};
use crate::http::writing::{PATCH_TYPES, force_without_apply};
use crate::metrics::{Manner, Subject};
use crate::negotiate::META_V1;
use crate::operations::list::{self, ListOptions, Listed};
use crate::operations::patch::{self, Patch, PatchType};
use crate::operations::select::Selection;
use crate::operations::{apply, binding, create, delete, eviction, finalize, get, reviews, scale, update};
use crate::pipeline::body::{self, Decoded};
use crate::pipeline::{Target, WriteOutcome, Writer};
use crate::request::{DeleteOptions, RequestInfo};
use crate::{limits, serving};

type Answer = Result<Response<pb::Object>, Status>;
type Streamed<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Resources for Door {
    type WatchStream = Streamed<pb::WatchResponse>;
    type ListStream = Streamed<pb::ListResponse>;

    async fn watch(
        &self,
        request: Request<tonic::Streaming<pb::WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let (call, requests) = Call::of(request)?;
        let answers = watch::start(self.api.clone(), call, requests, self.shutdown.clone());
        Ok(Response::new(Box::pin(answers.map_err(|error| to_status(&error))?)))
    }

    async fn list(&self, request: Request<pb::ListRequest>) -> Result<Response<Self::ListStream>, Status> {
        let (call, message) = Call::of(request)?;
        let is_metadata = message.projection() == pb::Projection::Metadata;
        let (target, listed) = match self.listed(&call, &message).await {
            Ok(listed) => listed,
            Err(error) => {
                call.ends(0, Err(&error)).await;
                return Err(to_status(&error));
            }
        };
        call.lists(&target, &listed, is_metadata).await;
        call.ends(200, Ok(&NOTHING)).await;
        Ok(Response::new(Box::pin(list_chunks(target, listed, is_metadata))))
    }

    async fn get(&self, request: Request<pb::GetRequest>) -> Answer {
        let (call, mut message) = Call::of(request)?;
        let head =
            Head { verb: "get", target: message.target.take(), body: Bytes::new(), format: Format::Plain };
        self.unary(&call, head, |target| self.get_object(target, message).boxed()).await
    }

    async fn create(&self, request: Request<pb::CreateRequest>) -> Answer {
        let (call, mut message) = Call::of(request)?;
        let (target, body) = (message.target.take(), message.json.clone());
        let head = Head { verb: "create", target, body, format: Format::Plain };
        self.unary(&call, head, |target| self.create_object(&call, target, message).boxed()).await
    }

    async fn update(&self, request: Request<pb::UpdateRequest>) -> Answer {
        let (call, mut message) = Call::of(request)?;
        let (target, body) = (message.target.take(), message.json.clone());
        let head = Head { verb: "update", target, body, format: Format::Plain };
        self.unary(&call, head, |target| self.update_object(&call, target, message).boxed()).await
    }

    async fn patch(&self, request: Request<pb::PatchRequest>) -> Answer {
        let (call, mut message) = Call::of(request)?;
        let format = match message.r#type() {
            pb::patch_request::Type::Json => Format::JsonPatch,
            pb::patch_request::Type::Apply => Format::Yaml,
            pb::patch_request::Type::Merge | pb::patch_request::Type::Strategic => Format::Plain,
        };
        let head = Head { verb: "patch", target: message.target.take(), body: message.body.clone(), format };
        self.unary(&call, head, |target| self.patch_object(&call, target, message).boxed()).await
    }

    async fn delete(&self, request: Request<pb::DeleteRequest>) -> Answer {
        let (call, mut message) = Call::of(request)?;
        let (target, body) = (message.target.take(), message.options.clone());
        let head = Head { verb: "delete", target, body, format: Format::Plain };
        self.unary(&call, head, |target| self.delete_object(&call, target, message).boxed()).await
    }

    async fn discover(
        &self,
        request: Request<pb::DiscoverRequest>,
    ) -> Result<Response<pb::DiscoverResponse>, Status> {
        let (call, pb::DiscoverRequest {}) = Call::of(request)?;
        let discovered = self.discovered(&call).await;
        call.ends(200, discovered.as_ref().map(|_| &NOTHING)).await;
        discovered.map(Response::new).map_err(|error| to_status(&error))
    }
}

/// What is not told of an answer.
static NOTHING: Bytes = Bytes::new();

/// What a call about one object is authorized and scheduled by.
struct Head {
    verb: &'static str,
    target: Option<pb::Target>,
    body: Bytes,
    format: Format,
}

/// The answer to a call about one object.
struct Made {
    /// What REST would answer, for the audit log.
    code: u16,
    json: Bytes,
    warnings: Vec<String>,
}

impl Made {
    fn ok(json: Bytes) -> Made {
        Made { code: 200, json, warnings: Vec::new() }
    }

    fn created(json: Bytes) -> Made {
        Made { code: 201, ..Made::ok(json) }
    }

    fn written(target: &Target, written: &WriteOutcome) -> Made {
        let json = json_of(target, &written.object);
        if written.created { Made::created(json) } else { Made::ok(json) }
    }

    /// Adds the warnings about the body, then those about what was done with it.
    fn warned(self, of_body: &[String], writer: &Writer) -> Made {
        Made { warnings: [fitting(of_body), writer.warnings.take()].concat(), ..self }
    }
}

fn json_of(target: &Target, object: &ApiObject) -> Bytes {
    render::json_of(&target.kind, object)
}

impl Door {
    /// Authorizes the call, waits for its seat, serves it, and audits the outcome.
    async fn unary<'c>(
        &self,
        call: &Call,
        head: Head,
        serve: impl FnOnce(Target) -> BoxFuture<'c, Result<Made, ApiError>> + Send,
    ) -> Answer {
        let api = &self.api;
        let served = async {
            let found = selected(api, call, head.verb, head.target, Selectors::default()).await?;
            let place = placed(api, &found, Listing::default()).await?;
            let Selected { user, info, target } = found;
            let is_large = is_large(api, &target.kind, &info, &head.body, head.format);
            let of_kind = kind_warnings(&target, head.verb, &call.audit());
            let mut made = api.flow.capacity().large_work.run_if(is_large, &user, serve(target)).await?;
            made.warnings.extend(of_kind);
            drop(place);
            crate::client_faults::after().await.map(|()| made)
        };
        match served.await {
            Ok(Made { code, json, warnings }) => {
                call.ends(code, Ok(&json)).await;
                Ok(Response::new(pb::Object { json, warnings }))
            }
            Err(error) => {
                call.ends(0, Err(&error)).await;
                Err(to_status(&error))
            }
        }
    }

    /// Takes the same right as `GET /apis`.
    async fn discovered(&self, call: &Call) -> Result<pb::DiscoverResponse, ApiError> {
        let info = RequestInfo::parse("GET", "/apis", "");
        serving::is_about(Subject::of(&info, None, Manner::default()));
        let user = call.authorize(&self.api, &info).await?;
        let asked = Asked { user: &user, info: &info, kind: None, listing: Listing::default() };
        let _place = self.api.flow.enter(&asked).await?;
        if !self.api.registry.has_definitions() {
            return Err(starting());
        }
        // Each resource once: in the version of its group that is preferred.
        let registry = self.api.registry.load();
        let kinds = &registry.kinds;
        let preferred = kinds.all().iter().filter(|kind| {
            kinds
                .lookup_resource(&kind.group, &kind.plural)
                .is_some_and(|first| first.version == kind.version)
        });
        let resources = preferred.map(|kind| pb::ResourceType {
            group: kind.group.to_string(),
            version: kind.version.to_string(),
            resource: kind.plural.to_string(),
            kind: kind.kind.to_string(),
            namespaced: kind.namespaced,
            verbs: kind.verbs.iter().map(|verb| (*verb).to_owned()).collect(),
        });
        Ok(pb::DiscoverResponse { resources: resources.collect() })
    }

    async fn listed(&self, call: &Call, message: &pb::ListRequest) -> Result<(Target, Listed), ApiError> {
        let selectors = Selectors { field: &message.field_selector, label: &message.label_selector };
        let found = selected(&self.api, call, "list", message.target.clone(), selectors).await?;
        let selection = Selection::parse(&found.target, &message.label_selector, &message.field_selector)?;
        let listing = Listing { has_selector: !selection.takes_all(), ..Listing::default() };
        let _place = placed(&self.api, &found, listing).await?;
        let listed = list::list(&self.api, &found.target, &selection, &ListOptions::default()).await?;
        note_deprecation(&found.target, &call.audit());
        Ok((found.target, listed))
    }

    async fn get_object(&self, target: Target, message: pb::GetRequest) -> Result<Made, ApiError> {
        if target.subresource == "scale" {
            return Ok(Made::ok(encode::served(&scale::get(&self.api, &target).await?)));
        }
        let object = get::get(&self.api, &target, None).await?;
        Ok(Made::ok(match message.projection() {
            pb::Projection::Metadata => render::metadata_of(META_V1, &object),
            pb::Projection::Full => json_of(&target, &object),
        }))
    }

    async fn create_object(
        &self,
        call: &Call,
        target: Target,
        message: pb::CreateRequest,
    ) -> Result<Made, ApiError> {
        call.audit().sends(&message.json, "json");
        let writer = call.writer(message.field_manager, message.dry_run)?;
        let json = match target.subresource.as_str() {
            "" => return self.create_main(&target, &writer, &message.json).await,
            "binding" => {
                let binding = body::plain(&message.json, "json", "Binding")?;
                binding::bind(&self.api, &target, &writer, &binding).await?;
                success()
            }
            "eviction" => {
                let eviction = body::plain(&message.json, "json", "Eviction")?;
                eviction::evict(&self.api, &target, &writer, &eviction).await?;
                success()
            }
            "token" => {
                let wish = body::plain(&message.json, "json", "TokenRequest")?;
                encode::served(&reviews::token(&self.api, &target, &writer, wish).await?)
            }
            _ => return Err(ApiError::method_not_allowed()),
        };
        Ok(Made::created(json).warned(&[], &writer))
    }

    async fn create_main(&self, target: &Target, writer: &Writer, json: &[u8]) -> Result<Made, ApiError> {
        let Decoded { object, warnings } = body::decode(&target.kind, json, "json", FieldValidation::Warn)?;
        if target.kind.prefix().is_none() {
            let (_, value) = reviews::answer(&self.api, target, writer, object).await?;
            return Ok(Made::created(encode::served(&value)).warned(&warnings, writer));
        }
        let made = create::create(&self.api, target, writer, object).await?;
        Ok(Made::created(json_of(target, &made)).warned(&warnings, writer))
    }

    async fn update_object(
        &self,
        call: &Call,
        target: Target,
        message: pb::UpdateRequest,
    ) -> Result<Made, ApiError> {
        call.audit().sends(&message.json, "json");
        let writer = call.writer(message.field_manager, message.dry_run)?;
        if target.subresource == "scale" {
            let wish = body::plain(&message.json, "json", "Scale")?;
            let value: Value = scale::update(&self.api, &target, &writer, &wish).await?;
            return Ok(Made::ok(encode::served(&value)).warned(&[], &writer));
        }
        let Decoded { object, warnings } =
            body::decode(&target.kind, &message.json, "json", FieldValidation::Warn)?;
        let made = if target.subresource == "finalize" {
            let object = finalize::finalize(&self.api, &target, &writer, &object).await?;
            Made::ok(json_of(&target, &object))
        } else {
            Made::written(&target, &update::update(&self.api, &target, &writer, object).await?)
        };
        Ok(made.warned(&warnings, &writer))
    }

    async fn patch_object(
        &self,
        call: &Call,
        target: Target,
        message: pb::PatchRequest,
    ) -> Result<Made, ApiError> {
        let patch_type = match pb::patch_request::Type::try_from(message.r#type) {
            Ok(pb::patch_request::Type::Json) => Some(PatchType::Json),
            Ok(pb::patch_request::Type::Merge) => Some(PatchType::Merge),
            Ok(pb::patch_request::Type::Strategic) => Some(PatchType::Strategic),
            Ok(pb::patch_request::Type::Apply) => None,
            Err(_) => return Err(ApiError::unsupported_media_type(PATCH_TYPES)),
        };
        call.audit().sends_patch(&message.body, "yaml");
        let writer = call.writer(message.field_manager, message.dry_run)?;
        let Some(patch_type) = patch_type else {
            let (object, mut warnings) = apply_body(&message.body, FieldValidation::Warn)?;
            warnings.extend((target.kind.hooks.warnings)(&object));
            let wish = apply::Apply { object, force: message.force };
            let written = apply::apply(&self.api, &target, &writer, wish).await?;
            let made = match target.subresource.as_str() {
                "scale" => Made::ok(encode::served(&scale::view(&target, &written.object.value())?)),
                _ => Made::written(&target, &written),
            };
            return Ok(made.warned(&warnings, &writer));
        };
        if message.force {
            return Err(force_without_apply());
        }
        let patch = Patch { patch_type, body: &message.body, validation: FieldValidation::Warn };
        if target.subresource == "scale" {
            let value = scale::patch(&self.api, &target, &writer, &patch).await?;
            return Ok(Made::ok(encode::served(&value)).warned(&[], &writer));
        }
        let (object, warnings) = patch::patch(&self.api, &target, &writer, &patch).await?;
        Ok(Made::ok(json_of(&target, &object)).warned(&warnings, &writer))
    }

    async fn delete_object(
        &self,
        call: &Call,
        target: Target,
        message: pb::DeleteRequest,
    ) -> Result<Made, ApiError> {
        call.audit().sends(&message.options, "json");
        let options = DeleteOptions::parse(&message.options)?;
        let writer = call.writer(String::new(), !options.dry_run.is_empty())?;
        let deleted = delete::delete(&self.api, &target, &writer, &options).await?;
        Ok(Made::ok(json_of(&target, &deleted.object)).warned(&[], &writer))
    }
}

fn success() -> Bytes {
    Bytes::from(balsa_schema::error::Status::success(None).to_json())
}

/// Chunks of about a frame each; the last one says so, even when nothing is listed.
fn list_chunks(
    target: Target,
    listed: Listed,
    is_metadata: bool,
) -> impl Stream<Item = Result<pb::ListResponse, Status>> + Send {
    let revision = listed.revision;
    let mut items = listed.items.into_iter().peekable();
    let mut done = false;
    futures::stream::iter(std::iter::from_fn(move || {
        if done {
            return None;
        }
        let mut chunk = pb::ListResponse::default();
        let mut size_bytes = 0;
        while size_bytes < limits::LIST_CHUNK_BYTES
            && let Some(object) = items.next()
        {
            let json =
                if is_metadata { render::metadata_of(META_V1, &object) } else { json_of(&target, &object) };
            size_bytes += json.len();
            chunk.items.push(json);
        }
        if items.peek().is_none() {
            done = true;
            chunk.last = true;
            chunk.resource_version = revision;
        }
        Some(Ok(chunk))
    }))
}
