//! A definition that is deleted takes its objects with it, and they go first.
//!
//! ```text
//! deleted ──► finalizer, Terminating ──► delete every object ──none left──► finalizer removed ──► gone
//!                                            ▲      │ some have finalizers
//!                                            └──────┘ again when one of them goes
//! ```
//! Every apiserver does this; what another one has done already is no error.

use std::sync::Arc;

use balsa_kinds::custom::termination::{FINALIZER, Stage, tell};
use balsa_kinds::kinds::Kind;
use balsa_kinds::meta;
use balsa_kinds::walk::{child, items, set};
use balsa_schema::error::ApiError;
use jiff::Timestamp;

use crate::limits;
use crate::operations::delete::delete;
use crate::operations::list::{ListOptions, list};
use crate::operations::select::Selection;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, SharedApi, Target, Writer};
use crate::request::{DeleteOptions, Preconditions};

const IN_PROGRESS: Stage = ("True", "InstanceDeletionInProgress", "CustomResource deletion is in progress");
const COMPLETED: Stage = ("False", "InstanceDeletionCompleted", "removed all instances");
const NEVER_ESTABLISHED: Stage = ("False", "NeverEstablished", "resource was never established");

/// Empties the kind of a definition that is being deleted, and lets the definition go. `kind` is None if it was never served.
pub(super) async fn run(api: SharedApi, definition: Target, uid: String, kind: Option<Arc<Kind>>) {
    let last = if kind.is_some() { COMPLETED } else { NEVER_ESTABLISHED };
    if let Some(kind) = kind {
        let all = Target { kind, ..definition.named("", "") };
        let begin = || advance(&api, &definition, &uid, IN_PROGRESS);
        until_done("say that a definition is being deleted", begin).await;
        until_done("delete the objects of a definition", || empty(&api, &definition, &uid, &all)).await;
    }
    until_done("let a definition go", || advance(&api, &definition, &uid, last)).await;
}

async fn until_done<F: Future<Output = Result<(), ApiError>>>(what: &str, attempt: impl Fn() -> F) {
    while let Err(error) = attempt().await {
        tracing::warn!(%error, "cannot {what} yet; trying again");
        tokio::time::sleep(limits::DEFINITION_RETRY).await;
    }
}

/// Ends early if the definition has gone: another apiserver was faster, and what there is then may belong to the next one.
async fn empty(api: &Api, definition: &Target, uid: &str, all: &Target) -> Result<(), ApiError> {
    loop {
        let Some(resource) = api.cache.resource(&all.kind) else { return Ok(()) };
        let mut news = resource.subscribe();
        let listed = list(api, all, &Selection::everything(""), &ListOptions::default()).await?.items;
        // Asked after the list: what was listed is older than a definition that is not there yet.
        let is_there = api.find_object(definition).await?.is_some_and(|found| found.uid == uid);
        if listed.is_empty() || !is_there {
            return Ok(());
        }
        for object in listed.iter().filter(|object| !meta::is_deleting(&object.value())) {
            let one = all.named(&object.namespace, &object.name);
            let preconditions = Preconditions { uid: Some(object.uid.to_string()), resource_version: None };
            let options = DeleteOptions { preconditions, ..DeleteOptions::default() };
            match delete(api, &one, &Writer::apiserver(), &options).await {
                Err(error) if !error.is_not_found() && !error.is_conflict() => return Err(error),
                _ => {}
            }
        }
        // Either way it is looked at again.
        let _ = tokio::time::timeout(limits::DEFINITION_RETRY, news.changed()).await;
    }
}

/// Tells the stage; with the last one the definition is let go. Does nothing if another apiserver has done that.
async fn advance(api: &Api, definition: &Target, uid: &str, stage: Stage) -> Result<(), ApiError> {
    let writer = Writer::apiserver();
    let change = Change::tracked(definition, &writer, Aspect::Exact);
    let advanced = change.commit(api, |_, old| {
        let mut new = old.clone();
        let mut finalizers = items(old, "/metadata/finalizers").to_vec();
        if meta::text(old, "uid") == uid && finalizers.iter().any(|finalizer| finalizer == FINALIZER) {
            tell(&mut new, stage, Timestamp::now());
            if stage.0 == "False" {
                finalizers.retain(|finalizer| finalizer != FINALIZER);
                set(child(&mut new, "metadata"), "finalizers", finalizers);
            }
        }
        Ok(new)
    });
    match advanced.await {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}
