//! In-tree disks that only one pod of a node can write.

use k8s_openapi::api::core::v1::Volume;

#[derive(Debug)]
pub struct Disk {
    id: DiskId,
    is_read_only: bool,
}

#[derive(Debug, PartialEq)]
enum DiskId {
    Gce(String),
    Ebs(String),
    Iscsi(String),
    Rbd { monitor: String, pool: Option<String>, image: String },
}

impl Disk {
    pub fn all_of(volume: &Volume) -> impl Iterator<Item = Self> {
        let gce =
            volume.gce_persistent_disk.iter().map(|disk| (DiskId::Gce(disk.pd_name.clone()), disk.read_only));
        // Not even readers can share an EBS volume.
        let ebs =
            volume.aws_elastic_block_store.iter().map(|disk| (DiskId::Ebs(disk.volume_id.clone()), None));
        let iscsi = volume.iscsi.iter().map(|disk| (DiskId::Iscsi(disk.iqn.clone()), disk.read_only));
        let rbd = volume.rbd.iter().flat_map(|disk| {
            disk.monitors.iter().cloned().map(|monitor| {
                (DiskId::Rbd { monitor, pool: disk.pool.clone(), image: disk.image.clone() }, disk.read_only)
            })
        });
        let all = gce.chain(ebs).chain(iscsi).chain(rbd);
        all.map(|(id, read_only)| Self { id, is_read_only: read_only == Some(true) })
    }

    pub fn collides(&self, other: &Self) -> bool {
        self.id == other.id && !(self.is_read_only && other.is_read_only)
    }
}
