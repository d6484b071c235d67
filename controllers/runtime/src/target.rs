//! Identifies the object that a request is for.

use std::fmt;

use balsa_client::{DeleteOptions, ObjectKey, Resource, ResourceType, SubresourceRef};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Preconditions};

use crate::object::{key_of, meta_of, revision_of, uid_of};
use crate::promoted;

/// One object of any kind, by name and identity.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    pub kind: KindRef,
    pub key: ObjectKey,
    pub uid: String,
    /// Guards against any change since the plan; 0 guards the uid only.
    pub revision: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct KindRef {
    pub group: String,
    pub version: String,
    pub kind: String,
    pub plural: String,
    pub namespaced: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Deletion {
    pub grace_seconds: Option<i64>,
    /// `Background`, `Foreground` or `Orphan`; the kind's default when unset.
    pub propagation: Option<&'static str>,
}

/// An owner as a reference names it. The namespace is that of the object with the reference: a reference names none.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OwnerId {
    pub api_version: String,
    pub kind: String,
    pub key: ObjectKey,
    pub uid: String,
}

impl OwnerId {
    pub fn group(&self) -> &str {
        self.api_version.split_once('/').map_or("", |(group, _)| group)
    }
}

impl Target {
    /// The object with this uid, whatever happened to it since.
    pub fn of<K: Resource>(object: &K) -> Self {
        let meta = object.metadata();
        Self { kind: KindRef::of::<K>(meta), key: key_of(meta), uid: uid_of(meta).to_owned(), revision: 0 }
    }

    /// An object that is known only from a reference.
    pub fn named<K: Resource>(key: ObjectKey, uid: &str) -> Self {
        Self { kind: KindRef::of::<K>(&meta_of(&key)), key, uid: uid.to_owned(), revision: 0 }
    }

    /// The object in exactly this state.
    pub fn exactly<K: Resource>(object: &K) -> Self {
        Self { revision: revision_of(object.metadata()), ..Self::of(object) }
    }
}

impl KindRef {
    /// Built-in cluster-scoped kinds have no namespace in their metadata, all others do.
    pub fn of<K: Resource>(meta: &ObjectMeta) -> Self {
        Self {
            group: K::GROUP.to_owned(),
            version: promoted::version::<K>().to_owned(),
            kind: K::KIND.to_owned(),
            plural: K::URL_PATH_SEGMENT.to_owned(),
            namespaced: meta.namespace.is_some(),
        }
    }

    pub fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.clone() } else { format!("{}/{}", self.group, self.version) }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} {}", self.kind.kind, self.key)
    }
}

impl fmt::Display for Deletion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(seconds) = self.grace_seconds {
            write!(out, " grace={seconds}s")?;
        }
        if let Some(propagation) = self.propagation {
            write!(out, " propagation={propagation}")?;
        }
        Ok(())
    }
}

pub fn resource_type(kind: &KindRef) -> ResourceType {
    ResourceType {
        group: kind.group.clone(),
        version: kind.version.clone(),
        resource: kind.plural.clone(),
        kind: kind.kind.clone(),
        namespaced: kind.namespaced,
        verbs: Vec::new(),
    }
}

/// Options that delete only the object that the plan saw.
pub fn delete_options(target: &Target, options: &Deletion) -> DeleteOptions {
    let revision = (target.revision != 0).then(|| target.revision.to_string());
    DeleteOptions {
        grace_period_seconds: options.grace_seconds,
        propagation_policy: options.propagation.map(str::to_owned),
        preconditions: Some(Preconditions { uid: Some(target.uid.clone()), resource_version: revision }),
        ..DeleteOptions::default()
    }
}

pub fn kind_of(resource: &ResourceType) -> KindRef {
    KindRef {
        group: resource.group.clone(),
        version: resource.version.clone(),
        kind: resource.kind.clone(),
        plural: resource.resource.clone(),
        namespaced: resource.namespaced,
    }
}

pub fn address(target: &Target, subresource: &str) -> SubresourceRef {
    let object = resource_type(&target.kind).target(&target.key.namespace, &target.key.name);
    SubresourceRef { subresource: subresource.to_owned(), ..object }
}
