//! The answer to an apply that would take fields from others: 409 with a cause per field.

use super::Operation;
use super::entries::Id;
use super::ownership::Conflicts;
use super::path;
use super::set::Set;
use crate::error::{ApiError, StatusCause};
use crate::limits;

pub(super) fn error(conflicts: &Conflicts) -> ApiError {
    let count = conflicts.values().map(Set::len).sum();
    // Each path repeats the keys above it, which can be as long as the object.
    let mut shown: Vec<(String, String)> = Vec::new();
    let mut bytes = 0;
    for (id, set) in conflicts {
        set.each_path(&mut Vec::new(), &mut |steps| {
            if bytes <= limits::TOLD_BYTES {
                let (manager, path) = (describe(id), path::display(steps));
                bytes += manager.len() + path.len();
                shown.push((manager, path));
            }
        });
    }
    let causes = shown.iter().map(|(manager, path)| StatusCause {
        reason: "FieldManagerConflict".into(),
        message: format!("conflict with {manager}"),
        field: path.clone(),
    });
    ApiError::apply_conflict(message(count, &shown), causes.collect())
}

fn message(count: usize, shown: &[(String, String)]) -> String {
    if let (1, [(manager, path)]) = (count, shown) {
        return format!("Apply failed with 1 conflict: conflict with {manager}: {path}");
    }
    let mut lines = Vec::new();
    for paths in shown.chunk_by(|one, next| one.0 == next.0) {
        lines.push(format!("conflicts with {}:", paths[0].0));
        lines.extend(paths.iter().map(|(_, path)| format!("- {path}")));
    }
    format!("Apply failed with {count} conflicts: {}", lines.join("\n"))
}

/// `"kubectl" with subresource "scale" using apps/v1`
fn describe(id: &Id) -> String {
    let mut text = format!("{:?}", id.manager);
    if !id.subresource.is_empty() {
        text.push_str(&format!(" with subresource {:?}", id.subresource));
    }
    if id.operation == Operation::Update {
        text.push_str(&format!(" using {}", id.api_version));
    }
    text
}
