//! Validation of the volumes of a pod. The sources that PersistentVolumes have too are in [`source`].

use std::collections::{BTreeMap, BTreeSet};

use balsa_machinery::names;
use serde_json::Value;

use super::container::PULL_POLICIES;
use super::projection;
use crate::kinds::cursor::Cursor;
use crate::kinds::lifecycle;
use crate::kinds::storage::source::{self, Owner};
use crate::kinds::storage::{claim, csi};

/// Of several sources the first in this order counts, and the others are refused.
const SOURCES: &str = "emptyDir hostPath gitRepo gcePersistentDisk awsElasticBlockStore secret nfs iscsi glusterfs \
    flocker persistentVolumeClaim rbd cinder cephfs quobyte downwardAPI fc flexVolume configMap azureFile \
    vsphereVolume photonPersistentDisk portworxVolume azureDisk storageos projected scaleIO csi ephemeral image";

pub(super) type Volumes<'a> = BTreeMap<&'a str, &'a Value>;

/// Returns the valid volumes: only these can be mounted. `pod_name` is None in a template, which may leave images open.
pub(super) fn all<'a>(volumes: &'a Cursor, pod_name: Option<&str>) -> Volumes<'a> {
    let mut valid = Volumes::new();
    for volume in volumes.items() {
        let name = volume.text_of("name");
        let is_valid = volume.passes(|volume| {
            one(volume, pod_name);
            if valid.contains_key(name) {
                volume.at("name").duplicate(name);
            }
        });
        if is_valid {
            valid.insert(name, volume.value);
        }
    }
    valid
}

fn one(volume: Cursor, pod_name: Option<&str>) {
    let (name, kind) = (volume.at("name"), source::only_one(volume, SOURCES));
    kind.into_iter().for_each(|kind| details(volume, kind));
    source::iscsi_interface(volume.at("iscsi"), name.text(), name);
    name.required_name(names::dns_label);
    match (kind, pod_name) {
        (Some("image"), Some(_)) => volume.at("image").require_all(&["reference"]),
        (Some("ephemeral"), Some(pod_name)) if !pod_name.is_empty() && !name.is_empty() => {
            let claim = claim_name(pod_name, volume);
            names::dns_subdomain(&claim)
                .iter()
                .for_each(|why| name.invalid(format!("PVC name {claim:?}: {why}")));
        }
        _ => {}
    }
}

/// The name of the pod is cut to its bound, since each error repeats it.
fn claim_name(pod_name: &str, volume: Cursor) -> String {
    format!("{pod_name:.253}-{}", volume.text_of("name"))
}

/// Checks the volumes against the name and the service account of the pod.
pub(super) fn of_pod(pod: Cursor) {
    let (volumes, name) = (pod.at("spec.volumes"), pod.at("metadata.name"));
    let made: BTreeSet<String> = volumes
        .items()
        .filter(|volume| volume.has("ephemeral"))
        .map(|volume| claim_name(name.text(), volume))
        .collect();
    for volume in volumes.items() {
        if pod.at("spec.serviceAccountName").is_empty() {
            for source in volume.at("projected.sources").items() {
                source.forbid_all(
                    &["serviceAccountToken"],
                    "must not be specified when serviceAccountName is not set",
                );
            }
        }
        let claim = volume.at("persistentVolumeClaim.claimName");
        if made.contains(claim.text()) {
            claim.invalid("must not reference a PVC that gets created for an ephemeral volume");
        }
    }
}

fn details(volume: Cursor, kind: &str) {
    let source = volume.at(kind);
    match kind {
        "emptyDir" => {
            let limit = source.at("sizeLimit");
            if limit.quantity().is_some_and(|size| size.is_negative()) {
                limit.forbidden("SizeLimit field must be a valid resource quantity");
            }
        }
        "gitRepo" => {
            source.at("repository").required();
            source.at("directory").name(names::descending_path);
        }
        "secret" => projection::keys(source, "secretName"),
        "configMap" => projection::keys(source, "name"),
        "downwardAPI" => projection::downward_api(source),
        "projected" => projection::projected(source),
        "persistentVolumeClaim" => source.require_all(&["claimName"]),
        "image" => source.at("pullPolicy").optional_one_of(PULL_POLICIES),
        "csi" => {
            csi::driver_name(source.at("driver"));
            if let Some(secret) = source.get("nodePublishSecretRef")
                && secret.at("name").required()
            {
                source.holding(secret.value).at("name").name(names::dns_subdomain);
            }
        }
        "ephemeral" => {
            let template = source.at("volumeClaimTemplate");
            if template.required() {
                lifecycle::template_metadata(template.at("metadata"));
                claim::spec(template.at("spec"));
            }
        }
        _ => source::validate(volume, kind, Owner::Pod),
    }
}
