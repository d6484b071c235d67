//! The task that owns the table: it writes the rules after each change, and then lets waiting pods start.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Weak};

use balsa_client::{Client, ListOptions, Reflector, Scope, Store};
use futures::future::OptionFuture;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::peer::Peer;
use super::peer_watch::PeerWatch;
use super::plan::{self, World};
use super::table::{Table, is_in_place};
use super::{Policies, Request, rules};
use crate::limits;
use crate::proxy::RulesetWatch;

pub(crate) struct Enforcer {
    client: Client,
    node: String,
    dns: Vec<IpAddr>,
    requests: mpsc::Receiver<Request>,
    waiting: Vec<Request>,
    sandboxes: Vec<Weak<Peer>>,
    /// Present while any policy exists.
    peers: Option<PeerWatch>,
    changed: Arc<Notify>,
    /// The table that is in force.
    written: Option<Table>,
    /// The namespaces that had too many rules in the last plan.
    over_limit: BTreeSet<String>,
    /// Present while there are rules, which another program may flush.
    ruleset: Option<RulesetWatch>,
    /// Set after a failure, and if the ruleset cannot be watched.
    rewrite_at: Option<Instant>,
}

impl Enforcer {
    /// `dns` are the addresses at which this node answers DNS.
    pub(crate) fn new(client: Client, node: String, dns: Vec<IpAddr>) -> (Self, Policies) {
        let (sender, requests) = mpsc::channel(limits::POLICY_REQUESTS);
        let enforcer = Self {
            client,
            node,
            dns,
            requests,
            waiting: Vec::new(),
            sandboxes: Vec::new(),
            peers: None,
            changed: Arc::default(),
            written: None,
            over_limit: BTreeSet::new(),
            ruleset: None,
            rewrite_at: None,
        };
        (enforcer, Policies(Some(sender)))
    }

    pub(crate) async fn run(mut self) {
        self.wait_for_permission().await;
        let mut reflector = Reflector::<NetworkPolicy>::new(self.client.clone(), Scope::default());
        let (policies, mut events, changed) =
            (reflector.store(), reflector.subscribe(), self.changed.clone());
        let telling = async {
            while events.recv().await.is_some() {
                changed.notify_one();
            }
        };
        tokio::join!(reflector.run(CancellationToken::new()), telling, self.enforce(policies));
    }

    /// A stock or older API server does not let a node read policies, and pods must start there all the same. A server
    /// that is starting refuses too, so a pod starts only on a refusal that is younger than its request.
    async fn wait_for_permission(&mut self) {
        let least = limits::POLICY_PERMISSION_BACKOFF.first;
        let (mut pause, mut first_refusal, mut has_warned) = (least, None, false);
        let options =
            ListOptions { field_selector: "metadata.name=none".to_owned(), ..ListOptions::default() };
        loop {
            let listing =
                timeout(limits::POLICY_PERMISSION_WAIT, self.client.list::<NetworkPolicy>("", &options));
            let refusal = match listing.await {
                Ok(Ok(_)) => return,
                Ok(Err(error)) if error.is_forbidden() || error.is_unknown_resource() => Some(error),
                Ok(Err(_)) | Err(_) => None,
            };
            self.answer(|request| (refusal.is_some() || request.is_static).then_some(Ok(())));
            if let Some(error) = refusal
                && first_refusal.get_or_insert_with(Instant::now).elapsed() >= limits::POLICY_PERMISSION_WAIT
            {
                if !std::mem::replace(&mut has_warned, true) {
                    warn!(%error, "NetworkPolicy is not enforced: grant the rights of examples/network-policy-rights.yaml, or give --network-policy=false");
                }
                pause = limits::POLICY_PERMISSION_BACKOFF.after(pause);
            }
            sleep(least).await;
            let idle = if self.waiting.is_empty() { pause } else { least };
            if let Ok(Some(request)) = timeout(idle, self.requests.recv()).await {
                self.take(request);
            }
        }
    }

    async fn enforce(&mut self, store: Store<NetworkPolicy>) {
        let changed = self.changed.clone();
        loop {
            tokio::select! {
                () = changed.notified() => {}
                Some(request) = self.requests.recv() => self.take(request),
                // A large write wakes the watch even if it fails, and must not be repeated at once.
                Some(()) = OptionFuture::from(self.ruleset.as_ref().map(RulesetWatch::deletion)), if self.written.is_some() => {
                    if !is_in_place().await {
                        self.written = None;
                    }
                }
                Some(()) = OptionFuture::from(self.rewrite_at.map(sleep_until)) => {
                    (self.written, self.rewrite_at) = (None, None);
                }
            }
            if !store.is_synced() {
                self.answer(|request| request.is_static.then_some(Ok(())));
                continue;
            }
            let (began, policies) = (Instant::now(), store.list());
            let outcome = match self.plan(policies.clone()).await {
                Some(table) => Some(self.write(table).await),
                None => None,
            };
            let is_selected = |pod: &Peer| policies.iter().any(|policy| plan::selects(policy, pod));
            self.answer(|request| if is_selected(&request.peer) { outcome.clone() } else { Some(Ok(())) });
            if !policies.is_empty() {
                // However fast pods come and go, this task rests half of the time.
                sleep(began.elapsed().max(limits::POLICY_PAUSE)).await;
            }
        }
    }

    /// Also takes the requests that are queued behind it.
    fn take(&mut self, first: Request) {
        self.sandboxes.retain(|peer| peer.strong_count() > 0);
        for request in std::iter::once(first).chain(std::iter::from_fn(|| self.requests.try_recv().ok())) {
            self.sandboxes.push(Arc::downgrade(&request.peer));
            self.waiting.push(request);
        }
    }

    /// A request without a verdict waits on, unless its worker has given up.
    fn answer(&mut self, verdict: impl Fn(&Request) -> Option<Result<(), String>>) {
        for request in std::mem::take(&mut self.waiting) {
            match verdict(&request) {
                Some(outcome) => drop(request.answer.send(outcome)),
                None if request.answer.is_closed() => {}
                None => self.waiting.push(request),
            }
        }
    }

    /// Returns nothing while the pods are not known; the rules of an earlier start then stay.
    async fn plan(&mut self, policies: Vec<Arc<NetworkPolicy>>) -> Option<Table> {
        if policies.is_empty() {
            self.peers = None;
            return Some(Table::default());
        }
        let start = || PeerWatch::start(self.client.clone(), self.changed.clone());
        let (pods, namespaces) = self.peers.get_or_insert_with(start).stores()?;
        let own: Vec<_> = self.sandboxes.iter().filter_map(Weak::upgrade).collect();
        let (node, dns) = (self.node.clone(), self.dns.clone());
        let planning = balsa_base::task::spawn_blocking(move || {
            let world = World {
                node: &node,
                policies: &policies,
                pods: &pods,
                namespaces: &namespaces,
                own: &own,
                dns: &dns,
            };
            let plan = plan::plan(&world);
            (rules::table(&plan), plan.over_limit)
        });
        let (table, over_limit) = planning.await.ok()?;
        for namespace in over_limit.difference(&self.over_limit) {
            let limit = limits::POLICY_RULES_PER_NAMESPACE;
            warn!(
                namespace,
                limit,
                "network policies have too many rules, and the further ones allow nothing: list the same ports in rules that differ only in their peers"
            );
        }
        self.over_limit = over_limit;
        Some(table)
    }

    async fn write(&mut self, table: Table) -> Result<(), String> {
        if self.written.as_ref() == Some(&table) {
            return Ok(());
        }
        let has_rules = !table.is_empty();
        self.ruleset = has_rules.then(|| self.ruleset.take().or_else(|| RulesetWatch::open().ok())).flatten();
        if let Err(error) = table.write(self.written.as_ref()).await {
            warn!(%error, "the rules of network policies were not written; tried again");
            (self.written, self.rewrite_at) = (None, Some(Instant::now() + limits::POLICY_RETRY));
            return Err(error.to_string());
        }
        self.rewrite_at =
            (has_rules && self.ruleset.is_none()).then(|| Instant::now() + limits::POLICY_RETRY);
        self.written = Some(table);
        Ok(())
    }
}
