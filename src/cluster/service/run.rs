//! The service's background work: it follows the records and the store's members, and announces this control plane.

use std::time::Duration;

use anyhow::{Context, Result};
use balsa_client::{Reflector, Scope};
use futures::FutureExt;
use futures::future::join_all;
use k8s_openapi::api::core::v1::ConfigMap;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{Service, discovery};
use crate::cluster::machines::folder_watch::FolderWatch;
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::{Record, State, StoreClient, certificates, records, store_client};
use crate::host::retry::until_done;

/// The store's members cannot be watched.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

impl Service {
    /// Runs until it is dropped. The apiserver must be ready.
    ///
    /// The futures are large. Created inline, they would enlarge the stack of every thread that polls the caller.
    #[inline(never)]
    pub fn run(&self) -> impl Future<Output = ()> {
        join_all([self.follow_records().boxed(), self.announce().boxed(), self.serve_addons().boxed()])
            .map(drop)
    }

    async fn serve_addons(&self) {
        self.until_ready().await;
        let machines = || self.roster.borrow().machines();
        crate::cluster::addons::run(
            &self.records.api,
            &self.settings.state.cluster,
            self.roster.subscribe(),
            machines,
        )
        .await;
    }

    async fn follow_records(&self) {
        let scope = Scope {
            namespace: records::NAMESPACE.to_owned(),
            label_selector: records::LABEL.to_owned(),
            ..Scope::default()
        };
        let mut reflector = Reflector::<ConfigMap>::new(self.records.api.clone(), scope);
        let mut events = reflector.subscribe();
        tokio::join!(reflector.run(CancellationToken::new()), async {
            while let Some(event) = events.recv().await {
                self.roster.send_modify(|roster| roster.apply(&event));
            }
        });
    }

    /// `cluster-info` comes last, so that its presence tells that machines can join.
    async fn announce(&self) {
        let (api, layout) = (&self.records.api, &self.settings.layout);
        until_done("the rights of machines", || discovery::grant_access(api)).await;
        until_done("the restore", || {
            crate::backup::after_restore::others::clear_records(&self.settings.layout, &self.records)
        })
        .await;
        let revision = until_done("this machine's record", || self.register()).await;
        self.roster.send_modify(|roster| roster.registered_at = Some(revision));
        self.until_ready().await;
        let mut published = String::new();
        let ca_file = self.settings.layout.certificate(Ca::Cluster.stem());
        let mut files = FolderWatch::new(vec![layout.pki_dir(), layout.data_dir.clone()]);
        let mut roster = self.roster.subscribe();
        loop {
            // Every control plane chooses the same server.
            let first = roster.borrow_and_update().apiservers().into_iter().next();
            let ca_pem = certificates::read(&ca_file);
            let server = State::load(layout).map(|state| state.endpoint_url().or(first));
            if let (Ok(Some(server)), Ok(ca_pem)) = (server, ca_pem) {
                let kubeconfig = discovery::kubeconfig(&server, &ca_pem);
                if kubeconfig != published {
                    until_done("cluster-info", || discovery::publish(api, &kubeconfig)).await;
                    published = kubeconfig;
                }
            }
            tokio::select! {
                Ok(()) = roster.changed() => tokio::time::sleep(LOOK_INTERVAL).await,
                () = files.changed() => {}
            }
        }
    }

    /// Writes this control plane's role and place into its record, and returns the record's revision.
    async fn register(&self) -> Result<u64> {
        let state = &self.settings.state;
        let fresh = Record::new(state.identity.clone(), state.place.clone());
        let stored = self.records.get(&state.identity.name).await?;
        let record = match stored.clone() {
            None => fresh,
            Some(own) if own.identity.uid == state.identity.uid => {
                // Workers keep the address that the machine had before it was started on loopback.
                let is_offline = fresh.place.address.is_loopback() && !own.place.address.is_loopback();
                let place = if is_offline { own.place } else { fresh.place };
                Record { identity: fresh.identity, place, ..own }
            }
            // A restored store holds the record of the machine that the backup came from.
            Some(former) if state.is_sole() => Record { revision: former.revision, ..fresh },
            // Another machine has the name now. `sync` tells the keeper so.
            Some(successor) => successor,
        };
        if Some(&record) == stored.as_ref() {
            return Ok(record.revision);
        }
        Ok(self.records.put(&record).await?.context("it changed meanwhile")?.revision)
    }

    /// Keeps the views and the apiserver's `endpoints` in line with the store's members. It returns for a foreign store.
    pub async fn follow_store(&self, endpoints: &watch::Sender<Vec<String>>) -> Result<()> {
        let layout = &self.settings.layout;
        if !self.settings.state.is_open || self.settings.state.cluster.has_foreign_store() {
            let own =
                self.settings.state.identity.role.has_member().then(|| self.settings.state.place.store_url());
            self.roster.send_modify(|roster| roster.store_endpoints = Some(own.into_iter().collect()));
        }
        if self.settings.state.cluster.has_foreign_store() {
            return Ok(());
        }
        let mut state = State::wait_for(layout, |state| state.is_open).await?;
        loop {
            let mut store = StoreClient::new(layout, &state);
            // The keeper may have heard of other members from another apiserver.
            store
                .endpoints
                .extend(State::load(layout).map(|saved| saved.store_endpoints()).unwrap_or_default());
            if let Ok((channel, _)) = store.connect().await {
                while let Ok(list) = store_client::members(&channel).await {
                    self.adopt_members(&mut state, store_client::serving_urls(&list.members), endpoints);
                    balsa_base::tick::next(LOOK_INTERVAL).await;
                }
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }

    fn adopt_members(&self, state: &mut State, urls: Vec<String>, endpoints: &watch::Sender<Vec<String>>) {
        // The first member still shows loopback for a moment after it was opened.
        if urls.is_empty() || urls.contains(&state.place.on_loopback().store_url()) {
            return;
        }
        self.roster
            .send_if_modified(|roster| roster.store_endpoints.replace(urls.clone()).as_ref() != Some(&urls));
        state.is_voter = urls.contains(&state.place.store_url());
        state.view.store_endpoints = urls;
        let new = state.store_endpoints();
        endpoints.send_if_modified(|old| std::mem::replace(old, new.clone()) != new);
    }
}
