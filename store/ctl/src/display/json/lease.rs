//! Answers about leases: the header's fields stand beside their own.

use balsa_wire::etcd::etcdserverpb as pb;

use super::{Object, array, base64, header_fields};

pub(super) fn grant(lease: &pb::LeaseGrantResponse) -> Object {
    header_fields(lease.header).field("ID", lease.id).field("TTL", lease.ttl).field("Error", &lease.error)
}

pub(super) fn keep_alive(lease: &pb::LeaseKeepAliveResponse) -> Object {
    header_fields(lease.header).field("ID", lease.id).field("TTL", lease.ttl)
}

/// `keys` is `null` without keys.
pub(super) fn time_to_live(lease: &pb::LeaseTimeToLiveResponse) -> Object {
    let keys: Vec<String> = lease.keys.iter().map(|key| base64(key)).collect();
    header_fields(lease.header)
        .field("id", lease.id)
        .field("ttl", lease.ttl)
        .field("granted-ttl", lease.granted_ttl)
        .field("keys", (!keys.is_empty()).then_some(keys))
}

pub(super) fn list(response: &pb::LeaseLeasesResponse) -> Object {
    let leases = response.leases.iter().map(|lease| Object::default().field("id", lease.id));
    header_fields(response.header).encoded("leases", &array(leases))
}
