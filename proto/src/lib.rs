//! The paths of release 0.1.0. New code imports `balsa_wire`, `balsa_base`, `balsa_machinery` and `balsa_client`.

pub use balsa_base::{client_cert, flags, named_certs, reloading_cert, tls_choice, unverified};
pub use balsa_client as client;
pub use balsa_machinery::{self as meta, quota};
pub use balsa_wire::{DESCRIPTORS, cri, etcd, health, kms, resources, store};
