//! The table of certificates that a machine has. It decides every subject and name; a signing request adds only a key.

use anyhow::Result;
use balsa_apiserver::pki::{Authority, FRONT_PROXY_CLIENT, PkiOptions, Usage};

use super::{ClusterSettings, Identity, Place, Role};
use crate::host::layout::Layout;

/// Every apiserver has this name and no other machine gets it, so it proves an apiserver at any address.
pub const APISERVER_NAME: &str = "kubernetes";
/// The stem of the API server's serving certificate.
const SERVING: &str = "apiserver";
pub const CLOUD_COMPONENT: &str = "cloud-controller-manager";
/// The stem of the chaos controller's certificate. It has all rights, since an expectation can name any resource.
pub const CHAOS: &str = "chaos";
/// The stem of the ingress controller's certificate. Earlier releases neither have nor issue it, so it may be missing
/// until the control plane starts and signs it.
pub const INGRESS: &str = "ingress";
/// The user and the group of that certificate, and the name of their roles.
pub const INGRESS_IDENTITY: &str = "balsa:ingress";
/// The stem of the machine's own certificate, and the name of its kubeconfig.
pub const MACHINE: &str = "machine";
/// The stem of the administrator's certificate, and the name of a kubeconfig for this machine's apiserver alone.
pub const ADMIN: &str = "admin";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ca {
    Cluster,
    Store,
    FrontProxy,
}

impl Ca {
    /// The CAs that a machine of `role` trusts.
    pub fn of(role: Role) -> &'static [Ca] {
        match role {
            Role::ControlPlane | Role::ExternalControlPlane => &[Ca::Cluster, Ca::Store, Ca::FrontProxy],
            Role::Store | Role::Witness => &[Ca::Cluster, Ca::Store],
            Role::Worker => &[Ca::Cluster],
        }
    }

    pub fn stem(self) -> &'static str {
        match self {
            Ca::Cluster => "ca",
            Ca::Store => "etcd/ca",
            Ca::FrontProxy => "front-proxy-ca",
        }
    }

    /// Works on control planes only.
    pub fn open(self, layout: &Layout, cluster: &ClusterSettings) -> Result<Authority> {
        let authority = Authority::open(&layout.certificate(self.stem()), &layout.key(self.stem()))?;
        Ok(authority.with_lifetime(cluster.certificate_lifetime))
    }
}

pub struct Leaf {
    /// The path below `pki/`, without `.crt` or `.key`.
    pub stem: &'static str,
    pub ca: Ca,
    pub usage: Usage,
    /// The component whose kubeconfig holds it.
    pub kubeconfig: Option<&'static str>,
    /// The machine's uid, where the name alone would also fit a later machine.
    uid: Option<String>,
}

impl Leaf {
    /// Works on control planes only.
    pub fn authority(&self, layout: &Layout, cluster: &ClusterSettings) -> Result<Authority> {
        Ok(self.ca.open(layout, cluster)?.with_uid(self.uid.clone()))
    }

    pub fn sign(&self, layout: &Layout, cluster: &ClusterSettings, request: &str) -> Result<String> {
        let authority = self.authority(layout, cluster)?;
        Ok(self.with_chain(&authority.sign(request, &self.usage)?, &authority))
    }

    /// The API server sends its CA in the handshake, where a joining machine finds it without anonymous access.
    pub fn with_chain(&self, pem: &str, authority: &Authority) -> String {
        let signer = &authority.signer().pem;
        if self.stem == SERVING && !pem.contains(signer) {
            format!("{}\n{signer}", pem.trim_end())
        } else {
            pem.to_owned()
        }
    }
}

pub fn of(identity: &Identity, place: &Place, cluster: &ClusterSettings) -> Vec<Leaf> {
    let Identity { name, role, .. } = identity;
    let mut leaves = vec![component(MACHINE, client(&identity.user_name(), Some(&role.group())))];
    if role.has_node() {
        let user = format!("system:node:{name}");
        let mut sans = vec![name.clone(), place.address.to_string()];
        sans.extend(place.second_address.map(|address| address.to_string()));
        // Loopback is a name of the apiservers, so a worker must not have it.
        sans.extend(role.is_control_plane().then(|| "127.0.0.1".to_owned()));
        leaves.push(Leaf {
            stem: "kubelet-client",
            uid: Some(identity.uid.clone()),
            ..component("kubelet", client(&user, Some("system:nodes")))
        });
        leaves.push(leaf("kubelet", Ca::Cluster, Usage::Server { common_name: user, sans }));
    }
    if role.has_member() {
        let mut sans = vec!["localhost".to_owned(), "127.0.0.1".to_owned(), place.address.to_string()];
        sans.dedup();
        let usage = Usage::Peer { common_name: name.clone(), sans };
        leaves.extend(["etcd/server", "etcd/peer"].map(|stem| leaf(stem, Ca::Store, usage.clone())));
    }
    if role.is_control_plane() {
        leaves.extend(control_plane(apiserver_options(name, place, cluster).serving_names()));
        let cloud = component(CLOUD_COMPONENT, client("system:cloud-controller-manager", None));
        leaves.extend(cluster.has_cloud.then_some(cloud));
        leaves.extend(
            cluster.has_chaos.then(|| component(CHAOS, client("balsa:chaos", Some("system:masters")))),
        );
    }
    leaves
}

pub fn apiserver_options(name: &str, place: &Place, cluster: &ClusterSettings) -> PkiOptions {
    let given = cluster.tls_sans.iter().chain(&place.tls_sans).cloned();
    let given = given.chain(place.second_address.map(|address| address.to_string()));
    let given = given.chain(cluster.control_plane_vip.map(|vip| vip.ip().to_string()));
    PkiOptions {
        host_name: name.to_owned(),
        advertise_address: place.address,
        service_address: cluster.first_service(),
        cluster_domain: cluster.domain.clone(),
        extra_sans: given.chain(cluster.endpoint_host().map(str::to_owned)).collect(),
    }
}

fn control_plane(sans: Vec<String>) -> [Leaf; 8] {
    [
        leaf(SERVING, Ca::Cluster, Usage::Server { common_name: "kube-apiserver".to_owned(), sans }),
        leaf("apiserver-kubelet-client", Ca::Cluster, client("kube-apiserver-kubelet-client", None)),
        leaf("apiserver-etcd-client", Ca::Store, client("kube-apiserver-etcd-client", None)),
        leaf(FRONT_PROXY_CLIENT, Ca::FrontProxy, client(FRONT_PROXY_CLIENT, None)),
        component(ADMIN, client("kubernetes-admin", Some("system:masters"))),
        component("kube-controller-manager", client("system:kube-controller-manager", None)),
        component(INGRESS, client(INGRESS_IDENTITY, Some(INGRESS_IDENTITY))),
        component("kube-scheduler", client("system:kube-scheduler", None)),
    ]
}

fn leaf(stem: &'static str, ca: Ca, usage: Usage) -> Leaf {
    Leaf { stem, ca, usage, kubeconfig: None, uid: None }
}

fn component(name: &'static str, usage: Usage) -> Leaf {
    Leaf { kubeconfig: Some(name), ..leaf(name, Ca::Cluster, usage) }
}

fn client(user: &str, group: Option<&str>) -> Usage {
    Usage::Client {
        common_name: user.to_owned(),
        organizations: group.map(str::to_owned).into_iter().collect(),
    }
}
