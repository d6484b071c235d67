//! The machine's side of an upgrade: it obeys signed orders, and restarts when another program is selected.

use anyhow::{Context, Result, ensure};
use balsa_store::membership::level_hold;

use super::programs::{Programs, Selection};
use super::steps::{self, Switch};
use super::{OWN_PROGRAM, transfer};
use crate::cluster::duty::DutyContext;
use crate::cluster::machines::certificates;
use crate::cluster::machines::digest::Digest;
use crate::cluster::machines::folder_watch::FolderWatch;
use crate::cluster::machines::identity::random_word;
use crate::cluster::machines::leaves::Ca;
use crate::cluster::machines::upgrade_order::{Action, Answer, Order, Progress};
use crate::host::process::Process;

struct Duty {
    context: DutyContext,
    programs: Programs,
    progress: Progress,
    /// The program that this run has fetched and tried out.
    prepared: Option<Digest>,
}

pub async fn run(context: DutyContext) -> Result<()> {
    if !context.settings.args.only.is_empty() {
        return Ok(());
    }
    let (mut view, mut is_up) = (context.view.clone(), context.is_up.clone());
    let programs = Programs::of(&context.settings.layout);
    // The command on this machine changes the selection and the store's level hold from another process.
    let mut files = FolderWatch::new(vec![
        programs.selection_file().with_file_name(""),
        context.settings.layout.store_dir(),
    ]);
    let selected =
        programs.selection()?.current.filter(|program| Process::own().runs(&programs.path(program)));
    let progress = Progress { run: Some(random_word(16)), program: selected.clone(), ..Progress::default() };
    let mut duty = Duty { context, programs, progress, prepared: None };
    // The order in the saved view was for an earlier run.
    let mut seen = duty.context.settings.state.view.orders.upgrade.clone();
    // A developer who rebuilds wants the new build to run.
    let mut must_keep =
        env!("BALSA_BUILD") != "development build" || std::env::var_os("BALSA_KEEP_BINARY").is_some();
    loop {
        // Only a program that has brought the machine up is kept, and the copy does not delay the start.
        if *is_up.borrow() && std::mem::take(&mut must_keep) {
            duty.keep_first().await;
        }
        let order = view.borrow_and_update().orders.upgrade.clone();
        if let Some(order) = order.filter(|order| Some(order) != seen.as_ref()) {
            duty.answer(seen.insert(order)).await;
        }
        let selection = duty.programs.selection();
        let problem =
            selection.as_ref().err().map(|error| format!("{error:#}: delete it, and run balsa upgrade"));
        duty.context.set_problem("upgrade", problem);
        let selection = selection.unwrap_or_default();
        if selection.current.is_some() && selection.current != selected {
            // The new start executes the selected program.
            duty.context.restart.cancel();
            return Ok(());
        }
        duty.report(selection);
        tokio::select! {
            Ok(()) = view.changed() => {}
            Ok(()) = is_up.changed() => {}
            () = files.changed() => {}
        }
    }
}

impl Duty {
    async fn keep_first(&self) {
        let keep = async {
            if self.programs.selection()?.program().is_none() {
                let _lock = self.programs.lock()?;
                steps::keep_first(&self.programs, &Process::own()).await?;
            }
            anyhow::Ok(())
        };
        if let Err(error) = keep.await {
            tracing::warn!("a newer package would take effect at the next restart: {error:#}");
        }
    }

    fn report(&mut self, selection: Selection) {
        let is_held = level_hold::is_held(&self.context.settings.layout.store_dir());
        self.progress.is_up = *self.context.is_up.borrow();
        self.progress.is_unfinished = selection.previous.is_some() || is_held;
        self.progress.previous = selection.previous;
        self.context.change_report(|report| report.upgrade = self.progress.clone());
    }

    async fn answer(&mut self, order: &Order) {
        let outcome = match self.read(order) {
            Ok(None) => return,
            Ok(Some(action)) => self.obey(action).await,
            Err(error) => Err(error),
        };
        let error = outcome.err().map(|error| format!("{error:#}"));
        if let Some(error) = &error {
            tracing::warn!(error, "an upgrade order was not carried out");
        }
        // The bound keeps a forged order from making the report too large to send.
        self.progress.answer = Some(Answer { order: format!("{:.2000}", order.signature), error });
    }

    fn read(&self, order: &Order) -> Result<Option<Action>> {
        let settings = &self.context.settings;
        let terms = order.verify(&certificates::read(&settings.layout.certificate(Ca::Cluster.stem()))?)?;
        terms.action_for(&settings.state.identity.name, &self.progress, jiff::Timestamp::now())
    }

    async fn obey(&mut self, action: Action) -> Result<()> {
        let (layout, process) = (&self.context.settings.layout, &Process::own());
        let _lock = self.programs.lock()?;
        match action {
            Action::Prepare(offer) => {
                self.progress.program = Some(self.programs.keep(OWN_PROGRAM.as_ref()).await?);
                transfer::fetch(layout, &offer).await?;
                steps::try_out(&self.programs, &offer.program, process).await?;
                self.prepared = Some(offer.program);
                Ok(())
            }
            Action::Switch(to) => {
                let is_prepared = self.prepared.take().as_ref() == Some(&to)
                    && crate::host::presence::exists(&self.programs.path(&to))?;
                let from = self.progress.program.clone().filter(|_| is_prepared);
                let from = from.context(
                    "the machine has restarted or changed since it fetched the program: try again",
                )?;
                steps::switch(layout, Switch { from, to })
            }
            Action::Back => {
                let is_earlier = self.programs.selection()?.has_earlier_previous();
                ensure!(!is_earlier, "its previous program cannot run in a cluster of several machines");
                steps::go_back(layout, Some(process)).await.map(drop)
            }
            Action::Finish => steps::finish(layout),
        }
    }
}
