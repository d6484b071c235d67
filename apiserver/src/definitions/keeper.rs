//! Follows the definitions in the cache and the API services behind this server, and makes the registry what they say.
//!
//! ```text
//! definition ──► names accepted? ──► compiled ──► its objects in the cache ──► in the registry ──► Established
//!      │               └── no: the status says why; looked at again when a definition goes
//!      └─ deleted ──► no more objects are made ──► emptied ──► gone from the registry, then from the cache
//! ```
//! Every apiserver does this by itself. They agree without talking: the status follows from what is stored, earlier
//! definitions are judged first, and a status that is there already is not written again.

use std::collections::BTreeMap;
use std::collections::hash_map::DefaultHasher;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use balsa_base::blocking::in_place;
use balsa_kinds::custom::definition::{self, TakenNames, is_established};
use balsa_kinds::kinds::{self, Kind};
use balsa_kinds::meta;
use balsa_kinds::walk::{items, text};
use balsa_schema::error::ApiError;
use futures::{StreamExt, stream};
use jiff::Timestamp;
use serde_json::{Value, json};
use smol_str::SmolStr;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::definition::{Defined, compile};
use super::emptying;
use crate::backends::aggregated::Aggregated;
use crate::cache::{ApiObject, ResourceCache};
use crate::egress::Egress;
use crate::limits;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{SharedApi, Target, Writer};
use crate::registry::Registry;

pub struct Keeper {
    api: SharedApi,
    egress: Egress,
    kind: &'static Arc<Kind>,
    aggregated: watch::Receiver<Arc<Aggregated>>,
    /// By name.
    known: BTreeMap<SmolStr, Known>,
    emptying: JoinSet<()>,
}

/// A definition as it was last looked at.
struct Known {
    /// 0: it must be looked at again.
    revision: u64,
    uid: SmolStr,
    group: SmolStr,
    accepted_names: Value,
    is_accepted: bool,
    is_deleting: bool,
    /// A task empties it.
    is_emptying: bool,
    served: Option<Served>,
}

struct Served {
    /// Of the spec and the accepted names: the same makes the same kinds.
    digest: u64,
    defined: Defined,
}

/// A definition that makes other kinds than those served.
struct Loading {
    name: SmolStr,
    digest: u64,
    defined: Defined,
    /// Objects must be read anew: they are stored, pruned or selected in another way.
    is_new: bool,
}

/// False: something failed and must be tried again.
struct Progress {
    /// All kinds are served that should be.
    is_loaded: bool,
    /// Their definitions say so.
    is_settled: bool,
}

impl Keeper {
    /// `aggregated` gets its first value when the cache is filled.
    pub(crate) fn of(api: SharedApi, aggregated: watch::Receiver<Arc<Aggregated>>, egress: Egress) -> Keeper {
        let kind = kinds::lookup("apiextensions.k8s.io", "v1", "customresourcedefinitions");
        let kind = kind.expect("definitions are in the table");
        Keeper { api, egress, kind, aggregated, known: BTreeMap::new(), emptying: JoinSet::new() }
    }

    /// `synced` fires when everything is served that was defined at the start.
    pub async fn run(mut self, synced: oneshot::Sender<()>, shutdown: CancellationToken) {
        let work = async {
            self.api.cache.wait_filled().await;
            let resource = self.api.cache.resource(self.kind).expect("definitions are stored");
            let mut news = resource.subscribe();
            let mut synced = Some(synced);
            self.followed().await;
            loop {
                news.mark_unchanged();
                let Progress { is_loaded, is_settled } = self.reconcile(&resource).await;
                self.api.registry.note_definitions();
                if is_loaded && let Some(synced) = synced.take() {
                    // Fails only if nobody waits for the start any more.
                    let _ = synced.send(());
                }
                let is_complete = is_loaded && is_settled;
                let retry = async {
                    match is_complete {
                        true => std::future::pending().await,
                        false => tokio::time::sleep(limits::DEFINITION_RETRY).await,
                    }
                };
                tokio::select! {
                    // The resource, and with it the sender, lives as long as the cache.
                    _ = news.changed() => {}
                    () = self.followed() => {}
                    () = retry => {}
                }
                while self.emptying.try_join_next().is_some() {}
            }
        };
        tokio::select! {
            () = work => {}
            () = shutdown.cancelled() => {}
        }
    }

    /// Waits for other API services than those in the registry.
    async fn followed(&mut self) {
        match self.aggregated.changed().await {
            Ok(()) => self.aggregated.mark_changed(),
            // Shutdown.
            Err(_) => std::future::pending().await,
        }
    }

    async fn reconcile(&mut self, resource: &ResourceCache) -> Progress {
        let objects = resource.current().objects.clone();
        let mut gone: Vec<Arc<Kind>> = Vec::new();
        let before = self.known.len();
        self.known.retain(|name, known| {
            let stays = objects.contains_key(name);
            gone.extend(known.served.take_if(|_| !stays).map(|served| served.defined.storage));
            stays
        });
        let has_gone = self.known.len() < before;
        let is_due = |object: &&Arc<ApiObject>| match self.known.get(&object.name) {
            // Its names may be free now.
            Some(known) => known.revision != object.revision || (has_gone && !known.is_accepted),
            None => true,
        };
        let mut due: Vec<Arc<ApiObject>> = objects.values().filter(is_due).cloned().collect();
        due.sort_by_key(|object| object.revision);
        let loading: Vec<Loading> = in_place(|| due.iter().filter_map(|object| self.judge(object)).collect());
        let is_changed =
            !gone.is_empty() || !loading.is_empty() || self.aggregated.has_changed().unwrap_or(false);
        let is_loaded = self.load(loading).await;
        if is_changed {
            in_place(|| self.publish());
        }
        for kind in gone {
            self.forget(&kind).await;
        }
        let mut is_settled = true;
        for object in due {
            is_settled &= self.settle(&object).await;
        }
        Progress { is_loaded, is_settled }
    }

    /// Takes note of a definition. Some if its kinds are to be served, or others than before.
    fn judge(&mut self, object: &Arc<ApiObject>) -> Option<Loading> {
        let mut definition = object.value();
        let taken = self.taken(&object.name, text(&definition, "/spec/group"));
        let status = definition::status(&definition, &taken, false, Timestamp::now());
        // What a stock server once established may have become a built-in kind: its objects are stored at the same place.
        let builtin = &self.api.registry.load().builtin;
        let is_builtin = builtin
            .lookup_resource(text(&definition, "/spec/group"), text(&definition, "/spec/names/plural"))
            .is_some();
        let is_accepted = !is_builtin && (is_true(&status, "NamesAccepted") || is_established(&definition));
        definition["status"] = status;
        let digest = digest(&definition);
        let before = self.known.remove(&object.name).filter(|known| known.uid == object.uid);
        let is_emptying = before.as_ref().is_some_and(|known| known.is_emptying);
        let mut served = before.and_then(|known| known.served);
        let is_deleting = meta::is_deleting(&definition);
        let was_deleting = served.as_ref().is_some_and(|served| !served.defined.storage.serves("create"));
        let is_new = served.as_ref().is_none_or(|served| served.digest != digest);
        let loading = if is_accepted && (is_new || is_deleting != was_deleting) {
            compile(&definition, self.api.aggregation.routes_to_endpoints, &self.egress)
                .map(|defined| Loading { name: object.name.clone(), digest, defined, is_new })
        } else {
            None
        };
        if !is_accepted {
            served = None;
        }
        let known = Known {
            revision: object.revision,
            uid: object.uid.clone(),
            group: text(&definition, "/spec/group").into(),
            accepted_names: definition["status"]["acceptedNames"].take(),
            is_accepted,
            is_deleting,
            is_emptying,
            served,
        };
        self.known.insert(object.name.clone(), known);
        loading
    }

    /// The names of a group that others have.
    fn taken(&self, name: &str, group: &str) -> TakenNames {
        let mut taken = TakenNames::default();
        for kind in self.api.registry.load().builtin.all().iter().filter(|kind| kind.group == group) {
            taken.add(&json!({
                "plural": kind.plural, "singular": kind.singular, "shortNames": kind.short_names,
                "kind": kind.kind, "listKind": kind.list_kind(),
            }));
        }
        let others = self.known.iter().filter(|(other, known)| *other != name && known.group == group);
        others.for_each(|(_, known)| taken.add(&known.accepted_names));
        taken
    }

    /// Brings the objects of new kinds into the cache. False: of some it failed.
    async fn load(&mut self, loading: Vec<Loading>) -> bool {
        let api = self.api.clone();
        let loaded = stream::iter(loading).map(|loading| {
            let api = api.clone();
            async move {
                let added = match loading.is_new {
                    true => api.cache.add(&api.store, &loading.defined.storage).await,
                    false => Ok(()),
                };
                (loading, added)
            }
        });
        let loaded: Vec<(Loading, Result<(), ApiError>)> =
            loaded.buffer_unordered(limits::DEFINITIONS_LOADING).collect().await;
        let mut is_complete = true;
        for (Loading { name, digest, defined, .. }, added) in loaded {
            let Some(known) = self.known.get_mut(&name) else { continue };
            match added {
                Ok(()) => known.served = Some(Served { digest, defined }),
                Err(error) => {
                    tracing::warn!(definition = %name, %error, "cannot serve the objects of a definition yet");
                    known.revision = 0;
                    is_complete = false;
                }
            }
        }
        is_complete
    }

    fn publish(&mut self) {
        let served = self.known.values().filter_map(|known| known.served.as_ref());
        let custom: Vec<Arc<Kind>> =
            served.clone().flat_map(|served| served.defined.served.iter().cloned()).collect();
        tracing::info!(custom = custom.len(), "the served kinds have changed");
        let previous = self.api.registry.load();
        let aggregated = self.aggregated.borrow_and_update().clone();
        let mut registry = Registry::with(custom, aggregated, Some(&previous));
        registry
            .kinds
            .set_unserved(served.flat_map(|served| served.defined.unserved.iter().cloned()).collect());
        self.api.registry.replace(registry);
    }

    /// Takes the objects of a kind that is no longer served out of the cache.
    async fn forget(&self, kind: &Kind) {
        let Some(prefix) = kind.prefix() else { return };
        let is_taken = |known: &Known| {
            known.served.as_ref().is_some_and(|served| served.defined.storage.prefix() == Some(prefix))
        };
        if !self.known.values().any(is_taken) && self.api.cache.remove(prefix).await.is_err() {
            tracing::debug!(prefix, "the cache has stopped");
        }
    }

    /// Writes the status that follows from what is served, and lets go what is deleted. False: to be tried again.
    async fn settle(&mut self, object: &Arc<ApiObject>) -> bool {
        let Some(known) = self.known.get_mut(&object.name).filter(|known| known.revision != 0) else {
            return false;
        };
        let target = Target {
            kind: self.kind.clone(),
            namespace: String::new(),
            name: object.name.to_string(),
            subresource: String::new(),
        };
        let digest = known.served.as_ref().map(|served| served.digest);
        if known.is_deleting {
            if !std::mem::replace(&mut known.is_emptying, true) {
                let kind = known.served.as_ref().map(|served| served.defined.storage.clone());
                self.emptying.spawn(emptying::run(self.api.clone(), target, known.uid.to_string(), kind));
            }
            return true;
        }
        let known = &self.known[&object.name];
        match self.write_status(target, known, digest).await {
            Ok(()) => true,
            Err(error) if error.is_not_found() => true,
            Err(error) => {
                tracing::warn!(definition = %object.name, %error, "cannot write the status of a definition yet");
                if let Some(known) = self.known.get_mut(&object.name) {
                    known.revision = 0;
                }
                false
            }
        }
    }

    async fn write_status(&self, target: Target, known: &Known, served: Option<u64>) -> Result<(), ApiError> {
        let target = Target { subresource: "status".into(), ..target };
        let taken = self.taken(&target.name, &known.group);
        let writer = Writer::apiserver();
        let change = Change::tracked(&target, &writer, Aspect::Exact);
        let modify = |_: &ApiObject, old: &Value| {
            let mut new = old.clone();
            if meta::text(old, "uid") == known.uid {
                let mut status = definition::status(old, &taken, false, Timestamp::now());
                new["status"] = status.clone();
                if served == Some(digest(&new)) {
                    status = definition::status(old, &taken, true, Timestamp::now());
                }
                new["status"] = status;
            }
            Ok(new)
        };
        change.commit(&self.api, modify).await.map(drop)
    }
}

fn is_true(status: &Value, condition: &str) -> bool {
    let conditions = items(status, "/conditions");
    conditions.iter().any(|one| text(one, "/type") == condition && text(one, "/status") == "True")
}

/// Of all that the kinds of a definition follow from.
fn digest(definition: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    meta::text(definition, "uid").hash(&mut hasher);
    definition["spec"].to_string().hash(&mut hasher);
    definition["status"]["acceptedNames"].to_string().hash(&mut hasher);
    hasher.finish()
}
