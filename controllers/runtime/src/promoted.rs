//! Reads and writes four kinds as `v1`, although their Rust types are those of the beta versions.
//!
//! The beta types are part of the released `World`, and have all the fields of `v1`.

use balsa_client::{Resource, ResourceType};

const KINDS: [&str; 4] =
    ["ClusterTrustBundle", "DeviceTaintRule", "PodCertificateRequest", "StorageVersionMigration"];

/// The version that requests for `K` name.
pub fn version<K: Resource>() -> &'static str {
    if K::GROUP.ends_with(".k8s.io") && KINDS.contains(&K::KIND) { "v1" } else { K::VERSION }
}

/// The version to watch on this server, which may have only the beta version. `None` if it has neither.
pub fn served_version<K: Resource>(served: &[ResourceType]) -> Option<&'static str> {
    let is_served = |version: &&str| {
        served.iter().any(|ty| ty.group == K::GROUP && ty.kind == K::KIND && ty.version == *version)
    };
    [version::<K>(), K::VERSION].into_iter().find(is_served)
}
