//! Pages of the peer port: what a member that wants to join asks for. Source: etcd v3.6 `etcdhttp/peer.go`.

use http::{HeaderName, HeaderValue, Response, StatusCode};
use tonic::body::Body;

use super::{JSON, page};
use crate::context::{MemberContext, SERVER_VERSION, STORAGE_VERSION};
use crate::membership::join::{CLUSTER_ID_HEADER, PageMember};

/// `/members`.
pub fn members(context: &MemberContext) -> Response<Body> {
    let table = context.mvcc.members();
    let members: Vec<PageMember> = table.iter().cloned().map(PageMember::from).collect();
    let body = serde_json::to_string(&members).expect("strings and numbers become JSON");
    of_cluster(context, page(StatusCode::OK, JSON, body + "\n"))
}

/// `/version`. A stock etcd that is to join reads here whether it fits to the cluster. It does not, and would wait for ever for
/// messages that are never sent: since the cluster has no version, it logs what stands in its place, and ends.
pub fn version() -> Response<Body> {
    let version = format!(
        r#"{{"etcdserver":"{SERVER_VERSION}","etcdcluster":"{NOT_OF_ETCD}","storage":"{STORAGE_VERSION}"}}"#
    );
    page(StatusCode::OK, JSON, version)
}

const NOT_OF_ETCD: &str = "none: this is a Balsa store, and an etcd cannot join it";

/// Says which cluster the page is about.
pub fn of_cluster(context: &MemberContext, mut page: Response<Body>) -> Response<Body> {
    let id = HeaderValue::try_from(format!("{:x}", context.cluster_id)).expect("hexadecimal digits");
    page.headers_mut().insert(HeaderName::from_static(CLUSTER_ID_HEADER), id);
    page
}
