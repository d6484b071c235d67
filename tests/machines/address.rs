//! A machine reboots with another address, as after a new DHCP lease.

use anyhow::{Result, ensure};
use balsa_lab::Network;

use crate::harness::{Machine, until};

const POD: &str = "
apiVersion: v1
kind: Pod
metadata: { name: on-NODE }
spec:
  nodeName: NODE
  containers:
  - { name: main, image: 'balsa.local/busybox:1', command: [sh, -c, 'echo started; exec sleep 100000'] }
";

/// Leaves the pod `on-NAME` running on the machine.
pub fn change(machine: &Machine, control_plane: &Machine) -> Result<()> {
    let (name, address) = (machine.name(), Network::address(machine.address().octets()[3] + 100));
    machine.power_off()?;
    machine.power_on()?;
    machine.set_address(address)?;
    machine.start("up")?;
    let record = format!("get configmap -n kube-system balsa-machine-{name} -o=yaml");
    control_plane.kubectl_says(&format!("get node {name} -o=wide"), &address.to_string())?;
    control_plane.kubectl_says(&record, &address.to_string())?;
    control_plane.apply(&POD.replace("NODE", name))?;
    until("the apiserver reads a log at the new address", || {
        ensure!(control_plane.kubectl(&format!("logs on-{name}"))? == "started\n");
        Ok(())
    })
}
