//! Storage: claims, volumes and their sources, classes, and the objects of CSI drivers.

pub(super) mod attachment;
pub(super) mod claim;
pub(super) mod class;
pub(super) mod csi;
pub(super) mod source;
pub(super) mod volume;
