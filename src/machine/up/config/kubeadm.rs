//! Translates kubeadm's documents (v1beta3 and v1beta4) into flags of `up`.

use balsa_nodeagent::config_file::{Document, is_default, kind};
use serde_json::{Value, json};

use self::Rule::{ExtraArgs, Flag, Refused, Switch, Taints, Unused};
use super::{Layer, Remarks};

pub const KINDS: [&str; 3] = ["ClusterConfiguration", "InitConfiguration", "JoinConfiguration"];

enum Rule {
    Flag(&'static str),
    ExtraArgs(&'static str),
    /// Gives this flag to the node agent.
    Switch(&'static str),
    Taints,
    /// Concerns only kubeadm's own steps, images and pods. A warning names it.
    Unused,
    /// With the remedy.
    Refused(&'static str),
}

const RULES: &[(&str, Rule)] = &[
    ("networking.podSubnet", Flag("cluster-cidr")),
    ("networking.serviceSubnet", Flag("service-cidr")),
    ("networking.dnsDomain", Flag("cluster-domain")),
    ("controlPlaneEndpoint", Flag("control-plane-endpoint")),
    ("apiServer.certSANs", Flag("tls-san")),
    ("etcd.external.endpoints", Flag("etcd-servers")),
    ("etcd.external.caFile", Flag("etcd-cafile")),
    ("etcd.external.certFile", Flag("etcd-certfile")),
    ("etcd.external.keyFile", Flag("etcd-keyfile")),
    ("localAPIEndpoint.advertiseAddress", Flag("node-ip")),
    ("localAPIEndpoint.bindPort", Flag("secure-port")),
    ("controlPlane.localAPIEndpoint.advertiseAddress", Flag("node-ip")),
    ("controlPlane.localAPIEndpoint.bindPort", Flag("secure-port")),
    ("nodeRegistration.name", Flag("node-name")),
    ("nodeRegistration.criSocket", Flag("container-runtime-endpoint")),
    ("nodeRegistration.taints", Taints),
    ("nodeRegistration.kubeletExtraArgs", ExtraArgs("nodeagent-arg")),
    ("apiServer.extraArgs", ExtraArgs("apiserver-arg")),
    ("controllerManager.extraArgs", ExtraArgs("controllers-arg")),
    ("scheduler.extraArgs", ExtraArgs("scheduler-arg")),
    ("etcd.local.extraArgs", ExtraArgs("store-arg")),
    ("proxy.disabled", Switch("proxy-mode=none")),
    ("dns.disabled", Switch("serve-dns=false")),
    ("certificatesDir", Refused("certificates are kept in pki/ below data-dir; set that key")),
    ("etcd.local.dataDir", Refused("the store is kept in store/ below data-dir; set that key")),
    ("apiServer.extraVolumes", Unused),
    ("apiServer.timeoutForControlPlane", Unused),
    ("bootstrapTokens", Unused),
    ("caCertPath", Unused),
    ("clusterName", Unused),
    ("controllerManager.extraVolumes", Unused),
    ("discovery", Unused),
    ("dns.imageRepository", Unused),
    ("dns.imageTag", Unused),
    ("etcd.local.imageRepository", Unused),
    ("etcd.local.imageTag", Unused),
    ("imageRepository", Unused),
    ("kubernetesVersion", Unused),
    ("nodeRegistration.ignorePreflightErrors", Unused),
    ("nodeRegistration.imagePullPolicy", Unused),
    ("nodeRegistration.imagePullSerial", Unused),
    ("scheduler.extraVolumes", Unused),
    ("timeouts", Unused),
];

/// kubeadm prints these values when the operator has chosen nothing, so Balsa's own defaults apply.
const PLACEHOLDERS: [(&str, &str); 7] = [
    ("localAPIEndpoint.advertiseAddress", "1.2.3.4"),
    ("nodeRegistration.criSocket", "unix:///var/run/containerd/containerd.sock"),
    ("certificatesDir", "/etc/kubernetes/pki"),
    ("etcd.local.dataDir", "/var/lib/etcd"),
    ("encryptionAlgorithm", "RSA-2048"),
    ("certificateValidityPeriod", "8760h0m0s"),
    ("caCertificateValidityPeriod", "87600h0m0s"),
];

pub fn layer(document: &Document, remarks: &mut Remarks) -> Layer {
    let mut layer = Layer::new();
    for (path, value) in fields("", document) {
        match translate(&path, value) {
            Ok(Some((flag, value))) => layer.push((flag.to_owned(), value)),
            Ok(None) => remarks.unused.push(path),
            Err(why) => remarks.mistakes.push(format!("{}: field {path}: {why}", kind(document))),
        }
    }
    layer
}

fn rule(path: &str) -> Option<&'static Rule> {
    RULES.iter().find(|(known, _)| *known == path).map(|(_, rule)| rule)
}

/// The fields that are set, by their paths. A section without a rule is taken apart.
fn fields<'a>(prefix: &str, section: &'a Document) -> Vec<(String, &'a Value)> {
    let mut found = Vec::new();
    for (name, value) in section {
        let path = format!("{prefix}{name}");
        match (value, rule(&path)) {
            (Value::Object(inner), None) => found.extend(fields(&format!("{path}."), inner)),
            // A flag's value of "0" is no default.
            (Value::Object(_), Some(ExtraArgs(_))) => found.push((path, value)),
            _ if is_default(value) || path == "apiVersion" || path == "kind" => {}
            _ => found.push((path, value)),
        }
    }
    found
}

fn translate(path: &str, value: &Value) -> Result<Option<(&'static str, Value)>, &'static str> {
    if PLACEHOLDERS.contains(&(path, value.as_str().unwrap_or_default())) {
        return Ok(None);
    }
    Ok(Some(match rule(path).ok_or("it is not supported; remove it")? {
        Flag(flag) => (flag, value.clone()),
        ExtraArgs(flag) if value.is_object() => (flag, value.clone()),
        ExtraArgs(flag) => {
            (flag, json!(each(value, extra_arg).ok_or("each entry needs a name and a quoted value")?))
        }
        Switch(flag) if value == true => ("nodeagent-arg", json!(flag)),
        Switch(_) => return Err("give true or false"),
        Taints => {
            let taints = each(value, taint).ok_or("each taint needs a key and an effect")?;
            ("nodeagent-arg", json!({ "register-with-taints": taints.join(",") }))
        }
        Unused => return Ok(None),
        Refused(remedy) => return Err(remedy),
    }))
}

fn each(list: &Value, spell: fn(&Value) -> Option<String>) -> Option<Vec<String>> {
    list.as_array()?.iter().map(spell).collect()
}

fn extra_arg(entry: &Value) -> Option<String> {
    Some(format!("{}={}", entry["name"].as_str()?, entry["value"].as_str()?))
}

fn taint(entry: &Value) -> Option<String> {
    let value = entry["value"].as_str().map(|value| format!("={value}")).unwrap_or_default();
    Some(format!("{}{value}:{}", entry["key"].as_str()?, entry["effect"].as_str()?))
}
