//! The released forms of the cache's objects, events and snapshots. Each conversion unpacks or copies its objects.

pub(crate) mod object;
pub(crate) mod resource;
pub(crate) mod window;

use std::sync::Arc;

pub use self::object::CachedObject;
pub use self::resource::Snapshot;
pub use self::window::Event;

/// Converts between a released type and its successor, in either direction.
pub(crate) fn convert<A, B: for<'a> From<&'a A>>(value: Arc<A>) -> Arc<B> {
    Arc::new(B::from(&value))
}

pub(crate) fn convert_all<A, B: for<'a> From<&'a A>>(values: Vec<Arc<A>>) -> Vec<Arc<B>> {
    values.into_iter().map(convert).collect()
}

/// Implements the released methods of a `Reader` that has their successors.
macro_rules! released_reads {
    () => {
        fn get(&self, kind: &Kind, namespace: &str, name: &str) -> Option<Arc<$crate::cache::CachedObject>> {
            self.object(kind, namespace, name).map($crate::cache::convert)
        }

        fn list(&self, kind: &Kind, namespace: &str) -> Vec<Arc<$crate::cache::CachedObject>> {
            $crate::cache::convert_all(self.objects(kind, namespace))
        }
    };
}

pub(crate) use released_reads;
