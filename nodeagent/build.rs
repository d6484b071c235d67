//! Compiles the sandbox image's only program, `pause/pause.rs`, into a static ELF that the crate embeds.
//!
//! It is built for the same processor as the agent: a pod's first process runs beside it on the node.
//! Also compiles the wires in `proto/`, which only the node speaks.

use std::env;
use std::path::PathBuf;
use std::process::Command;

const LINK_ARGUMENTS: [&str; 5] =
    ["-nostartfiles", "-nostdlib", "-static", "-Wl,--build-id=none", "-Wl,-z,noexecstack"];

const WIRES: [&str; 8] = [
    "csi.proto",
    "registration.proto",
    "device_plugin.proto",
    "dra.proto",
    "dra_beta.proto",
    "dra_health.proto",
    "pod_resources.proto",
    "pods.proto",
];
const SERVED_BY_PLUGINS: [&str; 4] = ["csi.v1", "pluginregistration", "dra.v1", "dra.v1beta1"];
/// These messages are part of a pod's `devices.json`, so their field names must not change.
const SAVED: [&str; 6] = [
    ".v1beta1.Edits",
    ".v1beta1.Mount",
    ".v1beta1.DeviceNode",
    ".v1beta1.CdiDevice",
    "dra.v1.Claim",
    "dra.v1.Device",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    compile_pause();
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::compile(WIRES, ["proto"])?;
    let mut builder = tonic_prost_build::configure().btree_map(".");
    for package in SERVED_BY_PLUGINS {
        builder = builder.server_mod_attribute(package, "#[cfg(test)]");
    }
    for message in SAVED {
        builder = builder
            .type_attribute(message, "#[derive(serde::Serialize, serde::Deserialize)] #[serde(default)]");
    }
    Ok(builder.compile_fds(descriptors)?)
}

fn compile_pause() {
    println!("cargo::rerun-if-changed=pause/pause.rs");
    let target = variable("TARGET");
    let out = PathBuf::from(variable("OUT_DIR")).join("pause");
    let mut rustc = Command::new(variable("RUSTC"));
    rustc.args(["--edition=2024", "--crate-type=bin", "--crate-name=pause", "--target", &target]);
    rustc.args(["-Cpanic=abort", "-Copt-level=s", "-Cstrip=symbols", "-Crelocation-model=static"]);
    rustc.arg("-Ctarget-feature=+crt-static");
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    for argument in LINK_ARGUMENTS {
        rustc.arg(format!("-Clink-arg={argument}"));
    }
    let status = rustc.arg("-o").arg(&out).arg("pause/pause.rs").status();
    match status {
        Ok(status) if status.success() => {}
        Ok(status) => panic!("rustc of pause/pause.rs ended with {status}"),
        Err(error) => panic!("cannot start rustc for pause/pause.rs: {error}"),
    }
}

fn variable(name: &str) -> String {
    match env::var(name) {
        Ok(value) => value,
        Err(error) => panic!("cargo sets {name} for build scripts: {error}"),
    }
}
