//! The released snapshot of a resource.

use std::sync::Arc;

use balsa_schema::error::ApiError;
use imbl::OrdMap;
use smol_str::SmolStr;

use super::{CachedObject, Event, convert, convert_all};
use crate::cache::object::object_key;
use crate::cache::resource::{ResourceCache, ResourceSnapshot, Unreadable, in_namespace};
use crate::cache::window::{Lost, Position};

pub type Objects = OrdMap<SmolStr, Arc<CachedObject>>;

#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    pub objects: Objects,
    pub bytes: u64,
    pub unreadable: OrdMap<SmolStr, Arc<Unreadable>>,
    pub last_change: u64,
    pub version: u64,
}

impl From<&ResourceSnapshot> for Snapshot {
    fn from(snapshot: &ResourceSnapshot) -> Self {
        let objects =
            snapshot.objects.iter().map(|(key, object)| (key.clone(), CachedObject::from(&**object)));
        Self {
            objects: objects.collect(),
            bytes: snapshot.bytes,
            unreadable: snapshot.unreadable.clone(),
            last_change: snapshot.last_change,
            version: snapshot.version,
        }
    }
}

impl Snapshot {
    pub fn complete(&self) -> Result<(), ApiError> {
        ResourceSnapshot { unreadable: self.unreadable.clone(), ..Default::default() }.complete()
    }

    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<CachedObject>> {
        self.objects.get(&object_key(namespace, name)).cloned()
    }

    pub fn iter<'s>(
        &'s self,
        namespace: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = &'s Arc<CachedObject>> + use<'s> {
        in_namespace(&self.objects, namespace, after)
    }
}

impl ResourceCache {
    pub fn snapshot(&self) -> Arc<Snapshot> {
        convert(self.current())
    }

    pub fn read(&self, position: &mut Position, out: &mut Vec<Arc<Event>>) -> Result<(), Lost> {
        let mut events = Vec::new();
        self.read_about(None, position, &mut events)?;
        out.extend(convert_all(events));
        Ok(())
    }
}
