//! The service's copy of all records, from which it computes views.

use std::collections::BTreeMap;

use balsa_apiserver::request::User;
use balsa_client::Event;
use k8s_openapi::api::core::v1::ConfigMap;

use crate::cluster::machines::{Record, View, records};

/// An impersonated user lacks this extra.
const CREDENTIAL_ID: &str = "authentication.kubernetes.io/credential-id";

#[derive(Default)]
pub struct Roster {
    records: BTreeMap<String, Record>,
    /// URLs by machine. They are kept apart, so a view costs no pass over all workers.
    apiservers: BTreeMap<String, String>,
    is_synced: bool,
    /// The revision of this control plane's own record, once it is written.
    pub registered_at: Option<u64>,
    /// The highest revision of a record that was seen.
    revision: u64,
    /// `None` until the store has answered.
    pub store_endpoints: Option<Vec<String>>,
}

impl Roster {
    pub fn apply(&mut self, event: &Event<ConfigMap>) {
        match event {
            Event::Applied { new, .. } => match records::decode(new) {
                Ok(record) => self.insert(record),
                Err(error) => tracing::warn!(%error, "a machine's record is ignored"),
            },
            Event::Deleted(map) => {
                let name =
                    map.metadata.name.as_deref().and_then(|name| name.strip_prefix(records::NAME_PREFIX));
                self.records.remove(name.unwrap_or_default());
                self.apiservers.remove(name.unwrap_or_default());
            }
            Event::Restarted => {}
            Event::Synced(_) => self.is_synced = true,
        }
    }

    fn insert(&mut self, record: Record) {
        let name = record.identity.name.clone();
        if record.identity.role.is_control_plane() && !record.is_removed {
            self.apiservers.insert(name.clone(), record.place.apiserver_url());
        } else {
            self.apiservers.remove(&name);
        }
        self.revision = self.revision.max(record.revision);
        self.records.insert(name, record);
    }

    pub fn is_complete(&self) -> bool {
        let has_own = self.registered_at.is_some_and(|revision| revision <= self.revision);
        self.is_synced && has_own && self.store_endpoints.is_some() && !self.apiservers.is_empty()
    }

    /// Whether `user`, who claims to be the node `name`, is a removed machine. `None` until the records are read.
    pub fn is_withdrawn(&self, name: &str, user: &User) -> Option<bool> {
        let Some(record) = self.records.get(name) else { return self.is_synced.then_some(false) };
        let has_certificate =
            user.extra.get(CREDENTIAL_ID).is_some_and(|ids| ids.iter().any(|id| id.starts_with("X509")));
        // Earlier releases and the signers of Kubernetes put no uid into a certificate.
        let is_other =
            if user.uid.is_empty() { record.is_successor } else { user.uid != record.identity.uid };
        Some(record.is_removed || (has_certificate && is_other))
    }

    pub fn machines(&self) -> Vec<Record> {
        self.records.values().filter(|record| !record.is_removed).cloned().collect()
    }

    pub fn apiservers(&self) -> Vec<String> {
        self.apiservers.values().cloned().collect()
    }

    /// Returns the newer of `record` and the roster's copy, which may lag.
    pub fn newest<'a>(&'a self, record: &'a Record) -> &'a Record {
        self.records
            .get(&record.identity.name)
            .filter(|copy| copy.revision > record.revision)
            .unwrap_or(record)
    }

    pub fn view(&self, record: &Record, epoch: u64) -> View {
        let store_endpoints = self.store_endpoints.clone().filter(|_| record.identity.role.is_privileged());
        View {
            epoch,
            apiservers: self.apiservers(),
            store_endpoints: store_endpoints.unwrap_or_default(),
            orders: self.newest(record).orders.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::machines::State;

    #[test]
    fn a_node_certificate_counts_only_for_the_machine_that_got_it() {
        let State { identity, place, .. } = State::first("w1");
        for (is_successor, uid, credential, is_withdrawn) in [
            (true, identity.uid.as_str(), "X509SHA256=1", false),
            (false, "earlier", "X509SHA256=1", true),
            (true, "", "X509SHA256=1", true),
            (false, "", "X509SHA256=1", false),
            (true, "", "", false),
        ] {
            let extra = [(CREDENTIAL_ID.to_owned(), vec![credential.to_owned()])].into();
            let user = User { name: "system:node:w1".into(), uid: uid.into(), groups: Vec::new(), extra };
            let mut roster = Roster::default();
            assert_eq!(roster.is_withdrawn("w1", &user), None);
            roster.insert(Record { is_successor, ..Record::new(identity.clone(), place.clone()) });
            assert_eq!(
                roster.is_withdrawn("w1", &user),
                Some(is_withdrawn),
                "{is_successor} {uid:?} {credential:?}"
            );
        }
    }
}
