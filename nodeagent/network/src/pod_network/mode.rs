//! The values of `--pod-network`.

use std::fmt;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    /// Direct routes to nodes on the same link, vxlan to the others
    #[default]
    #[value(alias = "true")]
    Auto,
    /// vxlan to all nodes, for links that drop packets from pod addresses
    Vxlan,
    /// Encrypted to all nodes
    Wireguard,
    /// A network that you install, such as Flannel, Calico or Cilium
    External,
    /// No network is set up or looked after, and the runtime keeps its own folders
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
