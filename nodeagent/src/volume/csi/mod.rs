//! Volumes of CSI drivers. Source: the CSI specification 1.x, and stock kubelet's paths and object fields.
//!
//! ```text
//! record ─► volumesInUse ─► attached? ─► record: called ─► NodeStage ─► NodePublish ─► fsGroup ─► NodeExpand
//! NodeUnpublish ─► NodeUnstage (by the last pod) ─► record removed ─► volumesInUse
//! ```
//! Invariants: the record is on disk before the driver is called and until it has undone everything, so a call of unknown
//! outcome is undone too, also after a crash. One call that changes a volume is under way at a time. The agent neither unmounts
//! nor empties a folder of a driver.

mod attachment;
mod driver;
mod expand;
mod limit;
mod publish;
mod record;
mod registration;
pub mod report;
mod request;
mod source;
mod unpublish;

#[cfg(test)]
mod csi_test;
#[cfg(test)]
mod test_driver;

mod wire {
    tonic::include_proto!("csi.v1");
}

pub use driver::Drivers;
pub use publish::set_up;
pub use record::Record;
pub use source::Source;
pub use unpublish::tear_down;

pub const KIND: &str = "kubernetes.io~csi";

type Strings = std::collections::BTreeMap<String, String>;

fn sha256(text: &str) -> String {
    use sha2::{Digest, Sha256};
    format!("{:x}", Sha256::digest(text))
}
