//! A real HAProxy with `examples/haproxy.cfg`, and a kubectl that reaches the cluster only through it.

use std::net::Ipv4Addr;

use anyhow::Result;

use crate::harness::{Machine, Site};

pub struct Haproxy(Machine);

impl Haproxy {
    /// Follows the instructions at the top of the example. The CA and the kubeconfig come from `control_plane`.
    pub fn start(site: &Site, control_plane: &Machine, servers: &[Ipv4Addr]) -> Result<Self> {
        let machine = site.machine("haproxy")?;
        std::fs::copy(control_plane.data_dir().join("pki/ca.crt"), machine.etc_dir().join("balsa-ca.crt"))?;
        std::fs::copy(control_plane.data_dir().join("kubeconfig"), machine.data_dir().join("kubeconfig"))?;
        let example = include_str!("../../examples/haproxy.cfg").replace("/etc/haproxy/", "/etc/balsa/");
        let kept = example.split_inclusive('\n').filter(|line| !line.trim_start().starts_with("server "));
        let mut config: String = kept.collect();
        config.extend(servers.iter().map(|address| format!("    server {address} {address}:6443\n")));
        std::fs::write(machine.etc_dir().join("haproxy.cfg"), config)?;
        machine.start_beside("haproxy", "-db -f /etc/balsa/haproxy.cfg")?;
        Ok(Self(machine))
    }

    pub fn kubectl(&self, line: &str) -> Result<String> {
        self.0.kubectl(&format!(
            "--server=https://{}:6443 --tls-server-name=kubernetes {line}",
            self.0.address()
        ))
    }
}
