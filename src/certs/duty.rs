//! The duty that renews a machine's certificates at two thirds of their life, carries out orders, and reports.
//!
//! A control plane signs its own certificates, also after they have ended. Another machine proves who it is with its
//! certificate, so after the end it needs a new token. It then refuses to start; if it runs, it goes on serving its pods.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_apiserver::pki::{signing_request, write_public};
use jiff::{SignedDuration, Timestamp};

use super::authorities::Authorities;
use crate::duty::DutyContext;
use crate::layout::Layout;
use crate::lock::FilesLock;
use crate::machine::cert_order::{Order, Task};
use crate::machine::inventory::{self, CaEntry, Inventory};
use crate::machine::{Role, State, certificates};

/// The key of this duty's failures in the report.
pub const PROBLEM: &str = "certificates";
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
    let state = &context.settings.state;
    let longest_retry = state.cluster.certificate_lifetime / 3 / RETRIES;
    let loaded = inventory::authorities(&context.settings.layout, state.identity.role)?;
    let mut duty = Duty { context, loaded, done: None };
    if let Some(sentence) = duty.lockout() {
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
        let is_due = || !self.inventory().is_ok_and(|held| Timestamp::now() < held.next_renewal());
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
        if self.role().is_control_plane() {
            reissue_all(self.layout()).context("the certificates cannot be renewed")?;
        }
        let renewed = certificates::renew(self.layout(), &self.context.service).await;
        renewed.context("the certificates cannot be renewed")?;
        tracing::info!("this machine's certificates are renewed");
        Ok(())
    }

    /// Waits for the parts first, so that the end of an order also tells that the machine serves.
    async fn obey(&mut self) -> Result<()> {
        let Some(Order { expires, task }) = self.context.view.borrow().orders.certificates.clone() else {
            return Ok(());
        };
        if self.done == Some(expires) || expires < Timestamp::now() || !*self.context.is_up.borrow() {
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
        certificates::renew(self.layout(), &self.context.service).await?;
        if inventory::authorities(self.layout(), self.role())? == self.loaded {
            return Ok(());
        }
        println!("restarting the parts to load the changed CAs; containers keep running");
        self.context.restart.cancel();
        std::future::pending().await
    }

    fn complain(&self, error: &anyhow::Error) {
        let problem = self.lockout().unwrap_or_else(|| format!("{error:#}"));
        if self.context.report.borrow().problems.get(PROBLEM) != Some(&problem) {
            tracing::warn!("{problem}");
        }
        self.context.set_problem(PROBLEM, Some(problem));
    }

    /// Says what to do if the certificates have ended and the machine cannot sign its own.
    fn lockout(&self) -> Option<String> {
        let end = self.inventory().ok()?.first_end().filter(|end| *end < Timestamp::now())?;
        let without_api = match self.role() {
            Role::ControlPlane | Role::ExternalControlPlane => return None,
            Role::Store | Role::Witness => {
                "; if the API is down for lack of this member, use balsa certs request, sign and install"
            }
            Role::Worker => "",
        };
        let command = self.role().token_command();
        Some(format!(
            "the certificates of this machine ended at {end}: join again with the line that {command} prints, which keeps its data{without_api}"
        ))
    }

    fn ca_problem(&self) -> Result<Option<String>> {
        if Authorities::next(self.layout())?.is_some() {
            let name = &self.context.settings.state.identity.name;
            return Ok(Some(format!(
                "the CAs are half replaced: run balsa certs replace-ca finish on {name}"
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

/// Signs every leaf of a control plane anew, due or not, so that all of them end together.
fn reissue_all(layout: &Layout) -> Result<()> {
    let _lock = FilesLock::acquire(layout)?;
    let state = State::load(layout)?;
    for leaf in certificates::leaves_of(&state) {
        let request = signing_request(&layout.key(leaf.stem))?;
        let pem = leaf.ca.open(layout, &state.cluster)?.sign(&request, &leaf.usage)?;
        write_public(&layout.certificate(leaf.stem), &pem)?;
    }
    Ok(())
}
