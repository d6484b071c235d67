//! The wires of Balsa: generated types, typed clients and the words of the Kubernetes API machinery.
//!
//! | module | wire | source |
//! |---|---|---|
//! | [`etcd`] | etcd v3 gRPC, as clients of the store speak it | `proto/etcd` |
//! | [`health`] | gRPC's own health service | `proto/grpc` |
//! | [`store`] | raft entries, the peer service between store members, and what our store tells beyond etcd | `proto/balsa/store` |
//! | [`resources`] | the apiserver's gRPC door for components | `proto/balsa/resources` |
//! | [`cri`] | the container runtime interface, v1 | `proto/cri` |
//! | [`kms`] | plugins that keep keys for encryption at rest, v2 | `proto/kms` |
//! | [`meta`] | selectors, quantities, object metadata | Kubernetes API conventions |
//! | [`quota`] | what objects use, as resource quotas count it | Kubernetes 1.36 |
//! | [`client_cert`] | what servers demand of a client's certificate | Go `crypto/x509` |
//! | [`server_cert`] | what clients demand of a server's certificate | Go `crypto/x509` |
//! | [`certified_key`] | a certificate paired with its key | |
//! | [`grpc_target`] | a gRPC server's address with its TLS settings | |
//! | [`listener`] | deadlines and per-peer limits for the connections of a port | |
//! | [`signing_request`] | the one parser of certificate signing requests | RFC 2986 |
//! | [`reloading_cert`] | the certificate that one shows in TLS, renewed without a restart | |
//! | [`named_certs`] | several certificates on one port | |
//! | [`tls_choice`] | versions, cipher suites and key exchanges that a server offers | Go `crypto/tls` |
//! | [`unverified`] | a TLS client that takes any certificate | |
//! | [`blocking`] | blocking work where nothing can await | |
//! | [`flags`] | command lines: flags that are refused, feature gates, Go's spellings | Go `flag`, `pflag` |
//! | [`client`] | the one client of the resources door: watch, reflector, work queue, lease lock | |

#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod blocking;
pub mod certified_key;
pub mod client;
pub mod client_cert;
pub mod flags;
pub mod grpc_target;
mod lenient_cert;
pub mod listener;
pub mod meta;
pub mod named_certs;
pub mod quota;
pub mod reloading_cert;
pub mod server_cert;
pub mod signing_request;
pub mod tls_choice;
pub mod unverified;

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

pub use generated::balsa::resources::v1 as resources;
pub use generated::balsa::store::v1 as store;
pub use generated::grpc::health::v1 as health;
pub use generated::runtime::v1 as cri;
pub use generated::v2 as kms;

/// Every message and service above as an encoded `google.protobuf.FileDescriptorSet`.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// etcd v3 on the wire.
pub mod etcd {
    pub use crate::generated::{authpb, etcdserverpb, mvccpb, v3electionpb, v3lockpb};
}
