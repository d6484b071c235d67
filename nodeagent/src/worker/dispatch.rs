//! From sources to workers: one worker per pod uid, and nothing else starts or ends one.
//!
//! In: changes from the API server, sets of static pods, looks at the runtime. Out: the workers' `Desired` and signals,
//! and a snapshot of the pods of this node for the agent's own server.
//! A static pod whose manifest changed is another pod of the same name: it starts when the old one has ended.
//! Invariant: a pod is static only if it came from a manifest, whatever its annotations say.
//! Invariant: pods that only the runtime knows are ended only after every source has told all pods of this node, and only if
//! they have a folder here or had one a moment ago: others may use the runtime, too.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use balsa_base::task::SpawnBoxed;
use balsa_client::ObjectKey;
use k8s_openapi::api::core::v1::Pod;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use super::status_writer::Target;
use super::task::{Desired, Handle, Shared, Worker};
use super::{orphan, static_pods};
use crate::admission::Ledger;
use crate::api_link::{Change, References};
use crate::limits;
use crate::observe::relist::Seen;
use crate::observe::signal::Signal;
use crate::pod::facts::Pods;
use crate::pod::{facts, references};

/// What feeds the dispatcher.
pub struct Sources {
    pub changes: mpsc::Receiver<Change>,
    pub static_sets: mpsc::Receiver<Vec<Arc<Pod>>>,
    pub looks: mpsc::Receiver<Seen>,
    /// No API server: the folder of static pods is all there is.
    pub is_standalone: bool,
    /// A folder of static pods is configured, so that one set will come at least.
    pub has_static_pods: bool,
}

pub struct Dispatch {
    shared: Arc<Shared>,
    sources: Sources,
    pods: HashMap<String, Entry>,
    ledger: Ledger,
    /// What the manifests say.
    static_set: Vec<Arc<Pod>>,
    /// Mirror pods by namespace and name. Their hash is an annotation, which any pod can copy.
    mirrors: HashMap<ObjectKey, Arc<Pod>>,
    /// Static pods whose mirror is being created, and whether the name came free meanwhile: the attempt under way may
    /// have met the mirror that is gone now.
    making_mirrors: HashMap<String, bool>,
    snapshot: watch::Sender<Pods>,
    tasks: JoinSet<Ended>,
    ending_orphans: HashSet<String>,
    /// The runtime may finish a call for one of these pods after the pod's folder is gone.
    lately_ended: VecDeque<String>,
    is_synced: bool,
    knows_static: bool,
    /// Folders of pods that are gone were looked for.
    has_swept: bool,
}

struct Entry {
    pod: Arc<Pod>,
    handle: Handle,
    /// The worker returned; the entry stays until the pod is gone, so that it is not started again.
    is_finished: bool,
    is_removed: bool,
}

enum Ended {
    Worker(String),
    Orphan(String),
    /// By the uid of its static pod.
    MirrorMade(String),
    MirrorDeleted,
}

impl Dispatch {
    pub fn new(shared: Arc<Shared>, sources: Sources) -> (Self, watch::Receiver<Pods>) {
        let (snapshot, pods) = watch::channel(Pods::default());
        let dispatch = Self {
            shared,
            is_synced: sources.is_standalone,
            knows_static: !sources.has_static_pods,
            sources,
            pods: HashMap::new(),
            ledger: Ledger::default(),
            static_set: Vec::new(),
            mirrors: HashMap::new(),
            making_mirrors: HashMap::new(),
            snapshot,
            tasks: JoinSet::new(),
            ending_orphans: HashSet::new(),
            lately_ended: VecDeque::new(),
            has_swept: false,
        };
        (dispatch, pods)
    }

    pub(crate) fn ledger(&self) -> Ledger {
        self.ledger.clone()
    }

    /// Runs until shutdown, which leaves every container as it is.
    pub async fn run(mut self, shutdown: CancellationToken) {
        loop {
            if self.is_synced && self.knows_static {
                self.ledger.open();
            }
            if !self.has_swept {
                // The next look at an idle runtime may be a minute away.
                self.take_look(Seen::default(), &shutdown);
            }
            tokio::select! {
                Some(change) = self.sources.changes.recv() => self.take_change(change, &shutdown),
                Some(set) = self.sources.static_sets.recv() => self.take_static(set, &shutdown),
                Some(seen) = self.sources.looks.recv() => self.take_look(seen, &shutdown),
                Some(ended) = self.tasks.join_next() => match ended {
                    Ok(ended) => self.take_end(ended, &shutdown),
                    Err(error) => warn!(%error, "a pod's task failed"),
                },
                () = shutdown.cancelled() => break,
            }
        }
        while self.tasks.join_next().await.is_some() {}
    }

    fn take_change(&mut self, change: Change, shutdown: &CancellationToken) {
        match change {
            Change::Pod(pod) if self.is_mirror(&pod) => self.take_mirror(pod),
            Change::Pod(pod) => self.apply(from_api(pod), shutdown),
            Change::PodGone(pod) if self.is_mirror(&pod) => self.mirror_gone(&pod, shutdown),
            Change::PodGone(pod) => self.remove(facts::uid(&from_api(pod))),
            Change::PodsSynced => self.is_synced = true,
            Change::Reference(key) => self.tell_referrers(&key),
        }
    }

    /// A pod that already runs here does not become a mirror by an annotation: it would run on without its object.
    fn is_mirror(&self, pod: &Pod) -> bool {
        facts::is_mirror(pod) && !pod.metadata.uid.as_ref().is_some_and(|uid| self.pods.contains_key(uid))
    }

    /// Whether the mirror has the hash, the namespace and the name of a static pod of this node.
    fn has_static_pod(pods: &HashMap<String, Entry>, mirror: &Pod) -> bool {
        let pod = pods.get(facts::uid(mirror)).map(|entry| &entry.pod);
        pod.is_some_and(|pod| facts::is_static(pod) && facts::key(pod) == facts::key(mirror))
    }

    fn apply(&mut self, pod: Arc<Pod>, shutdown: &CancellationToken) {
        let uid = facts::uid(&pod).to_owned();
        let desired = Desired { pod: pod.clone(), is_removed: false, target: self.target(&pod) };
        if let Some(entry) = self.pods.get_mut(&uid) {
            if facts::is_terminal(&pod) {
                self.ledger.mark_leaving(&uid);
            }
            entry.pod = pod;
            entry.handle.desired.send_replace(desired);
            return self.publish();
        }
        let (worker, handle) = Worker::with_ledger(self.shared.clone(), desired, &self.ledger);
        let (ended, stop) = (uid.clone(), shutdown.clone());
        self.tasks.spawn_boxed(async move {
            worker.run(stop).await;
            Ended::Worker(ended)
        });
        self.pods.insert(uid, Entry { pod, handle, is_finished: false, is_removed: false });
        self.publish();
    }

    fn target(&self, pod: &Pod) -> Option<Target> {
        let key = facts::key(pod);
        let known = match facts::is_static(pod) {
            true => {
                let mirror = self.mirrors.get(&key).filter(|mirror| facts::uid(mirror) == facts::uid(pod));
                mirror.and_then(|mirror| mirror.metadata.uid.clone())
            }
            false => pod.metadata.uid.clone(),
        };
        known.map(|uid| Target { key, uid })
    }

    fn remove(&mut self, uid: &str) {
        let Some(entry) = self.pods.get_mut(uid) else { return };
        if entry.is_finished {
            self.pods.remove(uid);
            self.retain_references();
            return self.publish();
        }
        entry.is_removed = true;
        self.ledger.mark_leaving(uid);
        entry.handle.desired.send_modify(|desired| desired.is_removed = true);
    }

    fn take_end(&mut self, ended: Ended, shutdown: &CancellationToken) {
        if let Ended::Worker(uid) | Ended::Orphan(uid) = &ended
            // A static pod may come back under the same uid.
            && !self.pods.get(uid).is_some_and(|entry| facts::is_static(&entry.pod))
        {
            self.lately_ended.push_front(uid.clone());
            self.lately_ended.truncate(limits::ENDED_PODS);
        }
        match ended {
            Ended::Worker(uid) => {
                let Some(entry) = self.pods.get_mut(&uid) else { return };
                entry.is_finished = true;
                if entry.is_removed {
                    self.remove(&uid);
                    self.start_static(shutdown);
                }
            }
            Ended::Orphan(uid) => {
                self.ending_orphans.remove(&uid);
                // The runtime no longer shows a pod of which only a volume is left.
                self.has_swept &= !self.shared.paths.holds(&uid);
            }
            Ended::MirrorMade(uid) => {
                if self.making_mirrors.remove(&uid) == Some(true)
                    && let Some(entry) = self.pods.get(&uid).filter(|entry| !entry.is_removed)
                {
                    self.make_mirror(entry.pod.clone(), shutdown);
                }
            }
            Ended::MirrorDeleted => {}
        }
    }

    fn take_static(&mut self, set: Vec<Arc<Pod>>, shutdown: &CancellationToken) {
        self.knows_static = true;
        let wanted: HashSet<&str> = set.iter().map(|pod| facts::uid(pod)).collect();
        let gone: Vec<String> = self
            .pods
            .iter()
            .filter(|(uid, entry)| facts::is_static(&entry.pod) && !wanted.contains(uid.as_str()))
            .map(|(uid, _)| uid.clone())
            .collect();
        gone.iter().for_each(|uid| self.remove(uid));
        self.static_set = set;
        self.start_static(shutdown);
        let stale = self.mirrors.extract_if(|_, mirror| !Self::has_static_pod(&self.pods, mirror));
        let stale: Vec<_> = stale.map(|(_, mirror)| mirror).collect();
        stale.into_iter().for_each(|mirror| self.delete_mirror(mirror));
    }

    /// Starts what the manifests say and no namesake holds up.
    fn start_static(&mut self, shutdown: &CancellationToken) {
        for pod in self.static_set.clone() {
            let is_known = self.pods.contains_key(facts::uid(&pod));
            let key = facts::key(&pod);
            let has_namesake = self.pods.values().any(|entry| facts::key(&entry.pod) == key);
            if !is_known && !has_namesake {
                self.apply(pod.clone(), shutdown);
                self.make_mirror(pod, shutdown);
            }
        }
    }

    fn make_mirror(&mut self, pod: Arc<Pod>, shutdown: &CancellationToken) {
        let uid = facts::uid(&pod).to_owned();
        if self.sources.is_standalone {
            return;
        }
        if let Some(is_free_again) = self.making_mirrors.get_mut(&uid) {
            *is_free_again = true;
            return;
        }
        self.making_mirrors.insert(uid.clone(), false);
        let (link, node, stop) =
            (self.shared.link.clone(), self.shared.node.node_name.clone(), shutdown.clone());
        self.tasks.spawn_boxed(async move {
            stop.run_until_cancelled(static_pods::make_mirror(link.as_ref(), &pod, &node)).await;
            Ended::MirrorMade(uid)
        });
    }

    fn take_mirror(&mut self, mirror: Arc<Pod>) {
        let uid = facts::uid(&mirror).to_owned();
        let is_wanted = Self::has_static_pod(&self.pods, &mirror) || !self.knows_static;
        if !is_wanted || mirror.metadata.deletion_timestamp.is_some() {
            return self.delete_mirror(mirror);
        }
        self.mirrors.insert(facts::key(&mirror), mirror);
        if let Some(entry) = self.pods.get(&uid) {
            let target = self.target(&entry.pod);
            entry.handle.desired.send_modify(|desired| desired.target = target);
        }
    }

    /// Somebody wants it gone, or its manifest changed or went while we were away.
    fn delete_mirror(&mut self, mirror: Arc<Pod>) {
        let link = self.shared.link.clone();
        self.tasks.spawn_boxed(async move {
            let real_uid = mirror.metadata.uid.clone().unwrap_or_default();
            if let Err(error) = link.delete_pod(&facts::key(&mirror), &real_uid).await {
                debug!(%error, "stale mirror pod not deleted");
            }
            Ended::MirrorDeleted
        });
    }

    /// The name is free: for the same pod again, or for the one that took its place while we were away.
    fn mirror_gone(&mut self, mirror: &Pod, shutdown: &CancellationToken) {
        let key = facts::key(mirror);
        // The event of a replaced mirror may come after that of its successor.
        if self.mirrors.get(&key).is_some_and(|known| known.metadata.uid == mirror.metadata.uid) {
            self.mirrors.remove(&key);
        }
        let now = self.static_set.iter().find(|pod| facts::key(pod) == key).cloned();
        let runs = |pod: &Arc<Pod>| self.pods.get(facts::uid(pod)).is_some_and(|entry| !entry.is_removed);
        if let Some(pod) = now.filter(runs) {
            self.make_mirror(pod, shutdown);
        }
    }

    fn take_look(&mut self, seen: Seen, shutdown: &CancellationToken) {
        for uid in &seen.changed {
            self.signal(uid, Signal::Changed);
        }
        if !(self.is_synced && self.knows_static) {
            return;
        }
        // Once: later a folder goes with its pod.
        let left = if self.has_swept { Ok(Vec::new()) } else { self.shared.paths.try_pod_uids() };
        self.has_swept = left.is_ok();
        let left = left
            .inspect_err(|error| warn!(%error, "the folders of pods cannot be listed"))
            .unwrap_or_default();
        for uid in seen.all.into_iter().chain(left) {
            let is_orphan = !self.pods.contains_key(&uid)
                && (self.shared.paths.holds(&uid) || self.lately_ended.contains(&uid));
            if is_orphan && self.ending_orphans.insert(uid.clone()) {
                let (shared, stop) = (self.shared.clone(), shutdown.clone());
                self.tasks.spawn_boxed(async move {
                    stop.run_until_cancelled(orphan::end(shared, uid.clone())).await;
                    Ended::Orphan(uid)
                });
            }
        }
    }

    fn signal(&self, uid: &str, signal: Signal) {
        if let Some(entry) = self.pods.get(uid) {
            // A full inbox means that the worker is about to look anyway.
            entry.handle.signals.try_send(signal).ok();
        }
    }

    fn tell_referrers(&self, key: &ObjectKey) {
        for entry in self.pods.values() {
            let mut named = References::default();
            references::collect(&entry.pod, &mut named);
            let is_certificate = key.name.is_empty() && references::projects_certificates(&entry.pod);
            if is_certificate || named.config_maps.contains(key) || named.secrets.contains(key) {
                entry.handle.signals.try_send(Signal::ReferenceChanged).ok();
            }
        }
    }

    fn retain_references(&self) {
        let mut named = References::default();
        for entry in self.pods.values() {
            references::collect(&entry.pod, &mut named);
        }
        self.shared.link.retain(&named);
    }

    fn publish(&self) {
        let pods = self.pods.values().map(|entry| (facts::key(&entry.pod), entry.pod.clone())).collect();
        self.snapshot.send_replace(Arc::new(pods));
    }
}

/// The rest of the agent reads a pod's source and identity from annotations, so those of the pod's author are overruled.
fn from_api(mut pod: Arc<Pod>) -> Arc<Pod> {
    if facts::is_static(&pod) || facts::is_mirror(&pod) {
        let annotations = Arc::make_mut(&mut pod).metadata.annotations.get_or_insert_default();
        annotations.insert(facts::CONFIG_SOURCE.to_owned(), facts::API_SOURCE.to_owned());
        annotations.remove(facts::CONFIG_MIRROR);
    }
    pod
}
