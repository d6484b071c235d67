//! Renders the series of `/metrics` that describe volumes.

use std::collections::BTreeMap;

use balsa_base::metrics::page::Page;

use crate::host::space::Space;
use crate::volume::usage::VolumeUsage;

/// A claim that several pods use appears once.
pub fn render(volumes: &[VolumeUsage]) -> String {
    let claims: BTreeMap<_, _> =
        volumes.iter().filter_map(|it| Some((it.of.claim.as_ref()?, it.space))).collect();
    let mut page = Page::default();
    let mut family = |name, help, value: fn(&Space) -> u64| {
        page.family(name, "gauge", help);
        for (claim, space) in &claims {
            let labels = [("namespace", claim.namespace.as_str()), ("persistentvolumeclaim", &claim.name)];
            page.sample(name, &labels, value(space) as f64);
        }
    };
    family("kubelet_volume_stats_available_bytes", "Free space", |it| it.available_bytes);
    family("kubelet_volume_stats_capacity_bytes", "Size of the volume", |it| it.capacity_bytes);
    family("kubelet_volume_stats_used_bytes", "Used space", |it| it.used_bytes);
    family("kubelet_volume_stats_inodes", "Inodes of the volume", |it| it.inodes);
    family("kubelet_volume_stats_inodes_free", "Free inodes", |it| it.inodes_free);
    family("kubelet_volume_stats_inodes_used", "Used inodes", |it| it.inodes_used);
    page.into_text()
}

pub fn render_counts(plugins: Vec<String>) -> String {
    let mut page = Page::default();
    let rows = plugins.into_iter().map(|plugin| [plugin, "actual_state_of_world".to_owned()]);
    page.tally("volume_manager_total_volumes", "Mounted volumes", ["plugin_name", "state"], rows);
    page.into_text()
}
