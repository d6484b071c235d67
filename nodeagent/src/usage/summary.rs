//! A snapshot as the kubelet's `Summary` (stats v1alpha1). Unknown figures are left out.

use jiff::Timestamp;
use procfs::net::DeviceStatus;
use procfs::{Current, LoadAverage, Meminfo};
use serde_json::{Value, json};

use super::cgroup::Figure;
use super::snapshot::{PodUsage, Snapshot, Unit};

pub fn render(snapshot: &Snapshot, node_name: &str) -> Value {
    let pods: Vec<Value> = snapshot.pods.iter().map(|(uid, usage)| pod(snapshot, uid, usage)).collect();
    json!({ "node": node(snapshot, node_name), "pods": pods })
}

fn node(snapshot: &Snapshot, name: &str) -> Value {
    let images = timed(json!(snapshot.image_fs));
    let layers = timed(json!(snapshot.container_fs.or(snapshot.image_fs)));
    let all_pods = snapshot
        .all_pods
        .counters
        .get(Figure::Cpu)
        .map(|_| [unit(&snapshot.all_pods, json!({ "name": "pods" }))]);
    let swap = Meminfo::current().ok().map(|it| json!({ "swapAvailableBytes": it.swap_free, "swapUsageBytes": it.swap_total.saturating_sub(it.swap_free) }));
    let tasks = LoadAverage::current().ok().map(|it| it.max);
    let own = json!({
        "nodeName": name,
        "systemContainers": all_pods,
        "network": network(&snapshot.node),
        "fs": timed(json!(snapshot.node.disk)),
        "runtime": known(json!({ "imageFs": images, "containerFs": layers })),
        "rlimit": timed(json!({ "maxpid": procfs::sys::kernel::pid_max().ok(), "curproc": tasks })),
        "swap": swap.map(timed),
    });
    unit(&snapshot.node, own)
}

fn pod(snapshot: &Snapshot, uid: &str, pod: &PodUsage) -> Value {
    let containers = pod.containers.iter().map(|(name, it)| {
        unit(it, json!({ "name": name, "rootfs": timed(json!(it.disk)), "logs": timed(json!(it.logs)) }))
    });
    let volumes = pod.volumes.iter().map(|volume| {
        let mut fields = json!(volume.space);
        fields["name"] = json!(volume.of.name);
        fields["pvcRef"] =
            volume.of.claim.as_ref().map(|it| json!({ "name": it.name, "namespace": it.namespace })).into();
        timed(fields)
    });
    let in_volumes = pod.volumes.iter().filter(|it| it.of.is_ephemeral_storage).map(|it| it.space);
    let stored = pod.containers.values().flat_map(|it| [it.disk, it.logs]).flatten().chain(in_volumes);
    let stored = stored.chain(pod.own_files.iter().copied());
    let processes: Option<u64> = pod.containers.values().map(|it| it.counters.get(Figure::Processes)).sum();
    let own = json!({
        "podRef": { "name": pod.name, "namespace": pod.namespace, "uid": uid },
        "containers": containers.collect::<Value>(),
        "network": network(&pod.sandbox),
        "volume": volumes.collect::<Value>(),
        "ephemeral-storage": timed(json!(snapshot.node.disk.map(|whole| whole.used_by(stored)))),
        "process_stats": known(json!({ "process_count": processes })),
    });
    unit(&pod.whole, own)
}

/// Adds the fields that nodes, pods and containers have in common.
fn unit(unit: &Unit, mut fields: Value) -> Value {
    let (get, pressure) = (|figure| unit.counters.get(figure), &unit.counters.pressure);
    let available =
        get(Figure::MemoryLimit).zip(get(Figure::WorkingSet)).map(|(most, used)| most.saturating_sub(used));
    fields["startTime"] = time(Timestamp::from_nanosecond(unit.started_nanos.into()).unwrap_or_default());
    fields["cpu"] = timed(json!({
        "usageNanoCores": get(Figure::NanoCores),
        "usageCoreNanoSeconds": get(Figure::Cpu),
        "psi": pressure.get("cpu"),
    }));
    fields["memory"] = timed(json!({
        "availableBytes": available,
        "usageBytes": get(Figure::Memory),
        "workingSetBytes": get(Figure::WorkingSet),
        "rssBytes": get(Figure::Rss),
        "pageFaults": get(Figure::Faults),
        "majorPageFaults": get(Figure::MajorFaults),
        "psi": pressure.get("memory"),
    }));
    fields["io"] = timed(json!({ "psi": pressure.get("io") }));
    if fields["swap"].is_null() {
        fields["swap"] = timed(json!({ "swapUsageBytes": get(Figure::Swap) }));
    }
    known(fields)
}

/// The figures of `eth0` are repeated at the top.
fn network(unit: &Unit) -> Value {
    if unit.interfaces.is_empty() {
        return Value::Null;
    }
    let interface = |it: &DeviceStatus| {
        json!({ "name": it.name, "rxBytes": it.recv_bytes, "rxErrors": it.recv_errs,
                "txBytes": it.sent_bytes, "txErrors": it.sent_errs })
    };
    let mut fields = unit.interfaces.get("eth0").map_or_else(|| json!({ "name": "" }), interface);
    fields["interfaces"] = unit.interfaces.values().map(interface).collect();
    timed(fields)
}

fn timed(fields: Value) -> Value {
    let mut fields = known(fields);
    if fields.is_object() {
        fields["time"] = time(Timestamp::now());
    }
    fields
}

/// Drops the null fields. An object without other fields becomes null.
fn known(fields: Value) -> Value {
    let Value::Object(mut fields) = fields else { return Value::Null };
    fields.retain(|_, value| !value.is_null());
    if fields.is_empty() { Value::Null } else { fields.into() }
}

fn time(at: Timestamp) -> Value {
    format!("{at:.0}").into()
}
