//! Has a driver grow the file system of its volume.

use super::record::Record;
use super::request::Usage;
use super::wire::Feature;
use crate::volume::{Held, Reason, expand};

/// False: no expansion waits for this node.
pub async fn finish(usage: &Usage<'_>, record: &Record, held: &Held) -> Result<bool, Reason> {
    let Some(bound) = usage.source.bound else { return Ok(false) };
    expand::finish(usage.volumes, bound, |bytes| grow(usage, record, bytes, held)).await
}

async fn grow(usage: &Usage<'_>, record: &Record, bytes: i64, held: &Held) -> Result<(), Reason> {
    if !usage.driver.has(Feature::ExpandVolume) {
        return Err(Reason::refused(
            "the claim waits for NodeExpandVolume, which the driver's node plugin lacks",
        ));
    }
    let request = usage.expand_request(record, bytes).await?;
    usage
        .driver
        .call(held, "NodeExpandVolume", request, |mut to, it| async move { to.node_expand_volume(it).await })
        .await
}
