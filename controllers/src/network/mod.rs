//! These controllers publish endpoints and manage address ranges.

pub mod endpoints;
pub mod endpointslice;
pub mod endpointslice_mirroring;
pub mod node_ipam;
pub mod service_cidr;

mod endpoint_ports;
