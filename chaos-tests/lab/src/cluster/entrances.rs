//! The ways into a cluster that are left in its folder: the administrator's kubeconfig, and variables for balsactl.

use anyhow::{Context, Result};

use super::flags;
use super::kube_cluster::Setup;
use crate::authority;
use crate::topology::Role;

/// `kubeconfig`, and `balsactl.env` for a shell.
pub fn write(setup: &Setup) -> Result<()> {
    if setup.topology.has_kubernetes() {
        let founders = setup.founders_pki().with_file_name("kubeconfig");
        let text =
            std::fs::read_to_string(&founders).with_context(|| format!("read {}", founders.display()))?;
        let balanced = text.replace("https://127.0.0.1:6443", &setup.topology.api_url());
        authority::write(&setup.folder.join("kubeconfig"), &balanced)?;
    }
    let lines = balsactl_variables(setup).map(|(name, value)| format!("export {name}={value:?}\n"));
    let path = setup.folder.join("balsactl.env");
    std::fs::write(&path, lines.concat()).with_context(|| format!("write {}", path.display()))
}

/// What balsactl and etcdctl want to know.
pub fn balsactl_variables(setup: &Setup) -> [(&'static str, String); 5] {
    let urls = setup.topology.addresses_of(Role::Store).into_iter().map(flags::store_url);
    let pki = |name: &str| setup.founders_pki().join(name).display().to_string();
    [
        ("ETCDCTL_API", "3".to_owned()),
        ("ETCDCTL_ENDPOINTS", urls.collect::<Vec<_>>().join(",")),
        ("ETCDCTL_CACERT", pki("etcd/ca.crt")),
        ("ETCDCTL_CERT", pki("apiserver-etcd-client.crt")),
        ("ETCDCTL_KEY", pki("apiserver-etcd-client.key")),
    ]
}
