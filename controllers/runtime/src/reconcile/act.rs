//! Sends the writes of a plan to the API server.
//!
//! Runs the steps of one plan in order (`step.rs`), and then waits until the World shows what was written (`awaited.rs`).
//! A write that fails does not stop the others of its step, but it ends the plan. Creates start slowly: 1, 2, 4, … at once until
//! one fails, so that a used-up quota costs one request and not five hundred.

mod account;
mod awaited;
pub mod step;
mod write;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use balsa_base::causes::with_causes;
use balsa_client::{Client, ClientConfig};
use futures::future::BoxFuture;
use futures::stream::{self, StreamExt};
use parking_lot::Mutex;

use self::awaited::Awaited;
use self::step::Step;
use crate::limits::{REQUESTS_IN_FLIGHT, SLOW_START_FIRST};
use crate::reconcile::act::account::Account;
use crate::reconcile::world::World;
use crate::reconcile::world::action::Action;
use crate::recorder::Recorder;
use crate::upstream_names::UpstreamNames;

#[derive(Clone)]
pub struct Actor {
    client: Client,
    world: Arc<World>,
    recorder: Recorder,
    /// Set if each controller writes as its own service account.
    account_config: Option<Arc<ClientConfig>>,
    account: Option<Arc<Account>>,
}

/// What events name as their source: in stock that is not always the controller's name.
fn event_source(controller: &'static str) -> &'static str {
    match controller {
        "node-lifecycle-controller" => "node-controller",
        "node-ipam-controller" => "cidrAllocator",
        "disruption-controller" => "controllermanager",
        "service-lb-controller" => "service-controller",
        "node-route-controller" => "route_controller",
        name => name,
    }
}

#[derive(Debug, Default)]
pub struct Outcome {
    pub look_again: Option<Duration>,
    /// A look-up has an answer that only a new plan can use.
    pub planned_anew: bool,
    /// Something was written.
    pub wrote: bool,
}

#[derive(Debug, thiserror::Error)]
#[error("{action}")]
pub struct ActError {
    action: String,
    #[source]
    source: balsa_client::Error,
}

impl ActError {
    pub(crate) fn new(action: impl Into<String>, source: balsa_client::Error) -> Self {
        Self { action: action.into(), source }
    }

    /// Whether the plan was only made on an older state.
    pub fn is_expected(&self) -> bool {
        self.source.is_conflict() || self.source.is_not_found() || self.source.is_already_exists()
    }

    /// The error with its causes, on one line.
    pub fn chain(&self) -> String {
        with_causes(self)
    }
}

/// The results that the lanes of one plan collect.
#[derive(Default)]
struct Done {
    awaited: Vec<Awaited>,
    outcome: Outcome,
}

impl Actor {
    pub fn new(client: Client, world: Arc<World>, recorder: Recorder) -> Self {
        Self { client, world, recorder, account_config: None, account: None }
    }

    /// The same, with a service account for each controller on the server of `config`.
    pub fn with_accounts(self, config: ClientConfig) -> Self {
        Self { account_config: Some(Arc::new(config)), ..self }
    }

    /// The same, with events and writes in the name of a controller.
    pub fn of(&self, controller: &'static str) -> Self {
        let name = UpstreamNames::of(controller).map(|names| names.account).filter(|name| !name.is_empty());
        let account =
            name.zip(self.account_config.as_ref()).map(|(name, config)| Arc::new(Account::new(name, config)));
        Self { account, recorder: self.recorder.of(event_source(controller)), ..self.clone() }
    }

    /// Runs the actions. After an error the rest is not run, but what was written is still waited for.
    pub async fn act(&self, actions: Vec<Action>) -> Result<Outcome, ActError> {
        let Some(account) = self.account.as_ref().filter(|_| actions.iter().any(Action::writes)) else {
            return self.run_and_wait(actions).await;
        };
        let client = account.client(&self.client).await;
        let client = client
            .map_err(|error| ActError::new("get a token of the controller's service account", error))?;
        let result = Self { client, ..self.clone() }.run_and_wait(actions).await;
        if result.as_ref().is_err_and(|error| error.source.is_unauthorized()) {
            account.discard_token().await;
        }
        result
    }

    async fn run_and_wait(&self, actions: Vec<Action>) -> Result<Outcome, ActError> {
        let done = Mutex::default();
        let result = self.run(actions, &done).await;
        let Done { awaited, outcome } = done.into_inner();
        awaited::wait(&self.world, &awaited).await;
        result.map(|()| Outcome { wrote: !awaited.is_empty(), ..outcome })
    }

    fn run<'a>(&'a self, actions: Vec<Action>, done: &'a Mutex<Done>) -> BoxFuture<'a, Result<(), ActError>> {
        Box::pin(async move {
            let mut plan = VecDeque::from(actions);
            while let Some(step) = Step::take(&mut plan) {
                match step {
                    Step::One(action) => self.run_one(*action, done).await?,
                    Step::SlowStart(creates) => self.start_slowly(creates, done).await?,
                    Step::Parallel(lanes) => self.run_parallel(lanes, done).await?,
                }
            }
            Ok(())
        })
    }

    async fn start_slowly(&self, mut creates: Vec<Action>, done: &Mutex<Done>) -> Result<(), ActError> {
        let mut size = SLOW_START_FIRST;
        while !creates.is_empty() {
            let batch = creates.drain(..size.min(creates.len())).map(|create| vec![create]).collect();
            self.run_parallel(batch, done).await?;
            size = (size * 2).min(REQUESTS_IN_FLIGHT);
        }
        Ok(())
    }

    /// Runs every lane. Of several errors it returns an unexpected one, since only those are logged.
    async fn run_parallel(&self, lanes: Vec<Vec<Action>>, done: &Mutex<Done>) -> Result<(), ActError> {
        let runs: Vec<_> = lanes.into_iter().map(|lane| self.run(lane, done)).collect();
        let results: Vec<_> = stream::iter(runs).buffer_unordered(REQUESTS_IN_FLIGHT).collect().await;
        results.into_iter().filter_map(Result::err).min_by_key(ActError::is_expected).map_or(Ok(()), Err)
    }

    async fn run_one(&self, action: Action, done: &Mutex<Done>) -> Result<(), ActError> {
        let awaited = match action {
            Action::Create { object, announce } => self.create(&*object, announce.as_ref()).await?,
            Action::Update { object, announce } => self.update(&*object, announce.as_ref()).await?,
            Action::UpdateStatus { object } => self.update_status(&*object).await?,
            Action::Finalize { namespace } => self.finalize(&namespace).await?,
            Action::Patch { target, subresource, patch } => self.patch(&target, subresource, patch).await?,
            Action::Delete { target, options, announce } => {
                self.delete(&target, &options, announce.as_ref()).await?
            }
            Action::Replace { target, subresource, body } => {
                self.replace(&target, subresource, &body).await?
            }
            Action::Apart(_) => unreachable!("its lanes are a step of their own"),
            Action::Ask(question) => {
                let name = question.to_string();
                let answer = question.ask(&self.client, &self.world, (self.world.clock)()).await;
                return self.run(answer.map_err(|error| ActError::new(name, error))?, done).await;
            }
            Action::Note(note) => {
                self.world.findings.remember_note(&note);
                self.recorder.record(note);
                None
            }
            Action::Remember { uid, value } => {
                self.world.memory.keep(uid, value);
                None
            }
            Action::PlanAgain => {
                done.lock().outcome.planned_anew = true;
                None
            }
            Action::LookAgain { after } => {
                let soonest = &mut done.lock().outcome.look_again;
                *soonest = Some(soonest.map_or(after, |soonest| soonest.min(after)));
                None
            }
        };
        done.lock().awaited.extend(awaited);
        Ok(())
    }
}
