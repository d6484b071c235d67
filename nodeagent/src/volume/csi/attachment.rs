//! Waits until the control plane has attached a volume to this node. A node may get its VolumeAttachments, but not watch them.

use tonic::Code;

use super::record::Record;
use super::{Strings, sha256};
use crate::limits;
use crate::volume::{Reason, Volumes};

/// Returns the publish context that the driver's controller gave.
pub async fn wait(volumes: &Volumes, record: &Record) -> Result<Strings, Reason> {
    if !record.needs_attachment {
        return Ok(Strings::new());
    }
    let identity = format!("{}{}{}", record.volume_handle, record.driver_name, volumes.node.node_name);
    let name = format!("csi-{}", sha256(&identity));
    for _ in 1..limits::ATTACH_LOOKS {
        match look(volumes, &name).await {
            Ok(context) => return Ok(context),
            Err((Code::ResourceExhausted, why)) => {
                super::limit::after_refusal(volumes, &record.driver_name, why).await?
            }
            Err(_) => {}
        }
        tokio::time::sleep(limits::ATTACH_PAUSE).await;
    }
    look(volumes, &name)
        .await
        .map_err(|(_, why)| Reason::Refused(format!("waiting for VolumeAttachment {name}: {why}")))
}

async fn look(volumes: &Volumes, name: &str) -> Result<Strings, (Code, String)> {
    let attachment = match volumes.link.volume_attachment(name).await {
        // The Node authorizer forbids an attachment that does not exist.
        Err(error) if error.is_not_found() || error.is_forbidden() => {
            return Err((
                Code::Unknown,
                "it does not exist yet; another node may still have the volume".to_owned(),
            ));
        }
        found => found.map_err(|error| (Code::Unknown, error.to_string()))?,
    };
    let status = attachment.status.unwrap_or_default();
    if attachment.metadata.deletion_timestamp.is_some() {
        Err((Code::Unknown, "it is being deleted".to_owned()))
    } else if status.attached {
        Ok(status.attachment_metadata.unwrap_or_default())
    } else {
        let error = status.attach_error.unwrap_or_default();
        Err((
            error.error_code.map_or(Code::Unknown, Code::from),
            error.message.unwrap_or_else(|| "check that the driver's attacher runs".to_owned()),
        ))
    }
}
