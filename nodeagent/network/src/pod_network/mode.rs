//! The values of `--pod-network`.

use std::fmt;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Direct routes to nodes on the same layer 2 network, and VXLAN to the others
    #[default]
    #[value(alias = "true")]
    Auto,
    /// VXLAN to all nodes, for networks that drop packets from pod addresses
    Vxlan,
    /// Encrypted WireGuard tunnels to all nodes
    Wireguard,
    /// A CNI plugin that you install, such as Flannel, Calico or Cilium
    External,
    /// The agent does not manage a pod network, and the runtime keeps its own CNI directories
    #[value(name = "false", hide = true)]
    Off,
}

impl Mode {
    /// Whether the node agent makes the pod network.
    pub fn is_own(self) -> bool {
        matches!(self, Self::Auto | Self::Vxlan | Self::Wireguard)
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.to_possible_value().expect("no value is skipped").get_name())
    }
}
