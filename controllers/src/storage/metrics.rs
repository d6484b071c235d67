//! Collects kube-controller-manager's metrics of volumes, claims and attachments.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use balsa_base::metrics::instrument::Histogram;
use balsa_base::metrics::page::Page;
use balsa_controller_runtime::metrics;
use balsa_controller_runtime::object::{annotation, is_deleting, namespace_of};
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Delta, World};
use balsa_controller_runtime::volume::volume_name;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PersistentVolumeSpec};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

const SECONDS: [f64; 13] = [0.1, 0.25, 0.5, 1., 2.5, 5., 10., 15., 25., 50., 120., 300., 600.];
/// Further drivers are left out.
const SERIES: usize = 1000;
const PROVISION: &str = "provision";

/// By operation and plugin.
static DURATIONS: Mutex<BTreeMap<(&str, String), Histogram>> = Mutex::new(BTreeMap::new());

/// The cloud controllers may share the process, and must not replace these metrics with their empty view.
pub fn export(world: &Arc<World>, running: &[Controller]) {
    let owners = [super::volume_binder::CONTROLLER.name, super::attach_detach::CONTROLLER.name];
    if !running.iter().any(|controller| owners.contains(&controller.name)) {
        return;
    }
    let world = Arc::downgrade(world);
    metrics::read_storage_from(move || world.upgrade().map(|world| render(&world)).unwrap_or_default());
}

pub fn observe_attachment(Delta { old, new }: &Delta<VolumeAttachment>) {
    let (operation, old, began) = match (old, new) {
        (Some(old), Some(new)) if !is_attached(old) && is_attached(new) => {
            ("volume_attach", old, &old.metadata.creation_timestamp)
        }
        (Some(old), None) => ("volume_detach", old, &old.metadata.deletion_timestamp),
        _ => return,
    };
    observe(operation, csi_plugin(&old.spec.attacher), began.as_ref());
}

/// The time runs from the creation of the claim, so it includes a wait for the first pod.
pub fn observe_claim(world: &World, Delta { old, new }: &Delta<PersistentVolumeClaim>) {
    if let (Some(old), Some(new)) = (old, new)
        && volume_name(old).is_empty()
        && let Some(volume) = world.volumes.get("", volume_name(new))
        && let Some(provisioner) = annotation(&volume.metadata, "pv.kubernetes.io/provisioned-by")
    {
        observe(PROVISION, provisioner.to_owned(), new.metadata.creation_timestamp.as_ref());
    }
}

fn observe(operation: &'static str, plugin: String, began: Option<&Time>) {
    let seconds = began.map_or(0., |began| Timestamp::now().duration_since(began.0).as_secs_f64().max(0.));
    let (mut all, key) = (DURATIONS.lock().unwrap_or_else(PoisonError::into_inner), (operation, plugin));
    if all.len() < SERIES || all.contains_key(&key) {
        all.entry(key).or_insert_with(|| Histogram::new(SECONDS)).observe(seconds);
    }
}

fn is_attached(attachment: &VolumeAttachment) -> bool {
    attachment.status.as_ref().is_some_and(|status| status.attached)
}

fn csi_plugin(driver: &str) -> String {
    format!("kubernetes.io/csi:{driver}")
}

fn plugin(spec: &PersistentVolumeSpec) -> String {
    match &spec.csi {
        Some(csi) => csi_plugin(&csi.driver),
        None if spec.host_path.is_some() => "kubernetes.io/host-path".to_owned(),
        None if spec.local.is_some() => "kubernetes.io/local-volume".to_owned(),
        None if spec.nfs.is_some() => "kubernetes.io/nfs".to_owned(),
        None => "N/A".to_owned(),
    }
}

pub(crate) fn render(world: &World) -> String {
    let mut page = Page::default();
    let (volumes, claims, attachments) =
        (world.volumes.list(), world.volume_claims.list(), world.attachments.list());
    let specs = volumes.iter().flat_map(|volume| &volume.spec);
    let text = |field: &Option<String>| field.clone().unwrap_or_default();
    for (state, is_bound) in [("bound", true), ("unbound", false)] {
        let rows = specs
            .clone()
            .filter(|spec| spec.claim_ref.is_some() == is_bound)
            .map(|spec| [text(&spec.storage_class_name)]);
        page.tally(&format!("pv_collector_{state}_pv_count"), "PersistentVolumes", ["storage_class"], rows);
        let rows =
            claims.iter().filter(|claim| volume_name(claim).is_empty() != is_bound).filter_map(|claim| {
                let spec = claim.spec.as_ref()?;
                Some([
                    namespace_of(&claim.metadata).to_owned(),
                    text(&spec.storage_class_name),
                    text(&spec.volume_attributes_class_name),
                ])
            });
        let labels = ["namespace", "storage_class", "volume_attributes_class"];
        page.tally(&format!("pv_collector_{state}_pvc_count"), "PersistentVolumeClaims", labels, rows);
    }
    let rows = specs.map(|spec| [plugin(spec), text(&spec.volume_mode)]);
    page.tally("pv_collector_total_pv_count", "PersistentVolumes", ["plugin_name", "volume_mode"], rows);
    let actual = attachments.iter().filter(|it| is_attached(it)).map(|it| (it, "actual_state_of_world"));
    let desired =
        attachments.iter().filter(|it| !is_deleting(&it.metadata)).map(|it| (it, "desired_state_of_world"));
    let rows = actual.chain(desired).map(|(it, state)| [csi_plugin(&it.spec.attacher), state.to_owned()]);
    page.tally("attachdetach_controller_total_volumes", "VolumeAttachments", ["plugin_name", "state"], rows);
    render_durations(&mut page);
    page.into_text()
}

fn render_durations(page: &mut Page) {
    let all = DURATIONS.lock().unwrap_or_else(PoisonError::into_inner);
    let (provisions, others): (Vec<_>, Vec<_>) =
        all.iter().partition(|((operation, _), _)| *operation == PROVISION);
    let name = "volume_operation_total_seconds";
    page.family(name, "histogram", "Time from the creation of a claim until it has its new volume");
    for ((operation, plugin), seconds) in provisions {
        page.buckets(name, &[("operation_name", operation), ("plugin_name", plugin)], seconds);
    }
    let name = "storage_operation_duration_seconds";
    page.family(name, "histogram", "Time until a volume is attached or detached");
    for ((operation, plugin), seconds) in others {
        page.buckets(
            name,
            &[("operation_name", operation), ("status", "success"), ("volume_plugin", plugin)],
            seconds,
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_controllers_in_the_process_leave_the_metrics_alone() {
        let world = Arc::new(World::new(Default::default()));
        export(&world, &[crate::storage::volume_binder::CONTROLLER]);
        export(&Arc::new(World::new(Default::default())), &[]);
        assert!(metrics::text().contains("pv_collector_total_pv_count"));
    }
}
