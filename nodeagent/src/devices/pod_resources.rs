//! The pod resources API (KEP-606): exporters and network plugins read each container's assignments from it.

use std::sync::Arc;

use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::{Container, Pod};
use tokio::sync::watch;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use super::Devices;
use super::claims::ClaimUse;
use super::wire::v1::pod_resources_lister_server::{PodResourcesLister, PodResourcesListerServer};
use super::wire::v1::{
    Allocatable, ClaimResource, ContainerResources, DeviceGroup, DynamicResource, Memory, OnePod, PodList,
    PodName, PodResources,
};
use super::wire::v1beta1::{CdiDevice, Empty, NumaNode, Topology};
use crate::placement::{Amounts, NodeMask};
use crate::plugins::{socket, stock_path};
use crate::pod::facts::{self, Pods};

struct Lister {
    devices: Arc<Devices>,
    pods: watch::Receiver<Pods>,
}

pub async fn serve(devices: Arc<Devices>, pods: watch::Receiver<Pods>) {
    let folder = devices.paths.root_dir.join(stock_path::POD_RESOURCES);
    socket::serve_in(&folder, Routes::new(PodResourcesListerServer::new(Lister { devices, pods }))).await;
}

#[tonic::async_trait]
impl PodResourcesLister for Lister {
    async fn list(&self, _: Request<Empty>) -> Result<Response<PodList>, Status> {
        let pods = self.pods.borrow().clone();
        let active = pods.values().filter(|pod| !facts::is_terminal(pod));
        Ok(Response::new(PodList { pods: active.map(|pod| self.of_pod(pod)).collect() }))
    }

    async fn get(&self, request: Request<PodName>) -> Result<Response<OnePod>, Status> {
        let PodName { name, namespace } = request.into_inner();
        let pod = self.pods.borrow().get(&ObjectKey::new(&namespace, &name)).cloned();
        let pod =
            pod.ok_or_else(|| Status::unknown(format!("pod {name} in namespace {namespace} not found")))?;
        Ok(Response::new(OnePod { pod: Some(self.of_pod(&pod)) }))
    }

    async fn get_allocatable_resources(&self, _: Request<Empty>) -> Result<Response<Allocatable>, Status> {
        let (placement, resources) = (&self.devices.placement, self.devices.inventory.snapshot());
        let devices =
            resources.0.values().flat_map(|it| it.healthy().map(|(id, nodes)| device(&it.name, id, nodes)));
        let nodes = placement.memory.iter().flat_map(|pool| &pool.allocatable);
        Ok(Response::new(Allocatable {
            devices: devices.collect(),
            cpu_ids: placement
                .cpus
                .iter()
                .flat_map(|pool| pool.allocatable())
                .map(|cpu| cpu.id.into())
                .collect(),
            memory: nodes.flat_map(|(id, amounts)| memory(amounts, NodeMask::from_iter([*id]))).collect(),
        }))
    }
}

impl Lister {
    fn of_pod(&self, pod: &Pod) -> PodResources {
        let sidecars = facts::init_containers(pod).iter().filter(|container| facts::is_sidecar(container));
        PodResources {
            name: facts::name(pod).to_owned(),
            namespace: facts::namespace(pod).to_owned(),
            containers: sidecars.chain(facts::containers(pod)).map(|it| self.of_container(pod, it)).collect(),
        }
    }

    fn of_container(&self, pod: &Pod, container: &Container) -> ContainerResources {
        let (record, resources) =
            (self.devices.records.get(facts::uid(pod)), self.devices.inventory.snapshot());
        let seat = record.seat(&container.name).cloned().unwrap_or_default();
        let nodes = |name: &str, id: &str| resources.device(name, id).map(|it| it.nodes).unwrap_or_default();
        let devices = seat
            .devices
            .iter()
            .flat_map(|(name, ids)| ids.iter().map(|id| device(name, id, nodes(name, id))));
        let claims =
            record.claims.chunk_by(|a, b| a.claim == b.claim).map(|uses| claim(uses, pod, container));
        ContainerResources {
            name: container.name.clone(),
            devices: devices.collect(),
            cpu_ids: seat.cpus.0.iter().map(|id| (*id).into()).collect(),
            memory: memory(&seat.memory, seat.memory_nodes),
            dynamic_resources: claims.filter(|claim| !claim.claim_resources.is_empty()).collect(),
        }
    }
}

/// `uses` has one entry for each driver of one claim.
fn claim(uses: &[ClaimUse], pod: &Pod, container: &Container) -> DynamicResource {
    let resources = uses.iter().flat_map(|used| {
        used.devices_of(pod, container).cloned().map(|device| ClaimResource {
            cdi_devices: device.cdi_device_ids.into_iter().map(|name| CdiDevice { name }).collect(),
            driver_name: used.driver.clone(),
            pool_name: device.pool_name,
            device_name: device.device_name,
            share_id: device.share_id,
        })
    });
    let claim = uses[0].claim.clone();
    DynamicResource {
        claim_name: claim.name,
        claim_namespace: claim.namespace,
        claim_resources: resources.collect(),
    }
}

fn device(resource: &str, id: &str, nodes: NodeMask) -> DeviceGroup {
    DeviceGroup {
        resource_name: resource.to_owned(),
        device_ids: vec![id.to_owned()],
        topology: topology(nodes),
    }
}

fn memory(amounts: &Amounts, nodes: NodeMask) -> Vec<Memory> {
    let present = amounts.iter().filter(|(_, size)| **size > 0);
    present
        .map(|(kind, size)| Memory { memory_type: kind.clone(), size: *size, topology: topology(nodes) })
        .collect()
}

fn topology(nodes: NodeMask) -> Option<Topology> {
    (nodes.width() > 0)
        .then(|| Topology { nodes: nodes.ids().map(|id| NumaNode { id: id.into() }).collect() })
}
