//! Clients may compress their requests. The limit on a request holds for what it inflates to.

use balsa_wire::etcd::etcdserverpb::watch_request::RequestUnion;
use balsa_wire::etcd::etcdserverpb::{
    LeaseGrantRequest, MemberListRequest, PutRequest, RangeRequest, StatusRequest, WatchCreateRequest,
    WatchRequest,
};
use tonic::Code;
use tonic::codec::CompressionEncoding::Gzip;

use crate::harness::Cluster;

#[test]
fn compressed_requests_are_served_within_the_limit() {
    Cluster::run(1, async |cluster| {
        let mut kv = cluster.kv(0).send_compressed(Gzip);
        let put = |bytes| PutRequest { key: "k".into(), value: vec![0; bytes].into(), ..Default::default() };
        kv.put(put(1000)).await.unwrap();
        let found = kv.range(RangeRequest { key: "k".into(), ..Default::default() }).await.unwrap();
        assert_eq!(found.get_ref().kvs[0].value.len(), 1000);

        let create = WatchCreateRequest { key: "k".into(), ..Default::default() };
        let create =
            tokio_stream::once(WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) });
        let mut watch = cluster.watches(0).send_compressed(Gzip).watch(create).await.unwrap().into_inner();
        assert!(watch.message().await.unwrap().unwrap().created);
        cluster
            .leases(0)
            .send_compressed(Gzip)
            .lease_grant(LeaseGrantRequest { ttl: 9, id: 1 })
            .await
            .unwrap();
        cluster.members(0).send_compressed(Gzip).member_list(MemberListRequest::default()).await.unwrap();
        cluster.maintenance(0).send_compressed(Gzip).status(StatusRequest {}).await.unwrap();

        let refused = kv.put(put(3 << 20)).await.unwrap_err();
        let text = "grpc: received message after decompression larger than max 2097152";
        assert_eq!((refused.code(), refused.message()), (Code::ResourceExhausted, text));
    });
}
