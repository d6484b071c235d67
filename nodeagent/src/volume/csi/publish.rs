//! Stages and publishes a volume for a pod, and keeps it current.

use std::path::PathBuf;

use k8s_openapi::api::core::v1::{Pod, Volume};
use tracing::warn;

use super::record::Record;
use super::request::Usage;
use super::{Source, Strings, attachment, expand, report};
use crate::volume::{Held, Mounted, Reason, Site, Volumes, claim, io, make_dir, ownership};

pub async fn set_up(site: &Site<'_>, source: &Source<'_>, mounted: &mut Mounted) -> Result<PathBuf, Reason> {
    let usage = Usage::new(site.volumes, site.pod, source).await?;
    let mut record = declare(site, usage.record()).await?;
    let attached = attachment::wait(site.volumes, &record).await?;
    let held = site.volumes.locks.hold(&record.unique_name()).await;
    if !std::mem::replace(&mut record.is_called, true) {
        record.selinux_label = usage.selinux_label(site.name)?;
        refuse_second_pod(site, source, &record).await?;
        refuse_other_label(site, &record).await?;
        record.save(site.held).await?;
    }
    if let Some(staging) = &record.staging_path {
        // The driver is called for a mounted folder too: it alone knows whether the volume is healthy.
        site.is_vacant(staging).await?;
        let request = usage.stage_request(&record, &attached).await?;
        usage
            .driver
            .call(
                &held,
                "NodeStageVolume",
                request,
                |mut to, it| async move { to.node_stage_volume(it).await },
            )
            .await?;
    }
    publish(&usage, &record, &attached, &held).await?;
    if usage.needs_ownership() {
        ownership::apply(site, &record.target_path).await?;
    }
    if let Err(error) = expand::finish(&usage, &record, &held).await {
        warn!(volume = source.name, %error, "volume not expanded; tried again while the pod runs");
    }
    mounted.csi.insert(site.name.to_owned());
    mounted.records.insert(site.name.to_owned(), record.clone());
    Ok(record.target_path)
}

impl Volumes {
    /// Publishes a CSI volume again if its driver wants that, and finishes its expansion or that of a local volume.
    /// True: it was expanded.
    pub async fn refresh_csi(&self, pod: &Pod, volume: &Volume) -> Result<bool, Reason> {
        let bound = claim::resolve(self, pod, volume).await?;
        if let Some(bound) = &bound
            && let Some(source) = &bound.spec.local
        {
            return crate::volume::local::expand(self, bound, &source.path).await;
        }
        let persistent =
            bound.as_ref().and_then(|bound| Some(Source::persistent(bound, bound.spec.csi.as_ref()?)));
        let inline = volume.csi.as_ref().map(|source| Source::inline(pod, &volume.name, source));
        let Some(source) = persistent.or(inline) else { return Ok(false) };
        let usage = Usage::new(self, pod, &source).await?;
        let wanted = usage.record();
        let held = self.locks.hold(&wanted.unique_name()).await;
        // The tear-down may have come first.
        let Some(record) = Record::load(&wanted.folder).await? else { return Ok(false) };
        if usage.policy.requires_republish == Some(true) {
            publish(&usage, &record, &attachment::wait(self, &record).await?, &held).await?;
        }
        expand::finish(&usage, &record, &held).await
    }
}

/// The scheduler checks this too, but a pod may name its node. The caller holds the volume's lock.
async fn refuse_second_pod(site: &Site<'_>, source: &Source<'_>, record: &Record) -> Result<(), Reason> {
    let is_exclusive = source
        .bound
        .is_some_and(|bound| bound.spec.access_modes.iter().flatten().any(|mode| mode == "ReadWriteOncePod"));
    let has_it = |other: &Record| other.is_called && other.unique_name() == record.unique_name();
    if is_exclusive && Record::all(site.volumes, site.held).await?.iter().any(has_it) {
        return Err(Reason::refused(
            "volume uses the ReadWriteOncePod access mode and is already in use by another pod",
        ));
    }
    Ok(())
}

/// A mounted file system has one label. The caller holds the volume's lock.
async fn refuse_other_label(site: &Site<'_>, record: &Record) -> Result<(), Reason> {
    let conflicts = |other: &Record| {
        other.is_called
            && other.unique_name() == record.unique_name()
            && other.selinux_label != record.selinux_label
    };
    if site.volumes.selinux_file_label.is_some()
        && Record::all(site.volumes, site.held).await?.iter().any(conflicts)
    {
        return Err(Reason::refused(
            "conflicting SELinux labels of volume: give its pods the same seLinuxOptions, or set seLinuxChangePolicy to Recursive in all of them",
        ));
    }
    Ok(())
}

/// The volume is reported as in use before its attachment is trusted, or the controller could detach it during the mount.
async fn declare(site: &Site<'_>, wanted: Record) -> Result<Record, Reason> {
    let record = match Record::load(&wanted.folder).await? {
        Some(old) if old.unique_name() != wanted.unique_name() => {
            return Err(Reason::refused(
                "an inline volume has the name of one of the pod's PersistentVolumes: rename it",
            ));
        }
        Some(old) if old.is_called => old,
        Some(_) | None => wanted.save(site.held).await.map(|()| wanted)?,
    };
    if record.needs_attachment {
        report::in_use(site.volumes, None).await?;
    }
    Ok(record)
}

async fn publish(usage: &Usage<'_>, record: &Record, attached: &Strings, held: &Held) -> Result<(), Reason> {
    let target = record.target_path.clone();
    let inner = target.clone();
    held.blocking(move || inner.parent().map_or(Ok(()), make_dir)).await?;
    let request = usage.publish_request(record, attached).await?;
    usage
        .driver
        .call(
            held,
            "NodePublishVolume",
            request,
            |mut to, it| async move { to.node_publish_volume(it).await },
        )
        .await?;
    // The runtime would make the missing folder, and the pod would write to the node's disk.
    tokio::fs::metadata(&target)
        .await
        .map(drop)
        .map_err(io("the driver reported success without making", &target))
}
