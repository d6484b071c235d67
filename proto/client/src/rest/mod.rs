//! Sends JSON over HTTP/2 to any Kubernetes API server, including aggregated ones.

mod call;
mod discovery;
mod watch;

use async_trait::async_trait;
use bytes::Bytes;
use http::Method;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ListMeta;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::sync::mpsc;

use self::call::{Call, JSON};
pub use self::discovery::Discovery;
use super::connection::Connection;
use super::error::Error;
use super::json::decode;
use super::transport::{Transport, WatchStream};
use balsa_wire::resources::patch_request::Type as PatchType;
use balsa_wire::resources::{
    CreateRequest, DeleteRequest, GetRequest, ListRequest, PatchRequest, Projection, ResourceType, Target,
    UpdateRequest, WatchRequest,
};

/// Objects in one page of a list (client-go: the same).
const PAGE_OBJECTS: &str = "500";

/// Servers that cannot project send whole objects, which have metadata too.
const METADATA: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json";
const METADATA_LIST: &str =
    "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";

#[derive(Clone)]
pub(super) struct RestTransport {
    connection: Connection,
}

#[derive(Deserialize)]
struct Page {
    #[serde(default)]
    metadata: ListMeta,
    items: Option<Vec<Box<RawValue>>>,
}

impl RestTransport {
    pub fn new(connection: Connection) -> Self {
        Self { connection }
    }

    pub async fn read(&self, path: &[&str], query: &[(&str, &str)]) -> Result<Bytes, Error> {
        let call = query.iter().fold(Call::path(path), |call, (name, value)| call.query(name, value));
        call.read(&self.connection).await
    }

    pub async fn post(&self, path: &[&str], json: Bytes) -> Result<Bytes, Error> {
        Call::path(path).body(Method::POST, JSON, json).read(&self.connection).await
    }

    /// Reads all pages. The resourceVersion stays text, because an aggregated server need not use numbers.
    async fn list_pages(&self, request: &ListRequest) -> Result<(Vec<Bytes>, String), Error> {
        let mut items = Vec::new();
        let mut token = String::new();
        loop {
            let call =
                selecting(request, METADATA_LIST).query("limit", PAGE_OBJECTS).query("continue", &token);
            let page: Page = decode("list", &call.read(&self.connection).await?)?;
            items.extend(page.items.iter().flatten().map(|item| Bytes::from(item.get().to_owned())));
            match page.metadata.continue_.filter(|next| !next.is_empty()) {
                None => return Ok((items, page.metadata.resource_version.unwrap_or_default())),
                Some(next) if next == token => return Err(Error::unreachable("a list repeats its page")),
                Some(next) => token = next,
            }
        }
    }
}

#[async_trait]
impl Transport for RestTransport {
    async fn get(&self, request: GetRequest) -> Result<Bytes, Error> {
        let accept = accept(request.projection(), METADATA);
        Call::target(request.target).accept(accept).read(&self.connection).await
    }

    async fn list(&self, request: ListRequest) -> Result<(Vec<Bytes>, u64), Error> {
        let (items, version) = self.list_pages(&request).await?;
        Ok((items, version.parse().unwrap_or(0)))
    }

    async fn create(&self, request: CreateRequest) -> Result<Bytes, Error> {
        let call = writing(request.target, &request.field_manager, request.dry_run);
        call.body(Method::POST, JSON, request.json).read(&self.connection).await
    }

    async fn update(&self, request: UpdateRequest) -> Result<Bytes, Error> {
        let call = writing(request.target, &request.field_manager, request.dry_run);
        call.body(Method::PUT, JSON, request.json).read(&self.connection).await
    }

    async fn patch(&self, request: PatchRequest) -> Result<Bytes, Error> {
        let content_type = match request.r#type() {
            PatchType::Json => "application/json-patch+json",
            PatchType::Merge => "application/merge-patch+json",
            PatchType::Strategic => "application/strategic-merge-patch+json",
            PatchType::Apply => "application/apply-patch+yaml",
        };
        let call = writing(request.target, &request.field_manager, request.dry_run);
        let call = call.query("force", if request.force { "true" } else { "" });
        call.body(Method::PATCH, content_type, request.body).read(&self.connection).await
    }

    async fn delete(&self, request: DeleteRequest) -> Result<Bytes, Error> {
        // Without a name the path would be that of the whole collection.
        if request.target.as_ref().is_none_or(|target| target.name.is_empty()) {
            return Err(Error::Encode { what: "delete", message: "the name is empty".to_owned() });
        }
        Call::target(request.target).body(Method::DELETE, JSON, request.options).read(&self.connection).await
    }

    async fn discover(&self) -> Result<Vec<ResourceType>, Error> {
        Ok(self.discovery().await?.types)
    }

    async fn watch(&self, requests: mpsc::Receiver<WatchRequest>) -> Result<WatchStream, Error> {
        Ok(watch::start(self.clone(), requests))
    }
}

fn accept(projection: Projection, metadata: &'static str) -> &'static str {
    match projection {
        Projection::Full => JSON,
        Projection::Metadata => metadata,
    }
}

fn selecting(request: &ListRequest, metadata: &'static str) -> Call {
    Call::target(request.target.clone())
        .accept(accept(request.projection(), metadata))
        .query("labelSelector", &request.label_selector)
        .query("fieldSelector", &request.field_selector)
}

fn writing(target: Option<Target>, field_manager: &str, dry_run: bool) -> Call {
    Call::target(target)
        .query("fieldManager", field_manager)
        .query("dryRun", if dry_run { "All" } else { "" })
}
