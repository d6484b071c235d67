//! Follows the API services in the cache: a [`Follower`] for each that another server answers. What they find goes to the keeper
//! of the registry, and only if it differs from what it has.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_kinds::kinds;
use balsa_kinds::priority::{self, Priority};
use balsa_kinds::walk::{int, text};
use rustls::client::ResolvesClientCert;
use serde_json::Value;
use smol_str::SmolStr;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::follower::{Follower, News};
use crate::backends::aggregated::{Aggregated, Documents, Followed, GroupVersion};
use crate::backends::backend::Backend;
use crate::cache::{ApiObject, ResourceCache};
use crate::egress::Egress;
use crate::limits;
use crate::pipeline::SharedApi;

pub struct Aggregator {
    api: SharedApi,
    /// What is shown to other servers.
    identity: Option<Arc<dyn ResolvesClientCert>>,
    egress: Egress,
    known: BTreeMap<SmolStr, Known>,
    has_builtin_metrics: bool,
    publisher: watch::Sender<Arc<Aggregated>>,
}

/// An API service as it was last looked at.
struct Known {
    revision: u64,
    uid: SmolStr,
    spec: Value,
    backend: Option<Service>,
}

struct Service {
    backend: Arc<Backend>,
    documents: Documents,
    _follower: AbortOnDropHandle<()>,
}

impl Aggregator {
    /// `publisher` gets its first value when the cache is filled.
    pub(crate) fn of(
        api: SharedApi,
        identity: Option<Arc<dyn ResolvesClientCert>>,
        publisher: watch::Sender<Arc<Aggregated>>,
        egress: Egress,
        has_builtin_metrics: bool,
    ) -> Aggregator {
        Aggregator { api, identity, known: BTreeMap::new(), egress, has_builtin_metrics, publisher }
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        let work = async {
            self.api.cache.wait_filled().await;
            let kind = kinds::lookup("apiregistration.k8s.io", "v1", "apiservices");
            let resource = self.api.cache.resource(kind.expect("API services are in the table"));
            let resource = resource.expect("API services are stored");
            let mut changes = resource.subscribe();
            let (sender, mut found) = mpsc::channel(limits::BACKEND_NEWS);
            let mut is_other = true;
            loop {
                changes.mark_unchanged();
                is_other |= self.look(&resource, &sender);
                if is_other {
                    self.publisher.send_replace(Arc::new(self.aggregated()));
                }
                is_other = tokio::select! {
                    // The resource, and with it the sender, lives as long as the cache.
                    _ = changes.changed() => false,
                    Some(news) = found.recv() => self.hear(news),
                };
            }
        };
        tokio::select! {
            () = work => {}
            () = shutdown.cancelled() => {}
        }
    }

    /// True if the registry must know.
    fn look(&mut self, resource: &ResourceCache, news: &mpsc::Sender<News>) -> bool {
        let objects = resource.current().objects.clone();
        let before = self.known.len();
        self.known.retain(|name, _| objects.contains_key(name));
        let mut is_other = self.known.len() < before;
        for object in objects.values() {
            if self.known.get(&object.name).is_none_or(|known| known.revision != object.revision) {
                is_other |= self.take(object, news);
            }
        }
        is_other
    }

    fn take(&mut self, object: &Arc<ApiObject>, news: &mpsc::Sender<News>) -> bool {
        let mut value = object.value();
        if let Some(known) = self.known.get_mut(&object.name)
            && known.uid == object.uid
            && leads_to(&known.spec) == leads_to(&value["spec"])
        {
            known.revision = object.revision;
            known.backend.iter().for_each(|service| service.backend.note_status(&value));
            // Only the priorities are left.
            let spec = value["spec"].take();
            return std::mem::replace(&mut known.spec, spec) != known.spec;
        }
        let (group, version) = group_version(&value["spec"]);
        let is_switched_on = self.api.registry.load().builtin.has_version(&group, &version);
        let backend = match is_switched_on || priority::is_builtin(&group, &version) {
            true => None,
            false => Backend::of(&value, self.identity.clone(), &self.egress).map(Arc::new),
        };
        let backend = backend.map(|backend| {
            tracing::info!(api_service = backend.name, "an API service is followed");
            let follower = Follower { api: self.api.clone(), backend: backend.clone(), news: news.clone() };
            let task = AbortOnDropHandle::new(balsa_base::task::spawn(follower.run()));
            Service { backend, documents: Documents::default(), _follower: task }
        });
        let spec = value["spec"].take();
        let known = Known { revision: object.revision, uid: object.uid.clone(), spec, backend };
        let before = self.known.insert(object.name.clone(), known);
        let now = &self.known[&object.name];
        // Those that this server registers for itself change nothing.
        let is_usual = |known: &Known| known.backend.is_none() && known.unusual_priority().is_none();
        !(is_usual(now) && before.as_ref().is_none_or(is_usual))
    }

    fn hear(&mut self, news: News) -> bool {
        let known = self.known.values_mut().filter_map(|known| known.backend.as_mut());
        // It may have been replaced in the meantime.
        let service = known.into_iter().find(|service| Arc::ptr_eq(&service.backend, &news.backend));
        service.map(|service| service.documents = news.documents).is_some()
    }

    fn aggregated(&self) -> Aggregated {
        let mut aggregated =
            Aggregated { has_builtin_metrics: self.has_builtin_metrics, ..Aggregated::default() };
        for known in self.known.values() {
            let at = group_version(&known.spec);
            if let Some(service) = &known.backend {
                let (backend, documents) = (service.backend.clone(), service.documents.clone());
                aggregated.services.insert(at, Followed { backend, documents, priority: known.priority() });
            } else if let Some(priority) = known.unusual_priority() {
                aggregated.priorities.insert(at, priority);
            }
        }
        aggregated
    }
}

impl Known {
    fn priority(&self) -> Priority {
        let number = |pointer: &str| int(&self.spec, pointer).unwrap_or_default();
        Priority { group: number("/groupPriorityMinimum"), version: number("/versionPriority") }
    }

    fn unusual_priority(&self) -> Option<Priority> {
        let (group, version) = group_version(&self.spec);
        Some(self.priority()).filter(|priority| *priority != priority::local(&group, &version))
    }
}

/// Where requests go, and whom they meet there.
fn leads_to(spec: &Value) -> [Option<&Value>; 3] {
    ["service", "caBundle", "insecureSkipTLSVerify"].map(|name| spec.get(name))
}

fn group_version(spec: &Value) -> GroupVersion {
    (text(spec, "/group").to_owned(), text(spec, "/version").to_owned())
}
