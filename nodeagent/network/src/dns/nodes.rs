//! Answers for the names and internal addresses of the nodes, as k3s does. No I/O.

use std::net::IpAddr;

use balsa_client::{ObjectKey, Store};
use hickory_proto::rr::{Record, RecordType};
use k8s_openapi::api::core::v1::{Node, NodeStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::name::reversed_address;
use super::records;

/// Removes all that [`answer`] does not read.
pub(crate) fn trim_node(node: &mut Node) {
    let addresses = node.status.take().and_then(|status| status.addresses);
    *node = Node {
        metadata: ObjectMeta { name: node.metadata.name.take(), ..ObjectMeta::default() },
        spec: None,
        status: Some(NodeStatus { addresses, ..NodeStatus::default() }),
    };
}

/// `name` is lower-case without a final dot. Other types than A, AAAA and PTR are left to the upstream servers, because a node
/// may be named like a real domain.
pub(super) fn answer(nodes: &Store<Node>, name: &str, record_type: RecordType) -> Option<Vec<Record>> {
    let owner = records::fully_qualified(name)?;
    let found: Vec<Record> = match record_type {
        RecordType::A | RecordType::AAAA => {
            let node = nodes.get(&ObjectKey::new("", name))?;
            addresses(&node).map(|address| records::address(&owner, address)).collect()
        }
        RecordType::PTR => {
            let address = reversed_address(name)?;
            let holders = nodes.list().into_iter().filter(|node| addresses(node).any(|own| own == address));
            holders.filter_map(|node| records::ptr(&owner, node.metadata.name.as_deref()?)).collect()
        }
        _ => return None,
    };
    (!found.is_empty()).then(|| found.into_iter().filter(|one| one.record_type() == record_type).collect())
}

fn addresses(node: &Node) -> impl Iterator<Item = IpAddr> {
    let all = node.status.iter().flat_map(|status| status.addresses.iter().flatten());
    all.filter(|one| one.type_ == "InternalIP").filter_map(|one| one.address.parse().ok())
}
