//! Finds the containers of a workload's pods, living and deleted.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use balsa_machinery::history::{Change, ChangeType, Subject};
use futures::{StreamExt, stream};
use jiff::Timestamp;
use serde_json::Value;

use super::{Filter, NO_HISTORY, READS_AT_ONCE};
use crate::cluster::{self, Cluster, Query, unless};
use crate::moment::Moment;
use crate::output;
use crate::resources::{Resources, items, selector, text};

/// Nodes keep the logs of a deleted pod for this long at most.
const KEPT: Duration = Duration::from_hours(24);
const DELETED_PODS: usize = 1000;
/// A generated name keeps this much of its owner's name, even in an indexed Job.
const NAME_PREFIX_CHARS: usize = 48;

pub struct Workload {
    object: Subject,
    selection: Query,
}

#[derive(Clone)]
pub struct Container {
    pub pod: String,
    pub name: String,
    uid: String,
    /// The pod existed at this revision.
    pub seen_at: Option<Moment>,
    pub is_deleted: bool,
    pub is_running: bool,
    pub has_started: bool,
    /// `previous=true` gives another attempt than the plain request. In a back-off, both give the same.
    pub has_previous: bool,
    pub restarts: u64,
}

impl Container {
    pub fn id(&self) -> String {
        format!("{}/{}", self.uid, self.name)
    }
}

impl Workload {
    pub async fn find(cluster: &Cluster, resources: &Resources, object: &Subject) -> Result<Self> {
        let name = output::object(object, "");
        let mut version: Option<Value> = unless(&[404], cluster.get(&resources.path(object)?).await)?;
        if version.is_none() {
            let last = unless(&NO_HISTORY, cluster.history(object, Vec::new(), 1, |_| true).await)?;
            version = last.and_then(|mut list| list.items.pop()?.before);
        }
        let version = version
            .with_context(|| format!("{name} does not exist, and has no history that you may read"))?;
        let selection = match cluster::qualified(object).as_str() {
            "pods" => ("fieldSelector", format!("metadata.name={}", object.name)),
            "cronjobs.batch" => ("labelSelector", "job-name".to_owned()),
            _ => (
                "labelSelector",
                selector(&version).with_context(|| {
                    format!("{name} selects no pods: name a pod, a workload or a Service")
                })?,
            ),
        };
        Ok(Self { object: object.clone(), selection: vec![selection] })
    }

    /// Returns those that have started. Living pods are listed first, so that a pod which is deleted meanwhile is not missed.
    pub async fn containers_since(
        &self,
        cluster: &Cluster,
        filter: &Filter,
        gaps: &mut Vec<String>,
    ) -> Result<Vec<Container>> {
        let mut all = self.living(cluster).await?;
        match unless(&NO_HISTORY, self.deleted(cluster, filter.since, gaps).await)? {
            Some(deleted) => all.extend(deleted),
            None => gaps
                .push("deleted pods are left out: the cluster has no history that you may read".to_owned()),
        }
        if let Some(wanted) = &filter.container {
            let names =
                Vec::from_iter(all.iter().map(|container| container.name.clone()).collect::<BTreeSet<_>>());
            ensure!(
                names.is_empty() || names.contains(wanted),
                "no container is named {wanted}: choose one of {}",
                names.join(", ")
            );
            all.retain(|container| container.name == *wanted);
        }
        let mut seen = BTreeSet::new();
        all.retain(|container| container.has_started && seen.insert(container.id()));
        gaps.extend(all.is_empty().then(|| "no container has run in that time".to_owned()));
        Ok(all)
    }

    pub async fn living(&self, cluster: &Cluster) -> Result<Vec<Container>> {
        self.list(cluster, &self.selection).await
    }

    async fn deleted(
        &self,
        cluster: &Cluster,
        since: Option<Timestamp>,
        gaps: &mut Vec<String>,
    ) -> Result<Vec<Container>> {
        let since = since.unwrap_or_default().max(Timestamp::now() - KEPT);
        let query = vec![("resource", "pods".to_owned()), ("since", since.to_string())];
        let is_candidate =
            |change: &Change| change.change_type == ChangeType::Deleted && self.may_own(&change.object.name);
        let deletions = cluster.changes(&cluster.namespace, &query, DELETED_PODS, is_candidate).await?;
        if !deletions.continue_token.is_empty() {
            gaps.push(format!("only the last {DELETED_PODS} deleted pods are read"));
        }
        let last_version = async |change: Change| {
            let mut query = self.selection.clone();
            query.retain(|(name, _)| *name == "labelSelector");
            query.push(("fieldSelector", format!("metadata.name={}", change.object.name)));
            self.list(&cluster.view(&cluster.namespace, Some(Moment::Revision(change.revision - 1))), &query)
                .await
        };
        let (mut pods, mut all) =
            (stream::iter(deletions.items).map(last_version).buffered(READS_AT_ONCE), Vec::new());
        while let Some(containers) = pods.next().await {
            all.extend(containers?);
        }
        Ok(all)
    }

    /// It saves a request for each deleted pod of another workload.
    fn may_own(&self, pod: &str) -> bool {
        let name = &self.object.name;
        match (self.object.group.as_str(), self.object.resource.as_str()) {
            ("", "pods") => pod == name,
            ("apps" | "batch", _) => pod.starts_with(&format!("{name:.NAME_PREFIX_CHARS$}")),
            _ => true,
        }
    }

    async fn list(&self, cluster: &Cluster, query: &Query) -> Result<Vec<Container>> {
        let list: Value = cluster
            .get(&cluster::with_query(&cluster::path("v1", &cluster.namespace, "pods", ""), query))
            .await?;
        let seen_at = text(&list["metadata"]["resourceVersion"]).parse().ok().map(Moment::Revision);
        // A CronJob has no selector. It names each Job after itself and the time.
        let belongs = |pod: &&Value| {
            let job = text(&pod["metadata"]["labels"]["job-name"]).rsplit_once('-');
            self.object.kind != "CronJob"
                || job.is_some_and(|(name, time)| name == self.object.name && time.parse::<u64>().is_ok())
        };
        let mut all = Vec::new();
        for pod in items(&list["items"]).filter(belongs) {
            let lists = ["initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"];
            all.extend(lists.iter().flat_map(|name| items(&pod["status"][name])).map(|status| {
                let (has_run, waits) =
                    (status["lastState"]["terminated"].is_object(), status["state"]["waiting"].is_object());
                Container {
                    pod: text(&pod["metadata"]["name"]).to_owned(),
                    name: text(&status["name"]).to_owned(),
                    uid: text(&pod["metadata"]["uid"]).to_owned(),
                    seen_at,
                    is_deleted: cluster.at.is_some(),
                    is_running: status["state"]["running"].is_object(),
                    has_started: has_run || !waits,
                    has_previous: has_run && !waits,
                    restarts: status["restartCount"].as_u64().unwrap_or(0),
                }
            }));
        }
        Ok(all)
    }
}
