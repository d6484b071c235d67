//! Answers questions from the cluster in memory, or from a script's `answer` commands.
//!
//! `answer write RESOURCE KEY` with a Status refuses the writes of questions to that object.

use async_trait::async_trait;
use balsa_client::{
    DeleteOptions, Discovery, Error, Listed, ObjectKey, PartialObject, ResourceType, SubresourceRef,
};
use balsa_controller_runtime::object::key_of;
use balsa_controller_runtime::reconcile::world::ask::{Answer, Outside, Question};
use balsa_controller_runtime::target::Deletion;
use balsa_machinery::Selector;
use futures::FutureExt;
use k8s_openapi::api::authorization::v1::SubjectAccessReviewSpec;
use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde_json::{Value, from_value, json};

use crate::fake::{CLUSTER_SCOPED, Cluster, id_of, plural_of};

pub struct FakeOutside<'a>(pub Mutex<&'a mut Cluster>);

impl Cluster {
    pub fn ask(&mut self, question: Box<dyn Question>) -> Answer {
        let (world, now) = (self.world.clone(), self.now);
        question.ask(&FakeOutside(self.into()), &world, now).now_or_never().expect("the fake never waits")
    }
}

impl FakeOutside<'_> {
    fn write(&self, resource: &str, key: &ObjectKey, patch: &Value) -> Result<(), Error> {
        let mut cluster = self.0.lock();
        if let Some(status) =
            cluster.answers.get(&format!("write {resource} {key}")).filter(|status| status.is_object())
        {
            return Err(Error::Api(from_value(status.clone()).unwrap()));
        }
        let found = cluster.all().map(id_of).find(|id| plural_of(&id.0) == resource && id.1 == *key);
        cluster.patch(&found.ok_or_else(|| not_found(&key.name))?.0, key, patch);
        Ok(())
    }

    fn list<T: DeserializeOwned>(&self, kind: &str, namespace: &str) -> Vec<T> {
        let cluster = self.0.lock();
        let found = cluster.all().filter(|object| {
            object["kind"] == kind && (namespace.is_empty() || object["metadata"]["namespace"] == namespace)
        });
        found.map(|object| from_value(object.clone()).unwrap()).collect()
    }
}

#[async_trait]
impl Outside for FakeOutside<'_> {
    async fn discovery(&self) -> Result<Discovery, Error> {
        let cluster = self.0.lock();
        let ty = |object: &Value| {
            let group = object["apiVersion"].as_str().unwrap().split_once('/').map_or("", |(group, _)| group);
            resource(group, &id_of(object).0)
        };
        let mut types: Vec<_> = cluster.all().map(ty).collect();
        types.dedup();
        let stale = cluster.answers.get("stale").map(|stale| from_value(stale.clone()).unwrap());
        Ok(Discovery { types, stale: stale.unwrap_or_default() })
    }

    async fn resource_of(&self, group: &str, kind: &str) -> Result<Option<ResourceType>, Error> {
        Ok(Some(resource(group, kind)))
    }

    async fn object(&self, address: &SubresourceRef) -> Result<Value, Error> {
        let is_it = |object: &&Value| {
            let (kind, key) = id_of(object);
            plural_of(&kind) == address.resource && key == ObjectKey::new(&address.namespace, &address.name)
        };
        let found = self.0.lock().all().find(is_it).cloned();
        let found = if address.subresource == "scale" { found.and_then(scale) } else { found };
        found.ok_or_else(|| not_found(&address.name))
    }

    async fn objects(&self, ty: &ResourceType, namespace: &str) -> Result<Vec<PartialObject>, Error> {
        Ok(self.list(&ty.kind, namespace))
    }

    async fn pods(&self, namespace: &str) -> Result<Vec<Pod>, Error> {
        Ok(self.list("Pod", namespace))
    }

    async fn labelled(
        &self,
        ty: &ResourceType,
        namespace: &str,
        selector: &Selector,
    ) -> Result<Listed<PartialObject>, Error> {
        let mut items: Vec<PartialObject> = self.list(&ty.kind, namespace);
        items.retain(|object| {
            selector.matches_with(|name| balsa_controller_runtime::object::label(&object.metadata, name))
        });
        Ok(Listed { items, resource_version: self.0.lock().revision().to_string() })
    }

    async fn remove(
        &self,
        ty: &ResourceType,
        object: &PartialObject,
        _: &DeleteOptions,
    ) -> Result<(), Error> {
        self.0.lock().delete(&ty.kind, &key_of(&object.metadata), &Deletion::default());
        Ok(())
    }

    async fn merge_patch(&self, ty: &ResourceType, key: &ObjectKey, patch: Value) -> Result<(), Error> {
        self.write(&ty.resource, key, &patch)
    }

    async fn replace_subresource(&self, address: &SubresourceRef, body: &Value) -> Result<(), Error> {
        self.write(
            &address.resource,
            &ObjectKey::new(&address.namespace, &address.name),
            &json!({ "spec": body["spec"] }),
        )
    }

    async fn read(&self, path: &[&str], _: &[(&str, &str)]) -> Result<Value, Error> {
        let path = path.join("/");
        self.0.lock().answers.get(&path).cloned().ok_or_else(|| not_found(&path))
    }

    async fn allows(&self, review: SubjectAccessReviewSpec) -> Result<bool, Error> {
        let question = format!(
            "{} may {}",
            review.user.unwrap(),
            review.resource_attributes.unwrap().subresource.unwrap()
        );
        Ok(self.0.lock().answers.get(&question) == Some(&json!(true)))
    }
}

pub fn resource(group: &str, kind: &str) -> ResourceType {
    ResourceType {
        group: group.to_owned(),
        version: "v1".to_owned(),
        resource: plural_of(kind),
        kind: kind.to_owned(),
        namespaced: !CLUSTER_SCOPED.contains(&kind),
        verbs: ["list", "delete", "patch", "update"].map(str::to_owned).into(),
    }
}

fn scale(object: Value) -> Option<Value> {
    let replicas = object["spec"]["replicas"].as_i64()?;
    let labels = from_value(object["spec"]["selector"]["matchLabels"].clone()).unwrap_or_default();
    let status = json!({ "replicas": replicas, "selector": Selector::from_map(&labels).to_string() });
    Some(json!({ "metadata": object["metadata"], "spec": { "replicas": replicas }, "status": status }))
}

pub fn not_found(name: &str) -> Error {
    let message = format!("\"{name}\" not found");
    let status =
        json!({ "code": 404, "reason": "NotFound", "message": message, "details": { "name": name } });
    Error::Api(from_value(status).unwrap())
}
