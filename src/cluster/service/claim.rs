//! Decides whether a machine may have the name and the address that it asks for. Both go into its certificates.

use std::net::IpAddr;

use balsa_machinery::names;

use crate::cluster::machines::{ClusterSettings, Record, leaves};

/// The name is also the value of the label `kubernetes.io/hostname`.
const NAME_BYTES: usize = 63;

pub fn check_name(name: &str) -> Result<(), String> {
    if name.len() > NAME_BYTES || !names::dns_subdomain(name).is_empty() || name.parse::<IpAddr>().is_ok() {
        return Err(format!(
            "{name:?} is not a host name of at most {NAME_BYTES} characters: give another with --node-name"
        ));
    }
    Ok(())
}

/// `others` are the machines of the cluster, and may include the one that asks.
pub fn check(record: &Record, others: &[Record], cluster: &ClusterSettings) -> Result<(), String> {
    record.place.addresses().iter().try_for_each(|address| check_at(record, address, others, cluster))
}

fn check_at(
    record: &Record,
    address: IpAddr,
    others: &[Record],
    cluster: &ClusterSettings,
) -> Result<(), String> {
    let name = &record.identity.name;
    let is_inner = cluster.ranges().any(|range| range.contains(&address));
    let is_special = address.is_loopback() || address.is_unspecified() || address.is_multicast();
    if is_inner || is_special || address != address.to_canonical() {
        return Err(format!(
            "other machines cannot reach this one at {address}: give its address with --node-ip"
        ));
    }
    let is_same = |other: &Record| other.identity.name == *name && other.identity.uid == record.identity.uid;
    others
        .iter()
        .filter(|other| !is_same(other))
        .try_for_each(|other| check_beside(record, address, other, cluster))
}

fn check_beside(
    record: &Record,
    address: IpAddr,
    other: &Record,
    cluster: &ClusterSettings,
) -> Result<(), String> {
    let (name, role) = (&record.identity.name, record.identity.role);
    let holder = &other.identity.name;
    if holder == name {
        return Err(taken(name));
    }
    // Two workers may swap their addresses, as with DHCP, and neither could go first.
    if other.place.addresses().iter().any(|held| held == address)
        && (role.is_privileged() || other.identity.role.is_privileged())
    {
        return Err(format!(
            "the address {address} belongs to the machine {holder}: give another with --node-ip, or run balsa node remove {holder} on a control plane if that machine is gone"
        ));
    }
    if other.identity.role.is_control_plane() && !role.is_control_plane() {
        let reserved = leaves::apiserver_options(holder, &other.place, cluster).serving_names();
        for (wanted, flag) in [(name, "--node-name"), (&address.to_string(), "--node-ip")] {
            if reserved.contains(wanted) {
                return Err(format!("{wanted} is a name of the apiserver: give another with {flag}"));
            }
        }
    }
    Ok(())
}

pub fn taken(name: &str) -> String {
    format!(
        "the name {name} is taken by another machine: give another with --node-name, or run balsa node remove {name} on a control plane if that machine is gone"
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::machines::Role::{self, ControlPlane, Store, Worker};
    use crate::cluster::machines::{Identity, Place};

    fn machine(role: Role, line: &str) -> Record {
        let words: Vec<&str> = line.split(' ').collect();
        let identity = Identity { name: words[0].into(), uid: words[1].into(), role };
        Record::new(identity, Place::at(words[2].parse().unwrap()))
    }

    #[test]
    fn names_and_addresses() {
        let cluster = ClusterSettings {
            control_plane_endpoint: Some("api.example:443".into()),
            tls_sans: vec!["10.0.0.100".into()],
            ..ClusterSettings::default()
        };
        let others = [machine(ControlPlane, "m1 a 10.0.0.1"), machine(Worker, "w1 b 10.0.0.2")];
        for (role, line, outcome) in [
            (Worker, "w2 c 10.0.0.3", "granted"),
            (Worker, "w1 b 10.0.0.3", "granted"),
            (Worker, "w2 c 10.0.0.2", "granted"),
            (ControlPlane, "m2 c 10.0.0.100", "granted"),
            (Store, "s1 c 10.0.0.2", "belongs to the machine w1"),
            (Worker, "w1 c 10.0.0.3", "is taken"),
            (Worker, "w1 b 10.0.0.1", "belongs to the machine m1"),
            (Worker, "w2 c ::ffff:10.0.0.1", "cannot reach"),
            (Worker, "w2 c 127.0.0.1", "cannot reach"),
            (Worker, "w2 c 10.96.0.1", "cannot reach"),
            (Worker, "w2 c 10.0.0.100", "a name of the apiserver"),
            (Worker, "kubernetes c 10.0.0.3", "a name of the apiserver"),
            (Worker, "api.example c 10.0.0.3", "a name of the apiserver"),
            (Worker, "Kubernetes c 10.0.0.3", "not a host name"),
            (Worker, "*.example c 10.0.0.3", "not a host name"),
            (Worker, "10.0.0.1 c 10.0.0.3", "not a host name"),
        ] {
            let record = machine(role, line);
            let checked = check_name(&record.identity.name).and_then(|()| check(&record, &others, &cluster));
            let said = checked.err().unwrap_or_else(|| "granted".into());
            assert!(said.contains(outcome), "{role} {line}: {said}");
        }
    }
}
