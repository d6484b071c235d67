//! Settings against machines in a made-up sysfs. Pods are placed on these machines in `devices/testdata/placement.txt`.

use std::path::Path;

use clap::Parser;

use super::{CpuSet, Machine, Placement, Withheld};
use crate::config::NodeConfig;
use crate::{Args, kubelet_config};

#[derive(Parser)]
struct Line {
    #[command(flatten)]
    args: Args,
}

/// Each node is a socket with 9 GiB, of which 1 is huge pages, and four cores of two threads, two cores to a cache.
/// The second threads are numbered after all first ones. Nodes that are both even or both odd are close.
fn machine(nodes: u16) -> Machine {
    let system = tempfile::tempdir().unwrap();
    let write = |file: String, text: String| {
        let path = system.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text + "\n").unwrap();
    };
    let cores = nodes * 4;
    let group = |cpu: u16, size: u16| {
        CpuSet((0..cores * 2).filter(|other| other % cores / size == cpu % cores / size).collect())
            .to_string()
    };
    write("cpu/online".into(), group(0, cores));
    write("node/online".into(), format!("0-{}", nodes - 1));
    for cpu in 0..cores * 2 {
        write(format!("cpu/cpu{cpu}/topology/thread_siblings_list"), group(cpu, 1));
        write(format!("cpu/cpu{cpu}/cache/index3/shared_cpu_list"), group(cpu, 2));
        write(format!("cpu/cpu{cpu}/topology/core_siblings_list"), group(cpu, 4));
    }
    for node in 0..nodes {
        write(format!("node/node{node}/cpulist"), group(node * 4, 4));
        write(format!("node/node{node}/meminfo"), format!("Node {node} MemTotal:   {} kB", 9 << 20));
        write(format!("node/node{node}/hugepages/hugepages-2048kB/nr_hugepages"), "512".into());
        write(
            format!("node/node{node}/distance"),
            (0..nodes).map(|other| if other % 2 == node % 2 { "10 " } else { "30 " }).collect(),
        );
    }
    Machine::read(system.path(), 0).unwrap()
}

fn from_flags(flags: &str) -> Result<NodeConfig, String> {
    let words = ["nodeagent", "--pod-manifest-path=/nowhere"].into_iter().chain(flags.split_whitespace());
    let line = Line::try_parse_from(words).map_err(|error| error.to_string())?;
    line.args.into_node_config().map_err(|error| error.to_string())
}

/// Half a CPU and 1 GiB are not allocatable.
pub fn placement(nodes: u16, flags: &str) -> Result<Placement, String> {
    Placement::new(
        &from_flags(flags)?.placement,
        machine(nodes),
        &Withheld { cpu_millis: 500, memory_bytes: 1 << 30 },
    )
}

#[test]
fn wrong_settings_name_the_remedy() {
    for (nodes, flags, expected) in [
        (1, "--reserved-cpus=3-1", "such as 0-3,8"),
        (1, "--reserved-cpus=8", "this machine's CPUs 0-7"),
        (1, "--cpu-manager-policy-options=align-by-socket=true", "the options are"),
        (1, "--cpu-manager-policy-options=full-pcpus-only", "true or false"),
        (1, "--memory-manager-policy=Static", "make it 1Gi"),
        (1, "--memory-manager-policy=Static --reserved-memory=1:memory=1Gi", "no NUMA node 1"),
        (1, "--reserved-memory=0:memory=1Gi;0:memory=1Gi", "twice"),
        (1, "--reserved-memory=0:cpu=1", "amount of memory"),
        (9, "--topology-manager-policy=restricted", "max-allowable-numa-nodes"),
        (13, "--memory-manager-policy=Static", "up to 12"),
    ] {
        let error = placement(nodes, flags).err().unwrap_or_default();
        assert!(error.contains(expected), "{flags}: {error}");
    }
    let settings = from_flags("--cpu-manager-policy=static").unwrap().placement;
    let unreserved = Placement::new(&settings, machine(1), &Withheld { cpu_millis: 0, memory_bytes: 0 });
    assert!(unreserved.err().unwrap().contains("reservedSystemCPUs"));
    assert!(from_flags("--topology-manager-scope=pod").unwrap().notes.concat().contains("no effect"));
}

#[test]
fn fields_and_flags_agree() {
    let document = serde_json::json!({
        "kind": "KubeletConfiguration", "cpuManagerPolicy": "static", "reservedSystemCPUs": "0,4",
        "cpuManagerPolicyOptions": { "full-pcpus-only": "true" }, "cpuManagerReconcilePeriod": "5s",
        "memoryManagerPolicy": "Static", "reservedMemory": [{ "numaNode": 1, "limits": { "memory": "1Gi" } }],
        "topologyManagerPolicy": "best-effort", "topologyManagerScope": "pod",
        "topologyManagerPolicyOptions": { "max-allowable-numa-nodes": "9" },
    });
    let mut filed = NodeConfig::in_data_dir(Path::new("/nowhere"));
    assert_eq!(kubelet_config::apply_fields(document.as_object().unwrap(), &mut filed), [""; 0]);
    let flags =
        "--cpu-manager-policy=static --reserved-cpus=0,4 --cpu-manager-policy-options=full-pcpus-only=true
        --cpu-manager-reconcile-period=5s --memory-manager-policy=Static --reserved-memory=1:memory=1Gi
        --topology-manager-policy=best-effort --topology-manager-scope=pod
        --topology-manager-policy-options=max-allowable-numa-nodes=9";
    let flagged = from_flags(flags).unwrap();
    assert_eq!(format!("{:?}", filed.placement), format!("{:?}", flagged.placement));
    assert_eq!(flagged.reserved.cpu_millis, 2000);
}
