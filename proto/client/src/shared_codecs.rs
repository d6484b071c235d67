//! Compiles the JSON decoders and encoders of the large kinds once, for all components.
//!
//! Unless it optimizes for speed, rustc reuses an instance of a generic function that a dependency has compiled. Crates side by side
//! cannot share one, so without this module the controllers, the node agent and the experiments would each compile their own.

use k8s_openapi::api::apps::v1::{DaemonSet, Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{
    ConfigMap, Event, Namespace, Node, PersistentVolume, PersistentVolumeClaim, Pod, Secret, Service,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::resource::v1::ResourceClaim;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::json::{decode, encode};
use crate::object::Resource;

/// Like `serde_json::from_value`, which would compile a second decoder for each struct in `T`.
pub fn from_value<T: DeserializeOwned>(value: Value) -> serde_json::Result<T> {
    serde_json::from_slice(value.to_string().as_bytes())
}

/// Exported only to make rustc compile these functions.
pub static INSTANCES: &[fn(&[u8]) -> bool] = &[
    round_trip::<ConfigMap>,
    round_trip::<DaemonSet>,
    round_trip::<Deployment>,
    round_trip::<EndpointSlice>,
    round_trip::<Event>,
    round_trip::<Namespace>,
    round_trip::<Node>,
    round_trip::<PersistentVolume>,
    round_trip::<PersistentVolumeClaim>,
    round_trip::<Pod>,
    round_trip::<ResourceClaim>,
    round_trip::<Secret>,
    round_trip::<Service>,
    round_trip::<StatefulSet>,
];

fn round_trip<K: Resource>(json: &[u8]) -> bool {
    decode::<K>(K::KIND, json).and_then(|object| encode(K::KIND, &object)).is_ok()
}
