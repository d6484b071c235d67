//! The apiserver as the [`Outside`] of questions.

use async_trait::async_trait;
use balsa_client::{
    Client, DeleteOptions, Discovery, Error, ListOptions, Listed, ObjectKey, ObjectRef, PartialObject, Patch,
    ResourceType, SubresourceRef,
};
use balsa_machinery::Selector;
use k8s_openapi::api::authorization::v1::{SubjectAccessReview, SubjectAccessReviewSpec};
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

use super::Outside;
use crate::object::{name_of, namespace_of};

#[async_trait]
impl Outside for Client {
    async fn discovery(&self) -> Result<Discovery, Error> {
        self.discover_all().await
    }

    async fn resource_of(&self, group: &str, kind: &str) -> Result<Option<ResourceType>, Error> {
        let find =
            |types: Vec<ResourceType>| types.into_iter().find(|ty| ty.group == group && ty.kind == kind);
        match find(self.discover().await?) {
            None => Ok(find(self.discover_all().await?.types)),
            found => Ok(found),
        }
    }

    async fn object(&self, address: &SubresourceRef) -> Result<Value, Error> {
        self.get_subresource(address).await
    }

    async fn objects(&self, ty: &ResourceType, namespace: &str) -> Result<Vec<PartialObject>, Error> {
        Ok(self.list_metadata(ty, namespace, &ListOptions::default()).await?.items)
    }

    async fn pods(&self, namespace: &str) -> Result<Vec<Pod>, Error> {
        Ok(self.list(namespace, &ListOptions::default()).await?.items)
    }

    async fn labelled(
        &self,
        ty: &ResourceType,
        namespace: &str,
        selector: &Selector,
    ) -> Result<Listed<PartialObject>, Error> {
        let options = ListOptions { label_selector: selector.to_string(), ..ListOptions::default() };
        self.list_metadata(ty, namespace, &options).await
    }

    async fn remove(
        &self,
        ty: &ResourceType,
        object: &PartialObject,
        options: &DeleteOptions,
    ) -> Result<(), Error> {
        self.delete_untyped(ty, namespace_of(&object.metadata), name_of(&object.metadata), options).await
    }

    async fn merge_patch(&self, ty: &ResourceType, key: &ObjectKey, patch: Value) -> Result<(), Error> {
        self.patch_untyped(ty, &ObjectRef::new(&key.namespace, &key.name), &Patch::Merge(patch))
            .await
            .map(drop)
    }

    async fn replace_subresource(&self, address: &SubresourceRef, body: &Value) -> Result<(), Error> {
        self.update_subresource::<_, Value>(address, body).await.map(drop)
    }

    async fn read(&self, path: &[&str], query: &[(&str, &str)]) -> Result<Value, Error> {
        self.get_path(path, query).await
    }

    async fn allows(&self, spec: SubjectAccessReviewSpec) -> Result<bool, Error> {
        let review = self.create(&SubjectAccessReview { spec, ..SubjectAccessReview::default() }).await?;
        Ok(review.status.is_some_and(|status| status.allowed))
    }
}
