//! Resolves a Service to its cluster IP or to a ready endpoint.
//!
//! Source: k8s.io/apiserver `util/proxy` (choice and texts).

use std::sync::Arc;

use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::walk::{int, items, text};
use serde_json::Value;

use crate::backends::backend::ServicePort;
use crate::cache::{ApiObject, Reader};

const SERVICE_NAME: &str = "kubernetes.io/service-name";

impl ServicePort {
    /// `https://HOST:PORT`
    pub fn url(&self, reader: &dyn Reader, routes_to_endpoints: bool) -> Result<String, String> {
        let (host, port) = self.address(reader, routes_to_endpoints)?;
        Ok(if host.contains(':') {
            format!("https://[{host}]:{port}")
        } else {
            format!("https://{host}:{port}")
        })
    }

    /// Host and port.
    pub fn address(&self, reader: &dyn Reader, routes_to_endpoints: bool) -> Result<(String, u16), String> {
        let service = self.service(reader).ok_or_else(|| format!("service {:?} not found", self.name))?;
        let kind = text(&service, "/spec/type");
        match (kind, routes_to_endpoints) {
            ("ExternalName", false) => Ok((text(&service, "/spec/externalName").to_owned(), self.port)),
            ("ClusterIP" | "NodePort" | "LoadBalancer", true) => self.endpoint(reader, &service),
            ("ClusterIP" | "NodePort" | "LoadBalancer", false) => match text(&service, "/spec/clusterIP") {
                "" | "None" => Err("cannot route to service with ClusterIP \"None\"".to_owned()),
                address => self.port_name(&service).map(|_| (address.to_owned(), self.port)),
            },
            _ => Err(format!("unsupported service type {kind:?}")),
        }
    }

    pub fn service(&self, reader: &dyn Reader) -> Option<Value> {
        reader.object(core("services"), &self.namespace, &self.name).map(|service| service.value())
    }

    /// Of the Service; 0 if there is none.
    pub fn revision(&self, reader: &dyn Reader) -> u64 {
        reader.object(core("services"), &self.namespace, &self.name).map_or(0, |service| service.revision)
    }

    pub(crate) fn endpoint_slices(&self, reader: &dyn Reader) -> Vec<Arc<ApiObject>> {
        let kind =
            kinds::lookup("discovery.k8s.io", "v1", "endpointslices").expect("slices are in the table");
        let mut slices = reader.objects(kind, &self.namespace);
        slices.retain(|slice| slice.labels().get(SERVICE_NAME) == Some(&self.name));
        slices
    }

    /// What the Service calls the port.
    pub fn port_name(&self, service: &Value) -> Result<String, String> {
        let mut ports = items(service, "/spec/ports").iter();
        let port = ports.find(|known| int(known, "/port") == Some(self.port.into()));
        let port =
            port.ok_or_else(|| format!("no service port {} found for service {:?}", self.port, self.name))?;
        Ok(text(port, "/name").to_owned())
    }

    /// A ready one, by chance; of the Service's first address family if it has any.
    fn endpoint(&self, reader: &dyn Reader, service: &Value) -> Result<(String, u16), String> {
        let port_name = self.port_name(service)?;
        let family = text(service, "/spec/ipFamilies/0");
        let slices: Vec<Value> = self.endpoint_slices(reader).iter().map(|slice| slice.value()).collect();
        let (preferred, others): (Vec<&Value>, Vec<&Value>) =
            slices.iter().partition(|slice| text(slice, "/addressType") == family);
        for slices in [preferred, others] {
            let found: Vec<(&str, u16)> =
                slices.into_iter().flat_map(|slice| ready(slice, &port_name)).collect();
            if !found.is_empty() {
                let (address, port) = found[rand::random_range(0..found.len())];
                return Ok((address.to_owned(), port));
            }
        }
        Err(format!("no endpoints available for service {:?}", self.name))
    }
}

/// Addresses and ports of a slice that can be used. Nothing said about readiness means ready.
pub fn ready<'s>(slice: &'s Value, port_name: &str) -> Vec<(&'s str, u16)> {
    let mut ports = items(slice, "/ports").iter();
    let port = ports.find(|port| text(port, "/name") == port_name).and_then(|port| int(port, "/port"));
    let Some(port) = port.and_then(|port| u16::try_from(port).ok()) else { return Vec::new() };
    let endpoints = items(slice, "/endpoints").iter();
    let endpoints =
        endpoints.filter(|endpoint| endpoint.pointer("/conditions/ready") != Some(&Value::Bool(false)));
    endpoints
        .map(|endpoint| text(endpoint, "/addresses/0"))
        .filter(|one| !one.is_empty())
        .map(|one| (one, port))
        .collect()
}

fn core(plural: &str) -> &'static Arc<Kind> {
    kinds::lookup("", "v1", plural).expect("core kinds are in the table")
}
