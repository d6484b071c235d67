//! Questions: how a plan learns what no watch tells.
//!
//! A plan returns `Action::ask(question)`. The actor puts the question to an [`Outside`], which is the apiserver or a fake, and
//! runs the actions that the question returns before the rest of the plan. An error ends the plan, which is retried. A new
//! question is one type beside its controller; those that several controllers share are in `questions/`.

mod live;

use std::fmt;

use async_trait::async_trait;
use balsa_client::{
    DeleteOptions, Discovery, Error, Listed, ObjectKey, PartialObject, ResourceType, SubresourceRef,
};
use balsa_machinery::Selector;
use jiff::Timestamp;
use k8s_openapi::api::authorization::v1::SubjectAccessReviewSpec;
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use super::World;
use super::action::Action;

/// The actions that follow from an answer.
pub type Answer = Result<Vec<Action>, Error>;

/// `Display` names the question in errors and in test scripts.
#[async_trait]
pub trait Question: fmt::Display + Send + Sync {
    async fn ask(self: Box<Self>, outside: &dyn Outside, world: &World, now: Timestamp) -> Answer;
}

/// Live requests, which bypass every cache. A question writes only where a refusal must end up in a status.
#[async_trait]
pub trait Outside: Sync {
    async fn discovery(&self) -> Result<Discovery, Error>;
    async fn resource_of(&self, group: &str, kind: &str) -> Result<Option<ResourceType>, Error>;
    /// Reads an object or a subresource.
    async fn object(&self, address: &SubresourceRef) -> Result<Value, Error>;
    async fn objects(&self, ty: &ResourceType, namespace: &str) -> Result<Vec<PartialObject>, Error>;
    async fn pods(&self, namespace: &str) -> Result<Vec<Pod>, Error>;
    async fn labelled(
        &self,
        ty: &ResourceType,
        namespace: &str,
        selector: &Selector,
    ) -> Result<Listed<PartialObject>, Error>;
    async fn remove(
        &self,
        ty: &ResourceType,
        object: &PartialObject,
        options: &DeleteOptions,
    ) -> Result<(), Error>;
    async fn merge_patch(&self, ty: &ResourceType, key: &ObjectKey, patch: Value) -> Result<(), Error>;
    async fn replace_subresource(&self, address: &SubresourceRef, body: &Value) -> Result<(), Error>;
    /// Reads a REST path, such as that of a metric.
    async fn read(&self, path: &[&str], query: &[(&str, &str)]) -> Result<Value, Error>;
    async fn allows(&self, review: SubjectAccessReviewSpec) -> Result<bool, Error>;
}

impl dyn Outside + '_ {
    /// The object, or `None` if the server says that it does not exist. A resource that is not served is an error.
    pub async fn find(&self, address: &SubresourceRef) -> Result<Option<Value>, Error> {
        match self.object(address).await {
            Err(error) if error.is_not_found() && !error.is_unknown_resource() => Ok(None),
            result => result.map(Some),
        }
    }
}
