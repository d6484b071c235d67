//! The messages and services that are generated from the store's own `proto/`.

#![allow(clippy::all, clippy::unwrap_used, missing_docs)]

tonic::include_proto!("balsa.store.v2");
