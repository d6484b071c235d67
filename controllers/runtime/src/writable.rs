//! Erases the type of an object, so that one action type serves all kinds.
//!
//! Only the encoder is compiled for each kind. Requests are compiled once, and decode only the metadata of the response.

use std::fmt;

use balsa_client::{Client, Error, ObjectKey, PartialObject, Resource, SubresourceRef};
use futures::future::BoxFuture;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::Value;
use serde_json::value::RawValue;

use crate::object::{key_of, name_of, namespace_of, revision_of};
use crate::promoted;
use crate::target::KindRef;

/// The API server's response to a write.
#[derive(Clone, Debug)]
pub struct Written {
    pub key: ObjectKey,
    pub revision: u64,
}

/// Implemented by every resource type.
pub trait Writable: Send + Sync {
    fn group(&self) -> &'static str;
    fn kind(&self) -> &'static str;
    fn kind_ref(&self) -> KindRef;
    fn metadata(&self) -> &ObjectMeta;
    /// The object as JSON, `apiVersion` and `kind` included.
    fn encode(&self) -> Box<RawValue>;
}

impl<K: Resource> Writable for K {
    fn group(&self) -> &'static str {
        K::GROUP
    }

    fn kind(&self) -> &'static str {
        K::KIND
    }

    fn kind_ref(&self) -> KindRef {
        KindRef::of::<K>(Writable::metadata(self))
    }

    fn metadata(&self) -> &ObjectMeta {
        k8s_openapi::Metadata::metadata(self)
    }

    fn encode(&self) -> Box<RawValue> {
        let json = serde_json::value::to_raw_value(self).expect("API objects are plain data");
        if promoted::version::<K>() == K::VERSION {
            return json;
        }
        // `apiVersion` is the first member.
        RawValue::from_string(json.get().replacen(K::API_VERSION, &self.kind_ref().api_version(), 1))
            .expect("only a string has changed")
    }
}

impl dyn Writable + '_ {
    pub fn create<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Written, Error>> {
        Box::pin(async move {
            client.create_subresource(&self.address("", ""), &self.encode()).await.map(written)
        })
    }

    pub fn update<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Written, Error>> {
        Box::pin(self.replace(client, ""))
    }

    pub fn update_status<'a>(&'a self, client: &'a Client) -> BoxFuture<'a, Result<Written, Error>> {
        Box::pin(self.replace(client, "status"))
    }

    pub fn to_json(&self) -> Value {
        serde_json::from_str(self.encode().get()).expect("`encode` wrote this JSON")
    }

    /// Kind, namespace and name.
    pub fn describe(&self) -> String {
        let meta = self.metadata();
        let name = match (&meta.name, &meta.generate_name) {
            (Some(name), _) => name.clone(),
            (None, Some(prefix)) => format!("{prefix}*"),
            (None, None) => String::new(),
        };
        let namespace = namespace_of(meta);
        let slash = if namespace.is_empty() { "" } else { "/" };
        format!("{} {namespace}{slash}{name}", self.kind())
    }

    async fn replace(&self, client: &Client, subresource: &str) -> Result<Written, Error> {
        let address = self.address(name_of(self.metadata()), subresource);
        client.update_subresource(&address, &self.encode()).await.map(written)
    }

    fn address(&self, name: &str, subresource: &str) -> SubresourceRef {
        let KindRef { group, version, plural: resource, .. } = self.kind_ref();
        let [namespace, name, subresource] =
            [namespace_of(self.metadata()), name, subresource].map(str::to_owned);
        SubresourceRef { group, version, resource, namespace, name, subresource }
    }
}

impl fmt::Debug for dyn Writable + '_ {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.encode().get())
    }
}

fn written(object: PartialObject) -> Written {
    Written { key: key_of(&object.metadata), revision: revision_of(&object.metadata) }
}
