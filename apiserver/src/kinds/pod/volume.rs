//! Validation of the volumes of a pod. The sources that PersistentVolumes have too are in [`source`].

use std::collections::BTreeSet;

use super::container::PULL_POLICIES;
use super::projection;
use crate::kinds::cursor::Cursor;
use crate::kinds::storage::source::{self, Owner};
use crate::kinds::storage::{claim, csi};
use crate::kinds::{lifecycle, names};

/// Of several sources the first in this order counts, and the others are refused.
const SOURCES: &str = "emptyDir hostPath gitRepo gcePersistentDisk awsElasticBlockStore secret nfs iscsi glusterfs \
    flocker persistentVolumeClaim rbd cinder cephfs quobyte downwardAPI fc flexVolume configMap azureFile \
    vsphereVolume photonPersistentDisk portworxVolume azureDisk storageos projected scaleIO csi ephemeral image";

pub(super) fn all(volumes: Cursor) {
    for volume in volumes.items() {
        if let Some(kind) = source::only_one(volume, SOURCES) {
            details(volume, kind);
        }
        source::iscsi_interface(volume.at("iscsi"), volume.text_of("name"), volume.at("name"));
        volume.at("name").required_name(names::dns_label);
    }
    volumes.unique("name");
}

/// Checks what a template may leave open: images, and the names of the claims that are made for the pod.
pub(super) fn of_pod(pod: Cursor) {
    let volumes = pod.at("spec.volumes");
    let mut made = BTreeSet::new();
    for volume in volumes.items().filter(|volume| volume.has("ephemeral")) {
        // The name of the pod is cut to its bound, since each error repeats it.
        let claim = format!("{:.253}-{}", pod.at("metadata.name").text(), volume.text_of("name"));
        for why in names::dns_subdomain(&claim) {
            volume.at("name").invalid(format!("PVC name {claim:?}: {why}"));
        }
        made.insert(claim);
    }
    for volume in volumes.items() {
        volume.at("image").if_set(|image| image.require_all(&["reference"]));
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
