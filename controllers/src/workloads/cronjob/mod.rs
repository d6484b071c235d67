//! cronjob: makes a job whenever one is due.
//!
//! In: cron jobs and their jobs. Out: a job for the latest moment that is due, named after the minute, so that none is made twice; the
//! list of those that run; the oldest that have ended deleted. Source: the CronJob documentation and the controller of
//! Kubernetes 1.36 (behaviour).

mod due;
mod history;
mod plan;
mod status;

use balsa_client::ObjectKey;
use balsa_controller_runtime::reconcile::driver::Controller;
use balsa_controller_runtime::reconcile::world::{Change, World};
use k8s_openapi::api::batch::v1::CronJob;

pub use plan::plan;

pub const CONTROLLER: Controller =
    Controller { name: "cronjob-controller", workers: 5, keys: &keys, plan: &plan };

fn keys(_: &World, change: &Change) -> Vec<ObjectKey> {
    match change {
        Change::CronJob(delta) => vec![delta.key()],
        Change::Job(delta) => delta.controllers::<CronJob>(),
        _ => Vec::new(),
    }
}
