//! `balsa changes`.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::num::NonZeroUsize;

use anyhow::Result;
use balsa_machinery::history::{Change, ChangeType, Subject};

use crate::causes::is_by_person;
use crate::cluster::ClusterFlags;
use crate::moment::{Moment, span};
use crate::output::{self, Output};

#[derive(clap::Args)]
pub struct Args {
    /// Leave out changes before this: 14:05, "10m ago", an RFC 3339 time or a revision
    #[arg(long, value_name = "TIME", default_value = "1h")]
    since: Moment,
    /// Leave out changes after this
    #[arg(long, value_name = "TIME")]
    until: Option<Moment>,
    /// Include all namespaces and the objects outside of namespaces
    #[arg(long, short = 'A')]
    all_namespaces: bool,
    /// Show every change on its own line
    #[arg(long)]
    unfold: bool,
    /// Read at most this many changes, the newest ones
    #[arg(long, default_value = "20000")]
    limit: NonZeroUsize,
    #[command(flatten)]
    cluster: ClusterFlags,
    #[command(flatten)]
    output: Output,
}

pub async fn run(args: Args) -> Result<()> {
    let cluster = args.cluster.connect().await?;
    let namespace = if args.all_namespaces { "" } else { &cluster.namespace };
    let list =
        cluster.changes(namespace, &span(Some(args.since), args.until), args.limit.get(), |_| true).await?;
    let changes: Vec<_> = list.items.iter().rev().collect();
    let lines = if args.unfold {
        changes.iter().map(|change| output::headline(change, namespace)).collect()
    } else {
        folded(&changes, namespace)
    };
    args.output.print(&list, lines.into_iter().chain([output::footer(&list)]))
}

/// `changes` are in the order of time.
fn folded(changes: &[&Change], namespace: &str) -> Vec<String> {
    // The root of a change is the index of the person's change that led to it.
    let mut root_of_revision = HashMap::new();
    let mut root_of_object: BTreeMap<&Subject, usize> = BTreeMap::new();
    let mut effects: HashMap<Option<usize>, Vec<&Change>> = HashMap::new();
    for (index, &change) in changes.iter().enumerate() {
        let root = match change.origin.cause {
            _ if is_by_person(change) => Some(index),
            Some(cause) => root_of_revision.get(&cause).copied(),
            None => root_of_object.get(&change.object).copied(),
        };
        if let Some(root) = root {
            root_of_revision.entry(change.revision).or_insert(root);
            root_of_object.insert(&change.object, root);
        }
        if root != Some(index) {
            effects.entry(root).or_default().push(change);
        }
    }
    let mut lines = Vec::new();
    for (index, change) in changes.iter().enumerate().filter(|(_, change)| is_by_person(change)) {
        lines.push(output::headline(change, namespace));
        lines.extend(summary(&effects.remove(&Some(index)).unwrap_or_default()));
    }
    if let Some(rest) = effects.get(&None) {
        lines.push("Other changes by the cluster's components:".to_owned());
        lines.extend(summary(rest));
    }
    lines
}

/// One line for each resource, which counts objects.
fn summary(changes: &[&Change]) -> Vec<String> {
    let resources: BTreeSet<_> = changes.iter().map(|change| &change.object.resource).collect();
    let line = |resource: &String| {
        let verbs = [
            (ChangeType::Created, "created"),
            (ChangeType::Updated, "updated"),
            (ChangeType::Deleted, "deleted"),
        ];
        let counts = verbs.into_iter().filter_map(|(change_type, verb)| {
            let matching = changes
                .iter()
                .filter(|change| change.change_type == change_type && change.object.resource == *resource);
            let count = matching.map(|change| &change.object).collect::<BTreeSet<_>>().len();
            (count > 0).then(|| format!("{count} {verb}"))
        });
        format!("    {resource}: {}", counts.collect::<Vec<_>>().join(", "))
    };
    resources.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn components_fold_below_the_person_and_a_claimed_cause_hides_no_person() {
        let changes = [
            (1, "node", "system:node:a", None),
            (2, "job", "alice", None),
            (3, "pod", "system:kube-controller-manager", Some(2)),
            (4, "pod", "system:node:a", None),
            (5, "secret", "bob", Some(2)),
        ];
        let changes: [Change; 5] = changes.map(|(revision, kind, user, cause)| {
            let object = json!({ "kind": kind, "resource": format!("{kind}s"), "name": "a" });
            serde_json::from_value(
                json!({ "revision": revision, "object": object, "origin": { "user": user, "cause": cause } }),
            )
            .unwrap()
        });
        let expected = [
            "rev 2  job/a updated by alice",
            "    pods: 1 updated",
            "rev 5  secret/a updated by bob",
            "Other changes by the cluster's components:",
            "    nodes: 1 updated",
        ];
        assert_eq!(folded(&changes.each_ref(), ""), expected);
    }
}
