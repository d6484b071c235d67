//! `balsa undo`. It writes with an ordinary update or create, so permissions and admission apply.

use anyhow::{Context, Result, ensure};
use balsa_machinery::history::{Change, Subject};
use http::Method;
use serde_json::{Value, json};

use super::confirm::Confirmation;
use crate::causes::is_decision;
use crate::cluster::{Cluster, ClusterFlags, unless};
use crate::difference;
use crate::moment::Moment;
use crate::output::{self, Output};
use crate::resources::{ObjectArgs, Resources};

#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    object: ObjectArgs,
    /// Bring back the version of this time: 14:05, "10m ago", an RFC 3339 time or a revision. Default: the one before the last edit
    #[arg(long, value_name = "TIME")]
    to: Option<Moment>,
    /// Only show the difference
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

pub async fn run(args: Args) -> Result<()> {
    let cluster = args.cluster.connect().await?;
    let resources = Resources::discover(&cluster).await?;
    let object = args.object.resolve(&resources, &cluster.namespace)?;
    let (path, name) = (resources.path(&object)?, output::object(&object, ""));
    let moment = match args.to {
        Some(moment) => moment,
        None => before_last_edit(&cluster, &object).await?,
    };
    let earlier = unless(&[404], cluster.get(&format!("/at/{moment}{path}")).await)?;
    let earlier: Value = earlier
        .with_context(|| format!("{name} did not exist then, and undo never deletes: see balsa history"))?;
    let current: Value = unless(&[404], cluster.get(&path).await)?.unwrap_or_default();
    ensure!(
        current["metadata"]["deletionTimestamp"].is_null(),
        "{name} is still being deleted: try again when it is gone"
    );

    let wanted = restored(earlier, &current);
    let fields = difference::between(&current, &wanted);
    let (method, path, effect) = match current {
        Value::Null => (Method::POST, resources.path(&Subject { name: String::new(), ..object })?, "creates"),
        _ => (Method::PUT, path, "updates"),
    };
    args.output
        .print(&json!({ "object": wanted, "differences": fields }), fields.iter().map(ToString::to_string))?;
    if fields.is_empty() {
        eprintln!("{name} is already as it was then");
        return Ok(());
    }
    cluster.send::<Value>(method.clone(), &format!("{path}?dryRun=All"), Some(&wanted)).await?;
    if !args.dry_run {
        args.confirmation.ask(&format!("{effect} {name}"))?;
        // The resourceVersion makes this fail if the object has changed since the difference was shown.
        cluster.send::<Value>(method, &path, Some(&wanted)).await?;
        eprintln!("{name} restored");
    }
    Ok(())
}

/// Labels and annotations count as an edit unless a controller wrote them.
async fn before_last_edit(cluster: &Cluster, object: &Subject) -> Result<Moment> {
    let is_edit = |change: &Change| {
        let is_direct = change.origin.actor.is_empty() && change.origin.subresource.is_empty();
        let is_label = |field: &difference::Field| {
            ["metadata.labels", "metadata.annotations"].iter().any(|top| field.path.starts_with(top))
        };
        is_decision(change) || (is_direct && difference::of(change).iter().any(is_label))
    };
    let list = cluster.history(object, Vec::new(), 1, is_edit).await?;
    list.items.first().map(|edit| Moment::Revision(edit.revision - 1)).with_context(|| output::footer(&list))
}

/// Status, owners and finalizers stay as they are now. A deleted object returns without them, since its owner may be gone.
fn restored(mut earlier: Value, current: &Value) -> Value {
    let mut metadata = current["metadata"].as_object().cloned().unwrap_or_default();
    for field in ["name", "namespace", "labels", "annotations"] {
        metadata.insert(field.to_owned(), earlier["metadata"][field].take());
    }
    metadata.retain(|_, value| !value.is_null());
    (earlier["metadata"], earlier["status"]) = (metadata.into(), current["status"].clone());
    if let Some(fields) = earlier.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    earlier
}
