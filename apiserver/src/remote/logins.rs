//! The credentials that this server shows to admission webhooks: users of a kubeconfig file, named after the servers.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustls::client::ResolvesClientCert;

use super::kubeconfig::Credential;

#[derive(Debug)]
pub struct Login {
    pub certificate: Option<Arc<dyn ResolvesClientCert>>,
    pub credential: Credential,
}

#[derive(Clone, Debug, Default)]
pub struct Logins {
    pub(super) by_name: BTreeMap<String, Arc<Login>>,
    /// The user of the current context, which serves where no name matches.
    pub(super) current: Option<String>,
}

impl Logins {
    /// Finds the user with the most specific name for a server.
    pub fn find(&self, host: &str, port: u16) -> Option<Arc<Login>> {
        names_of(host, port).iter().chain(&self.current).find_map(|name| self.by_name.get(name)).cloned()
    }
}

/// A name without a port stands for port 443.
fn names_of(host: &str, port: u16) -> Vec<String> {
    let with_port = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    let mut names = Vec::new();
    for name in [with_port.as_str()].into_iter().chain((port == 443).then_some(host)) {
        names.push(name.to_owned());
        names.extend(name.match_indices('.').map(|(dot, _)| format!("*{}", &name[dot..])));
    }
    names.push("*".to_owned());
    names
}

#[cfg(test)]
mod tests {
    use super::names_of;

    #[test]
    fn specific_names_come_first() {
        assert_eq!(
            names_of("a.b.svc", 443).join(" "),
            "a.b.svc:443 *.b.svc:443 *.svc:443 a.b.svc *.b.svc *.svc *"
        );
        assert_eq!(names_of("a.test", 8443).join(" "), "a.test:8443 *.test:8443 *");
    }
}
