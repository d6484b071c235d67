//! Which flag of which part names which file of a directory in kubeadm's layout: command lines are composed from it.

use std::path::Path;

/// Flag and file.
type Rows = [(&'static str, &'static str)];

const STORE: &Rows = &[
    ("cert-file", "etcd/server.crt"),
    ("key-file", "etcd/server.key"),
    ("trusted-ca-file", "etcd/ca.crt"),
    ("peer-cert-file", "etcd/peer.crt"),
    ("peer-key-file", "etcd/peer.key"),
    ("peer-trusted-ca-file", "etcd/ca.crt"),
];

const STORE_CLIENT: &Rows = &[
    ("etcd-cafile", "etcd/ca.crt"),
    ("etcd-certfile", "apiserver-etcd-client.crt"),
    ("etcd-keyfile", "apiserver-etcd-client.key"),
];

const APISERVER: &Rows = &[
    ("tls-cert-file", "apiserver.crt"),
    ("tls-private-key-file", "apiserver.key"),
    ("client-ca-file", "ca.crt"),
    ("service-account-key-file", "sa.pub"),
    ("service-account-signing-key-file", "sa.key"),
    ("kubelet-certificate-authority", "ca.crt"),
    ("kubelet-client-certificate", "apiserver-kubelet-client.crt"),
    ("kubelet-client-key", "apiserver-kubelet-client.key"),
    ("proxy-client-cert-file", "front-proxy-client.crt"),
    ("proxy-client-key-file", "front-proxy-client.key"),
    ("requestheader-client-ca-file", "front-proxy-ca.crt"),
];

/// What goes with the certificates of the front proxy: flag and value.
const FRONT_PROXY: &Rows = &[
    ("requestheader-allowed-names", super::FRONT_PROXY_CLIENT),
    ("requestheader-username-headers", "X-Remote-User"),
    ("requestheader-uid-headers", "X-Remote-Uid"),
    ("requestheader-group-headers", "X-Remote-Group"),
    ("requestheader-extra-headers-prefix", "X-Remote-Extra-"),
];

const CONTROLLERS: &Rows = &[
    ("root-ca-file", "ca.crt"),
    ("client-ca-file", "ca.crt"),
    ("cluster-signing-cert-file", "ca.crt"),
    ("cluster-signing-key-file", "ca.key"),
    ("service-account-private-key-file", "sa.key"),
];

const NODEAGENT: &Rows = &[
    ("client-ca-file", "ca.crt"),
    ("tls-cert-file", "kubelet.crt"),
    ("tls-private-key-file", "kubelet.key"),
];

/// A part that reads files of the directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    Store,
    /// The apiserver as a client of the store.
    StoreClient,
    Apiserver,
    Controllers,
    Nodeagent,
}

impl Part {
    /// Its flags, without dashes, and the files that they name; and the words that go with them.
    pub fn flags(self, directory: &Path) -> impl Iterator<Item = (&'static str, String)> {
        let (files, words): (&Rows, &Rows) = match self {
            Part::Store => (STORE, &[]),
            Part::StoreClient => (STORE_CLIENT, &[]),
            Part::Apiserver => (APISERVER, FRONT_PROXY),
            Part::Controllers => (CONTROLLERS, &[]),
            Part::Nodeagent => (NODEAGENT, &[]),
        };
        let files = files.iter().map(move |(flag, file)| (*flag, directory.join(file).display().to_string()));
        files.chain(words.iter().map(|(flag, word)| (*flag, (*word).to_owned())))
    }
}
