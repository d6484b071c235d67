//! The duty that renews a machine's certificates at two thirds of their life, carries out orders, and reports.
//!
//! A control plane signs its own certificates, also after they have ended. Another machine proves who it is with its
//! certificate, so after the end it needs a new token. It then refuses to start; if it runs, it goes on serving its pods.
//!
//! Certificates that were signed while a clock was ahead are not valid yet once it is corrected, and are renewed too.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{signing_request, write_private, write_public};
use balsa_client::{Client, ClientConfig};
use jiff::{SignedDuration, Timestamp};

use super::authorities::Authorities;
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::cert_order::{Order, Task};
use crate::cluster::machines::inventory::{self, CaEntry, Inventory};
use crate::cluster::machines::leaves::{Ca, MACHINE};
use crate::cluster::machines::{Role, State, certificates, rekey};
use crate::host::layout::Layout;

/// The key of this duty's failures in the report.
pub const PROBLEM: &str = "certificates";
/// The name of the kubeconfig with which the machine last renewed its certificates.
const PREVIOUS: &str = "machine-previous";
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// Timers stand still while a machine sleeps, and the clock may be set, so the dates are checked at least this often.
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// A failed renewal is repeated at least this many times during the last third of a certificate's life.
const RETRIES: u32 = 10;
/// The report asks for new CAs this long before their end.
const CA_NOTICE: SignedDuration = SignedDuration::from_hours(365 * 24);

struct Duty {
    context: DutyContext,
    /// The CAs at the start of the process, when the parts read them.
    loaded: Vec<CaEntry>,
    done: Option<Timestamp>,
}

pub async fn run(context: DutyContext) -> Result<()> {
    let (mut view, mut is_up) = (context.view.clone(), context.is_up.clone());
    let mut is_serving = context.is_serving.clone();
    let state = &context.settings.state;
    let longest_retry = state.cluster.certificate_lifetime / 3 / RETRIES;
    let loaded = inventory::authorities(&context.settings.layout, state.identity.role)?;
    let mut duty = Duty { context, loaded, done: None };
    if let Some(sentence) = lockout(duty.layout()) {
        // The cluster's clock decides, and this machine's may be wrong.
        ensure!(duty.renew().await.is_ok(), sentence);
    }
    let mut failures = 0_u32;
    loop {
        let pause = match duty.round().await {
            Ok(pause) => {
                failures = 0;
                duty.context.set_problem(PROBLEM, None);
                pause
            }
            Err(error) => {
                failures = failures.saturating_add(1);
                duty.complain(&error);
                longest_retry.min(SHORTEST_PAUSE * failures)
            }
        };
        tokio::select! {
            () = tokio::time::sleep(pause.clamp(SHORTEST_PAUSE, LONGEST_PAUSE)) => {}
            Ok(()) = view.changed() => {}
            Ok(()) = is_serving.changed() => {}
            Ok(()) = is_up.changed() => {}
        }
    }
}

impl Duty {
    /// Returns the time until the next round. An order that fails does not hold up a renewal.
    async fn round(&mut self) -> Result<Duration> {
        let renewed = self.renew_if_due().await;
        let obeyed = self.obey().await;
        let held = self.inventory()?;
        self.context.change_report(|report| report.certificates = held.clone());
        self.context.set_problem("authorities", self.ca_problem()?);
        renewed.and(obeyed)?;
        let until_due = held.next_renewal().duration_since(Timestamp::now()).try_into().unwrap_or_default();
        Ok(if held.stale_pods.is_empty() { until_due } else { SHORTEST_PAUSE })
    }

    async fn renew_if_due(&self) -> Result<()> {
        let is_due = || {
            self.premature_until().is_some()
                || !self.inventory().is_ok_and(|held| Timestamp::now() < held.next_renewal())
        };
        if is_due() {
            self.renew().await?;
            ensure!(
                !is_due(),
                "new certificates are due at once: compare this machine's clock with the control planes'"
            );
        }
        Ok(())
    }

    async fn renew(&self) -> Result<()> {
        let renewed = if self.role().is_control_plane() {
            reissue_all(self.layout()).context("the certificates cannot be renewed")?;
            certificates::renew(self.layout(), &self.context.service).await
        } else {
            self.ask_for_renewal().await
        };
        renewed.context("the certificates cannot be renewed")?;
        tracing::info!("this machine's certificates are renewed");
        Ok(())
    }

    /// A certificate that is not valid yet cannot ask for its replacement, so the one before it is kept for that.
    async fn ask_for_renewal(&self) -> Result<()> {
        let (layout, service) = (self.layout(), &self.context.service);
        let previous = layout.component_kubeconfig(PREVIOUS);
        let Some(start) = self.premature_until() else {
            let present = certificates::read(&layout.component_kubeconfig(MACHINE))?;
            certificates::renew(layout, service).await?;
            return Ok(write_private(&previous, &present)?);
        };
        if let Ok(config) = ClientConfig::from_kubeconfig(&previous, "balsa-machine")
            && certificates::renew(layout, &Client::new(config)?).await.is_ok()
        {
            return Ok(());
        }
        certificates::renew(layout, service).await.with_context(|| {
            let command = self.role().token_command();
            format!("they are not valid before {start} (if the clock is right, join again with the line that {command} prints)")
        })
    }

    fn premature_until(&self) -> Option<Timestamp> {
        self.inventory().ok()?.premature_until(Timestamp::now())
    }

    /// Waits for the parts first, so that the end of an order also tells that the machine serves.
    async fn obey(&mut self) -> Result<()> {
        let Some(Order { expires, task }) = self.context.view.borrow().orders.certificates.clone() else {
            return Ok(());
        };
        // New CAs may be the reason why a part fails, so their replacement must stop at this machine.
        let is_ready =
            if matches!(task, Task::Adopt { .. }) { &self.context.is_up } else { &self.context.is_serving };
        if self.done == Some(expires) || expires < Timestamp::now() || !*is_ready.borrow() {
            return Ok(());
        }
        match task {
            Task::Report => {}
            Task::Renew => self.renew().await?,
            Task::Adopt { source } => self.adopt(source).await?,
        }
        self.done = Some(expires);
        Ok(())
    }

    /// Does not return if the process restarts. The next process finds the same order, and completes it.
    async fn adopt(&self, source: Option<String>) -> Result<()> {
        if let Some(source) = source.filter(|_| self.role().is_control_plane()) {
            let copied = Authorities::copy_from(self.layout(), &source).await;
            copied.with_context(|| format!("the CAs cannot be copied from {source}"))?;
        }
        rekey::run(self.layout(), &self.context.service).await?;
        if inventory::authorities(self.layout(), self.role())? == self.loaded {
            return Ok(());
        }
        println!("restarting the parts to load the changed CAs; containers keep running");
        self.context.restart.cancel();
        std::future::pending().await
    }

    fn complain(&self, error: &anyhow::Error) {
        let problem = lockout(self.layout()).unwrap_or_else(|| format!("{error:#}"));
        if self.context.report.borrow().problems.get(PROBLEM) != Some(&problem) {
            tracing::warn!("{problem}");
        }
        self.context.set_problem(PROBLEM, Some(problem));
    }

    fn ca_problem(&self) -> Result<Option<String>> {
        if Authorities::next(self.layout())?.is_some() {
            let name = &self.context.settings.state.identity.name;
            return Ok(Some(format!(
                "the CAs are half replaced: run balsa certs replace-ca finish on {name}"
            )));
        }
        // Balsa does not check the dates of a CA, but kubectl and most pods do.
        let starts = inventory::bundle(self.layout(), Ca::Cluster)?.into_iter().map(|ca| ca.not_before);
        if let Some(start) =
            starts.max().filter(|start| *start > Timestamp::now() && self.role().is_control_plane())
        {
            return Ok(Some(format!(
                "ca.crt is not valid before {start}: if the clock is right, run balsa certs replace-ca start"
            )));
        }
        let ending = self.loaded.iter().find(|ca| ca.not_after.duration_since(Timestamp::now()) < CA_NOTICE);
        let ending = ending.filter(|_| self.role().is_control_plane());
        Ok(ending
            .map(|ca| format!("{}.crt ends at {}: run balsa certs replace-ca start", ca.name, ca.not_after)))
    }

    fn inventory(&self) -> Result<Inventory> {
        let files = Inventory::read(self.layout(), &State::load(self.layout())?)?;
        let is_split = !self.context.settings.args.only.is_empty();
        Ok(Inventory { authorities: self.loaded.clone(), done: self.done, is_split, ..files })
    }

    fn layout(&self) -> &Layout {
        &self.context.settings.layout
    }

    fn role(&self) -> Role {
        self.context.settings.state.identity.role
    }
}

/// Says what to do if the certificates have ended and the machine cannot sign its own.
pub fn lockout(layout: &Layout) -> Option<String> {
    let state = State::load(layout).ok()?;
    let end = Inventory::read(layout, &state).ok()?.first_end().filter(|end| *end < Timestamp::now())?;
    let without_api = match state.identity.role {
        Role::ControlPlane | Role::ExternalControlPlane => return None,
        Role::Store | Role::Witness => {
            "; if the API is down for lack of this member, use balsa certs request, sign and install"
        }
        Role::Worker => "",
    };
    let command = state.identity.role.token_command();
    Some(format!(
        "the certificates of this machine ended at {end}: join again with the line that {command} prints, which keeps its data{without_api}"
    ))
}

/// Signs every leaf of a control plane anew, due or not, so that all of them end together.
fn reissue_all(layout: &Layout) -> Result<()> {
    let _lock = certificates::lock_leaves(layout)?;
    let state = State::load(layout)?;
    for leaf in certificates::leaves_of(&state) {
        let request = signing_request(&layout.key(leaf.stem))?;
        let pem = leaf.sign(layout, &state.cluster, &request)?;
        write_public(&layout.certificate(leaf.stem), &pem)?;
    }
    Ok(())
}
