//! What a container said on its way out: the file at its terminationMessagePath, or the end of its log.

use std::path::Path;

use balsa_wire::cri::ContainerStatus;

use crate::pod::label;
use crate::pod::paths::Paths;
use crate::runtime::log_line;
use crate::{limits, regular_file};

/// The message of an ended container, after that of the runtime. Blocks.
pub fn read(pod_uid: &str, status: &ContainerStatus) -> String {
    let own = own_message(pod_uid, status);
    let separator = if status.message.is_empty() || own.is_empty() { "" } else { ": " };
    format!("{}{separator}{own}", status.message)
}

fn own_message(pod_uid: &str, status: &ContainerStatus) -> String {
    let written = own_file(pod_uid, status).and_then(|path| {
        let tail = regular_file::tail(path, limits::TERMINATION_MESSAGE_BYTES).ok()?;
        Some(String::from_utf8_lossy(&tail.bytes).into_owned())
    });
    let written = written.unwrap_or_default();
    let policy = status.annotations.get(label::TERMINATION_MESSAGE_POLICY).map(String::as_str);
    let wants_log = policy == Some("FallbackToLogsOnError") && status.exit_code != 0;
    if written.is_empty() && wants_log { log_tail(Path::new(&status.log_path)) } else { written }
}

/// The file that the agent made for this attempt. The pod can mount a volume at the same path in the container, so the
/// mount is recognized by its source.
fn own_file<'a>(pod_uid: &str, status: &'a ContainerStatus) -> Option<&'a Path> {
    let metadata = status.metadata.as_ref()?;
    let own = Path::new(pod_uid).join(Paths::termination_message_in_pod(&metadata.name, metadata.attempt));
    status.mounts.iter().map(|mount| Path::new(&mount.host_path)).find(|source| source.ends_with(&own))
}

/// The last lines of a log, without its framing.
fn log_tail(path: &Path) -> String {
    // Framing adds some 45 bytes to a line, so a window twice the limit holds what can be shown of ordinary lines.
    let window = limits::TERMINATION_LOG_BYTES + limits::TERMINATION_LOG_LINES * 64;
    let Ok(raw) = regular_file::tail(path, window) else { return String::new() };
    let mut lines: Vec<&[u8]> = raw.bytes.split_inclusive(|byte| *byte == b'\n').collect();
    if raw.is_cut && !lines.is_empty() {
        lines.remove(0);
    }
    let from = lines.len().saturating_sub(limits::TERMINATION_LOG_LINES);
    let mut tail = Vec::new();
    for line in &lines[from..] {
        if let Some(parsed) = log_line::parse(line) {
            tail.extend_from_slice(parsed.content);
            if !parsed.is_partial {
                tail.push(b'\n');
            }
        }
    }
    let from = tail.len().saturating_sub(limits::TERMINATION_LOG_BYTES);
    String::from_utf8_lossy(&tail[from..]).into_owned()
}
