//! Hands `KubeletConfiguration` and `KubeProxyConfiguration` to the node agent, which reads the file itself.

use std::path::Path;

use balsa_nodeagent::config::NodeConfig;
use balsa_nodeagent::config_file::{Document, is_default};
use balsa_nodeagent::kubelet_config;
use serde_json::{Value, json};

use super::{Layer, Remarks};

/// Fields that concern the whole machine, and their flags of `up`.
const OF_UP: [(&str, &str); 3] = [
    ("clusterDomain", "cluster-domain"),
    ("clusterCIDR", "cluster-cidr"),
    ("containerRuntimeEndpoint", "container-runtime-endpoint"),
];
/// Fields that are repeated as the agent's flags, because `up` would overrule them or preflight must know them.
const OF_AGENT: [(&str, &str); 5] = [
    ("staticPodPath", "pod-manifest-path"),
    ("port", "port"),
    ("healthzPort", "healthz-port"),
    ("tlsCertFile", "tls-cert-file"),
    ("tlsPrivateKeyFile", "tls-private-key-file"),
];

pub fn layer(path: &Path, document: &Document, remarks: &mut Remarks) -> Layer {
    let mut trial = NodeConfig::in_data_dir(Path::new("/"));
    // `up` always gives the agent the cluster's CA.
    trial.client_ca_pem = Some(Vec::new());
    remarks.mistakes.extend(kubelet_config::apply_fields(document, &mut trial));
    if !path.is_file() {
        remarks.mistakes.push("the node agent reads this file again: give a file, not a pipe".to_owned());
    }
    let translated = |(field, flag): (&str, &str)| {
        document.get(field).filter(|value| !is_default(value)).map(|value| (flag.to_owned(), value.clone()))
    };
    let mut agent: Document = OF_AGENT.into_iter().filter_map(translated).collect();
    agent.insert("config".to_owned(), json!(path.to_string_lossy()));
    if trial.rotates_certificates {
        // The keeper renews this certificate together with the machine's others.
        agent.insert("rotate-certificates".to_owned(), json!(false));
    }
    if let Some(signals) = document.get("evictionHard").and_then(Value::as_object).filter(|it| !it.is_empty())
    {
        let pairs: Vec<_> =
            signals.iter().filter_map(|(name, low)| Some(format!("{name}<{}", low.as_str()?))).collect();
        agent.insert("eviction-hard".to_owned(), json!(pairs.join(",")));
    }
    OF_UP.into_iter().filter_map(translated).chain([("nodeagent-arg".to_owned(), agent.into())]).collect()
}
