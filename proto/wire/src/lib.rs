//! The gRPC messages and services that are generated from `proto/`.
//!
//! | module | protocol | source |
//! |---|---|---|
//! | [`etcd`] | etcd v3 gRPC, as clients of the store speak it | `proto/etcd` |
//! | [`health`] | gRPC's own health service | `proto/grpc` |
//! | [`store`] | raft entries, the peer service between store members, and what our store tells beyond etcd | `proto/balsa/store` |
//! | [`archive`] | the store's archive of changes | `proto/balsa/store` |
//! | [`resources`] | the API server's gRPC interface for components | `proto/balsa/resources` |
//! | [`cri`] | the container runtime interface, v1 | `proto/cri` |
//! | [`kms`] | plugins that keep keys for encryption at rest, v2 | `proto/kms` |

mod resource_type;

/// Generated code, in the module tree that its own paths expect: one module per segment of a package's name.
mod generated {
    #![allow(clippy::all, clippy::unwrap_used, missing_docs)]
    pub mod mvccpb {
        tonic::include_proto!("mvccpb");
    }
    pub mod authpb {
        tonic::include_proto!("authpb");
    }
    pub mod etcdserverpb {
        tonic::include_proto!("etcdserverpb");
    }
    pub mod v3lockpb {
        tonic::include_proto!("v3lockpb");
    }
    pub mod v3electionpb {
        tonic::include_proto!("v3electionpb");
    }
    pub mod grpc {
        pub mod health {
            pub mod v1 {
                tonic::include_proto!("grpc.health.v1");
            }
        }
    }
    pub mod balsa {
        pub mod archive {
            pub mod v1 {
                tonic::include_proto!("balsa.archive.v1");
            }
        }
        pub mod store {
            pub mod v1 {
                tonic::include_proto!("balsa.store.v1");
            }
        }
        pub mod resources {
            pub mod v1 {
                tonic::include_proto!("balsa.resources.v1");
            }
        }
    }
    pub mod v2 {
        tonic::include_proto!("v2");
    }
    pub mod runtime {
        pub mod v1 {
            tonic::include_proto!("runtime.v1");
        }
    }
}

pub use generated::balsa::archive::v1 as archive;
pub use generated::balsa::resources::v1 as resources;
pub use generated::balsa::store::v1 as store;
pub use generated::grpc::health::v1 as health;
pub use generated::runtime::v1 as cri;
pub use generated::v2 as kms;

/// Every message and service above as an encoded `google.protobuf.FileDescriptorSet`.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// The gRPC metadata in which a write carries its [`archive::Origin`].
pub const ORIGIN_METADATA: &str = "balsa-origin-bin";

/// The most transactions in a [`store::TxnsRequest`].
pub const MAX_BATCHED_TXNS: usize = 64;

/// etcd v3 on the wire.
pub mod etcd {
    pub use crate::generated::{authpb, etcdserverpb, mvccpb, v3electionpb, v3lockpb};
}
