//! The keeper: runs the background tasks of a machine.

use std::sync::Arc;

use anyhow::{Context, Result};
use balsa_base::task::SpawnBoxed;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::cluster::duty::DutyContext;
use crate::cluster::machines::{Report, View, protocol};
use crate::cluster::settings::Settings;

pub struct Keeper {
    pub settings: Arc<Settings>,
    pub is_up: watch::Receiver<bool>,
    pub restart: CancellationToken,
}

impl Keeper {
    pub async fn run(self, shutdown: CancellationToken) -> Result<()> {
        let Self { settings, is_up, restart } = self;
        let (publisher, view) = watch::channel(settings.state.view.clone());
        let report = watch::Sender::new(Report {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            config: Some(Default::default()),
            ..Report::default()
        });
        let service = protocol::client(&settings.layout)?;
        let context = DutyContext { settings, view, report, service, is_up, restart };
        let mut duties = spawn_all(&context, publisher);
        while let Some(Some(ended)) = shutdown.run_until_cancelled(duties.join_next()).await {
            ended.context("a duty panicked")??;
        }
        duties.shutdown().await;
        Ok(())
    }
}

fn spawn_all(context: &DutyContext, view: watch::Sender<View>) -> JoinSet<Result<()>> {
    let mut duties = JoinSet::new();
    duties.spawn_boxed(super::chaos::executor_duty(context.clone()));
    duties.spawn_boxed(super::chaos::controller_duty(context.clone()));
    duties.spawn_boxed(crate::cluster::upgrade::duty::run(context.clone()));
    duties.spawn_boxed(super::role_label::duty(context.clone()));
    duties.spawn_boxed(crate::cluster::status::local_report::duty(context.clone()));
    duties.spawn_boxed(crate::cluster::manifests::run(context.clone()));
    duties.spawn_boxed(crate::machine::vip::run(context.clone()));
    duties.spawn_boxed(crate::cluster::addons::foreign_cni::duty(context.clone()));
    duties.spawn_boxed(super::preflight::firewall::duty(context.clone()));
    duties.spawn_boxed(super::runtime_files::duty(context.clone()));
    duties.spawn_boxed(crate::backup::schedule::run(context.clone()));
    duties.spawn_boxed(crate::backup::after_restore::fence::run(context.clone()));
    duties.spawn_boxed(crate::backup::after_restore::endpoint::run(context.clone()));
    duties.spawn_boxed(crate::backup::after_restore::spare::run(context.clone()));
    duties.spawn_boxed(crate::backup::after_restore::others::print_lines(context.clone()));
    duties.spawn_boxed(super::shared_config::run(context.clone()));
    duties.spawn_boxed(crate::cluster::certs::duty::run(context.clone()));
    duties.spawn_boxed(crate::machine::sync::run(context.clone(), view));
    duties
}
