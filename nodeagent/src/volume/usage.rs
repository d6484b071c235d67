//! Measures how full the volumes of pods are, when a request asks and at most once in [`limits::VOLUME_USAGE_AGE`].
//!
//! A dead server or driver can hang a measurement. So each volume has at most one under way, and a request waits for it
//! only briefly and then takes the last figures.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use balsa_client::ObjectKey;
use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use k8s_openapi::api::core::v1::Volume;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::{Mounted, Site, Volumes, claim, csi, is_filled_by_agent};
use crate::host::space::Space;
use crate::limits;
use crate::pod::facts;

/// By pod uid and volume name.
#[derive(Default)]
pub struct Meters(Mutex<BTreeMap<(String, String), Arc<Meter>>>);

pub struct Meter {
    pub pod_uid: String,
    pub name: String,
    pub claim: Option<ObjectKey>,
    pub is_ephemeral_storage: bool,
    path: PathBuf,
    method: Method,
    /// It is locked during a measurement.
    measured_at: Arc<tokio::sync::Mutex<Option<Instant>>>,
    last: Mutex<Option<Space>>,
}

enum Method {
    Kernel(fn(&Path) -> Option<Space>),
    Driver(csi::Record),
}

pub struct VolumeUsage {
    pub of: Arc<Meter>,
    pub space: Space,
}

impl Meters {
    /// hostPaths, images and local raw devices have no figures.
    pub(super) fn add(&self, site: &Site<'_>, volume: &Volume, mounted: &Mounted) {
        let (pod_uid, name) = (facts::uid(site.pod).to_owned(), volume.name.clone());
        let Some(path) = mounted.paths.get(&name).cloned() else { return };
        let folder = site.volumes.paths.volumes(&pod_uid);
        let method = match mounted.records.get(&name) {
            Some(record) => Method::Driver(record.clone()),
            None if is_filled_by_agent(&folder, &path) => Method::Kernel(Space::of_folder),
            None if !path.starts_with(&folder)
                || volume.image.is_some()
                || mounted.blocks.contains(&name) =>
            {
                return;
            }
            None => Method::Kernel(Space::of_file_system),
        };
        let is_on_disk =
            volume.empty_dir.as_ref().is_some_and(|it| it.medium.as_deref().is_none_or(str::is_empty));
        self.0.lock().entry((pod_uid.clone(), name.clone())).or_insert(Arc::new(Meter {
            pod_uid,
            name,
            claim: claim::claim_key(site.pod, volume),
            is_ephemeral_storage: is_on_disk || volume.config_map.is_some(),
            path,
            method,
            measured_at: Arc::default(),
            last: Mutex::default(),
        }));
    }

    pub(super) fn forget(&self, pod_uid: &str) {
        self.0.lock().retain(|(uid, _), _| uid != pod_uid);
    }
}

impl Volumes {
    /// The kubelet's name of the plugin, for each mounted volume that has a folder in its pod's.
    pub(crate) fn plugins(&self) -> Vec<String> {
        let plugin = |meter: &Arc<Meter>| match &meter.method {
            Method::Driver(record) => Some(format!("kubernetes.io/csi:{}", record.driver_name)),
            Method::Kernel(_) => Some(meter.path.parent()?.file_name()?.to_str()?.replace('~', "/")),
        };
        self.meters.0.lock().values().filter_map(plugin).collect()
    }

    pub(crate) async fn usage(&self, is_wanted: fn(&Meter) -> bool) -> Vec<VolumeUsage> {
        let meters: Vec<_> = self.meters.0.lock().values().filter(|it| is_wanted(it)).cloned().collect();
        timeout(limits::VOLUME_USAGE_WAIT, join_all(meters.iter().map(|meter| self.update(meter.clone()))))
            .await
            .ok();
        meters
            .iter()
            .filter_map(|meter| Some(VolumeUsage { space: (*meter.last.lock())?, of: meter.clone() }))
            .collect()
    }

    async fn update(&self, meter: Arc<Meter>) {
        let mut measured_at = meter.measured_at.clone().lock_owned().await;
        if measured_at.is_some_and(|at| at.elapsed() < limits::VOLUME_USAGE_AGE) {
            return;
        }
        let measurement = self.measure(&meter);
        let task = balsa_base::task::spawn(async move {
            let space = measurement.await;
            (*meter.last.lock(), *measured_at) = (space, Some(Instant::now()));
        });
        task.await.ok();
    }

    fn measure(&self, meter: &Meter) -> BoxFuture<'static, Option<Space>> {
        match &meter.method {
            &Method::Kernel(read) => {
                let path = meter.path.clone();
                balsa_base::task::spawn_blocking(move || read(&path))
                    .map(|space| space.ok().flatten())
                    .boxed()
            }
            Method::Driver(record) => {
                let (driver, record) = (self.drivers.get(&record.driver_name).ok(), record.clone());
                async move { driver?.space(&record).await }.boxed()
            }
        }
    }
}
