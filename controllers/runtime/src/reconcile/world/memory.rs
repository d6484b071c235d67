//! What a controller remembers about an object between two plans, such as an autoscaler's recent recommendations.
//!
//! Written by `Action::remember`. There is one value per object and type. It is dropped with the object, and lost in a restart.

use std::any::Any;
use std::collections::HashMap;
use std::sync::Arc;

use balsa_client::Resource;
use parking_lot::RwLock;

use crate::object::uid_of;

pub type Remembered = Arc<dyn Any + Send + Sync>;

#[derive(Clone, Default)]
pub struct Memory(Arc<RwLock<HashMap<String, Vec<Remembered>>>>);

impl Memory {
    pub fn recall<T: Any + Send + Sync>(&self, object: &impl Resource) -> Option<Arc<T>> {
        self.0.read().get(uid_of(object.metadata()))?.iter().find_map(|value| value.clone().downcast().ok())
    }

    pub fn keep(&self, uid: String, value: Remembered) {
        let mut objects = self.0.write();
        let values = objects.entry(uid).or_default();
        values.retain(|old| (**old).type_id() != (*value).type_id());
        values.push(value);
    }

    pub fn forget(&self, uid: &str) {
        self.0.write().remove(uid);
    }
}
