//! Makes objects small before they enter the World.

use balsa_proto::client::Resource;
use k8s_openapi::api::core::v1::Pod;

/// An update without managedFields leaves those on the server as they are.
pub fn any<K: Resource>(object: &mut K) {
    object.metadata_mut().managed_fields = None;
    // A decoded list has room for four items, and one container takes kilobytes. A clone has no spare room.
    *object = object.clone();
}

pub fn pod(pod: &mut Pod) {
    any(pod);
}
