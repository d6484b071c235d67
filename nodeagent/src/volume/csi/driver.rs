//! The drivers that are registered, and calls to them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use super::record::Record;
use super::request::staging_path;
use super::wire::node_client::NodeClient;
use super::wire::{Empty, Feature, NodeInfo, StatsRequest, Unit};
use crate::host::space::Space;
use crate::limits;
use crate::runtime::cri;
use crate::volume::{Held, Reason};

pub struct Driver {
    pub name: String,
    pub info: NodeInfo,
    /// The newest answer about the most volumes on this node, and when it came.
    pub(super) limit: Mutex<(i64, Instant)>,
    features: Vec<Feature>,
    client: NodeClient<Channel>,
}

/// Oldest first. A driver is registered twice while it is upgraded, and the newer one is used.
#[derive(Default)]
pub struct Drivers(Mutex<Vec<Arc<Driver>>>);

/// Dropping it unregisters the driver.
pub struct Registered<'a> {
    drivers: &'a Drivers,
    driver: Arc<Driver>,
}

impl Driver {
    pub async fn connect(name: String, socket: &Path) -> Result<Self, Reason> {
        let mut client = NodeClient::new(cri::channel(cri::strip_scheme(socket)));
        let info = answer("NodeGetInfo", client.node_get_info(Empty {})).await?;
        if info.node_id.is_empty() {
            return Err(Reason::Refused(format!("driver {name} answered NodeGetInfo without a node id")));
        }
        let all = answer("NodeGetCapabilities", client.node_get_capabilities(Empty {})).await?.capabilities;
        let features = all.iter().filter_map(|capability| Some(capability.rpc?.feature())).collect();
        let limit = Mutex::new((info.max_volumes_per_node, Instant::now()));
        Ok(Self { name, info, limit, features, client })
    }

    pub(super) async fn refresh_limit(&self) -> Result<(), Reason> {
        let new =
            answer("NodeGetInfo", self.client.clone().node_get_info(Empty {})).await?.max_volumes_per_node;
        *self.limit.lock() = (new, Instant::now());
        Ok(())
    }

    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// `None`: the driver has no figures of the volume.
    pub(crate) async fn space(&self, record: &Record) -> Option<Space> {
        if !self.has(Feature::GetVolumeStats) {
            return None;
        }
        let request = StatsRequest {
            volume_id: record.volume_handle.clone(),
            volume_path: record.target_path.display().to_string(),
            staging_target_path: staging_path(record),
        };
        let stats = answer("NodeGetVolumeStats", self.client.clone().node_get_volume_stats(request)).await;
        let usage = stats
            .inspect_err(|error| tracing::warn!(driver = self.name, %error, "volume not measured"))
            .ok()?
            .usage;
        let figures = |unit| {
            let found = usage.iter().find(|it| it.unit() == unit)?;
            Some([found.available, found.total, found.used].map(|it| u64::try_from(it).unwrap_or_default()))
        };
        let [available_bytes, capacity_bytes, used_bytes] = figures(Unit::Bytes)?;
        let [inodes_free, inodes, inodes_used] = figures(Unit::Inodes).unwrap_or_default();
        Some(Space { available_bytes, capacity_bytes, used_bytes, inodes_free, inodes, inodes_used })
    }

    /// Keeps the volume's lock until the driver answers or the deadline passes.
    pub async fn call<M, F>(
        &self,
        volume: &Held,
        name: &'static str,
        message: M,
        send: fn(NodeClient<Channel>, Request<M>) -> F,
    ) -> Result<(), Reason>
    where
        F: Future<Output = Result<Response<Empty>, Status>> + Send + 'static,
    {
        let sent = send(self.client.clone(), cri::request(message, limits::CSI_CALL));
        volume.to_the_end(answer(name, sent)).await.map(|Empty {}| ())
    }
}

pub async fn answer<T>(
    call: &'static str,
    sent: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Reason> {
    let answered = tokio::time::timeout(limits::CSI_CALL, sent).await;
    match answered.unwrap_or_else(|_| Err(Status::deadline_exceeded("the driver did not answer"))) {
        Ok(response) => Ok(response.into_inner()),
        Err(status) => {
            Err(Reason::Driver { call, code: status.code(), message: status.message().to_owned() })
        }
    }
}

impl Drivers {
    pub fn add(&self, driver: Arc<Driver>) -> Registered<'_> {
        self.0.lock().push(driver.clone());
        Registered { drivers: self, driver }
    }

    pub fn by_name(&self) -> BTreeMap<String, Arc<Driver>> {
        self.0.lock().iter().map(|driver| (driver.name.clone(), driver.clone())).collect()
    }

    pub fn get(&self, name: &str) -> Result<Arc<Driver>, Reason> {
        self.by_name().remove(name).ok_or_else(|| {
            let remedy = "run its node plugin here, with this node's --root-dir as its kubelet folder";
            Reason::Refused(format!(
                "driver name {name} not found in the list of registered CSI drivers: {remedy}"
            ))
        })
    }
}

impl Drop for Registered<'_> {
    fn drop(&mut self) {
        self.drivers.0.lock().retain(|other| !Arc::ptr_eq(other, &self.driver));
    }
}
