//! Infers from `metadata.managedFields` which field manager wrote a version of a Kubernetes object.
//!
//! It serves where the archive has no record of the change, and with etcd. Writes that leave no trace in
//! `managedFields`, such as bindings and deletions, have no known writer.

use serde_json::Value;

use super::json_patch;

/// The manager that turned `old` into `new`, if exactly one fits. `old` is null for the first version.
pub fn of(old: &Value, new: &Value) -> Option<String> {
    let is_same = |a: &Value, b: &Value| {
        ["manager", "operation", "subresource", "time"].iter().all(|name| a[name] == b[name])
    };
    let is_fresh = |entry: &&Value| !entries(old).iter().any(|before| is_same(before, entry));
    let mut writers: Vec<&Value> = entries(new).iter().filter(is_fresh).collect();
    if writers.is_empty() {
        // Times count in seconds, so a manager's second write within one second leaves its time unchanged.
        let newest = entries(new).iter().filter_map(|entry| entry["time"].as_str()).max();
        let steps = json_patch::steps(old, new);
        let wrote = |entry: &&Value| {
            entry["time"].as_str() == newest && steps.iter().any(|step| owns(&entry["fieldsV1"], &step.path))
        };
        writers = entries(new).iter().filter(wrote).collect();
    }
    let [writer] = writers[..] else { return None };
    writer["manager"].as_str().map(str::to_owned)
}

fn entries(object: &Value) -> &[Value] {
    object["metadata"]["managedFields"].as_array().map_or(&[], Vec::as_slice)
}

/// Whether `fields` has the JSON pointer `path`, as far as the first list in it.
fn owns(fields: &Value, path: &str) -> bool {
    let names = path.split('/').skip(1).take_while(|name| name.parse::<usize>().is_err());
    fields.pointer(&names.map(|name| format!("/f:{name}")).collect::<String>()).is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// `kubectl` wrote `spec` at time 1, `kubelet` owns `status`, and `node` has no owner.
    fn object([spec, status, node]: [u8; 3], kubelet_time: &str) -> Value {
        json!({"spec": spec, "status": [status], "node": node, "metadata": {"managedFields": [
            {"manager": "kubectl", "time": "1", "fieldsV1": {"f:spec": {}}},
            {"manager": "kubelet", "time": kubelet_time, "fieldsV1": {"f:status": {}}},
        ]}})
    }

    #[test]
    fn the_writer_is_named_only_if_one_manager_fits() {
        for (fields, time, want) in [
            ([0, 1, 0], "2", Some("kubelet")),
            ([0, 1, 0], "1", Some("kubelet")),
            ([1, 0, 0], "1", Some("kubectl")),
            ([1, 1, 0], "1", None),
            ([0, 0, 1], "1", None),
        ] {
            assert_eq!(of(&object([0; 3], "1"), &object(fields, time)).as_deref(), want, "{fields:?} {time}");
        }
    }
}
