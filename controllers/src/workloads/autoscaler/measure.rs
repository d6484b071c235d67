//! Reads one metric from `metrics.k8s.io`, `custom.metrics.k8s.io` or `external.metrics.k8s.io`.

use balsa_client::{Error, ResourceType};
use balsa_controller_runtime::reconcile::world::ask::Outside;
use balsa_machinery::Selector;
use balsa_machinery::json::{items, quantity, text};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::autoscaling::v2::{
    CrossVersionObjectReference, MetricIdentifier, MetricSpec, MetricStatus, MetricTarget, ObjectMetricSource,
};
use serde_json::{Value, json};

use super::replicas::{Proposal, Sample, Samples, Used, Workload};

pub struct Meter<'a> {
    pub outside: &'a dyn Outside,
    pub namespace: &'a str,
    /// Selects the workload's pods.
    pub selector: &'a str,
    pub workload: Workload<'a>,
}

pub struct Reading {
    pub replicas: i32,
    pub name: String,
    pub status: MetricStatus,
}

impl Meter<'_> {
    pub async fn measure(&self, metric: &MetricSpec) -> Result<Reading, String> {
        let (field, name, proposal) = if let Some(source) = &metric.resource {
            let used = Used { resource: &source.name, container: None };
            ("resource", format!("{} resource", source.name), self.resource(used, &source.target).await)
        } else if let Some(source) = &metric.container_resource {
            let used = Used { resource: &source.name, container: Some(&source.container) };
            (
                "containerResource",
                format!("{} container resource", source.name),
                self.resource(used, &source.target).await,
            )
        } else if let Some(source) = &metric.pods {
            (
                "pods",
                format!("pods metric {}", source.metric.name),
                self.pods(&source.metric, &source.target).await,
            )
        } else if let Some(source) = &metric.object {
            (
                "object",
                format!("{} metric {}", source.described_object.kind, source.metric.name),
                self.object(source).await,
            )
        } else if let Some(source) = &metric.external {
            (
                "external",
                format!("external metric {}", source.metric.name),
                self.external(&source.metric, &source.target).await,
            )
        } else {
            return Err(format!("the metric of type {} has no source", metric.type_));
        };
        let Proposal { replicas, value } =
            proposal.map_err(|problem| format!("failed to get {name}: {problem}"))?;
        // A status has the fields of its spec, with `current` in place of `target`.
        let mut status = json!(metric);
        status[field]["current"] = json!(value);
        Ok(Reading {
            replicas,
            name,
            status: serde_json::from_value(status).map_err(|error| error.to_string())?,
        })
    }

    async fn resource(&self, used: Used<'_>, target: &MetricTarget) -> Result<Proposal, String> {
        let list =
            self.read(["metrics.k8s.io", "v1beta1"], &["pods"], &[("labelSelector", self.selector)]).await;
        let list = list.map_err(|error| format!("{error} (is metrics-server installed?)"))?;
        let sample = |pod: &Value| {
            let containers = items(pod, "/containers")
                .iter()
                .filter(|one| used.container.is_none_or(|name| one["name"] == name));
            let millis = sum(containers.map(|container| &container["usage"][used.resource]))?;
            let window: SignedDuration = text(pod, "/window").parse().unwrap_or_default();
            let since =
                text(pod, "/timestamp").parse::<Timestamp>().and_then(|end| end.checked_sub(window)).ok();
            Some((text(pod, "/metadata/name").to_owned(), Sample { millis, since }))
        };
        self.workload.by_pods(&items(&list, "/items").iter().filter_map(sample).collect(), Some(used), target)
    }

    async fn pods(&self, metric: &MetricIdentifier, target: &MetricTarget) -> Result<Proposal, String> {
        let list = self.custom(&["pods", "*"], metric, self.selector).await?;
        let sample = |item: &Value| {
            Some((
                text(item, "/describedObject/name").to_owned(),
                Sample { millis: sum([&item["value"]])?, since: None },
            ))
        };
        let samples: Samples = items(&list, "/items").iter().filter_map(sample).collect();
        self.workload.by_pods(&samples, None, target)
    }

    async fn object(&self, source: &ObjectMetricSource) -> Result<Proposal, String> {
        let object = &source.described_object;
        let ty = resource_of(self.outside, object).await.map_err(|error| error.to_string())?;
        let resource = format!("{}.{}", ty.resource, ty.group);
        let path = match resource.trim_end_matches('.') {
            // An autoscaler may only ask about its own namespace.
            "namespaces" => vec!["metrics"],
            resource => vec![resource, &object.name],
        };
        self.total(&self.custom(&path, &source.metric, "").await?, &source.target)
    }

    async fn external(&self, metric: &MetricIdentifier, target: &MetricTarget) -> Result<Proposal, String> {
        let selector = selector_of(metric)?;
        let list = self
            .read(["external.metrics.k8s.io", "v1beta1"], &[&metric.name], &[("labelSelector", &selector)])
            .await;
        self.total(&list.map_err(|error| error.to_string())?, target)
    }

    fn total(&self, list: &Value, target: &MetricTarget) -> Result<Proposal, String> {
        let millis = sum(items(list, "/items").iter().map(|item| &item["value"]));
        self.workload.by_total(millis.ok_or("no metrics returned")?, target)
    }

    /// Adapters serve one version or the other, and the fields that are read here are the same.
    async fn custom(&self, object: &[&str], metric: &MetricIdentifier, pods: &str) -> Result<Value, String> {
        let (path, selector) = ([object, &[&metric.name]].concat(), selector_of(metric)?);
        let query = [("labelSelector", pods), ("metricLabelSelector", &selector)];
        let list = match self.read(["custom.metrics.k8s.io", "v1beta2"], &path, &query).await {
            Err(error) if error.code() == Some(404) => {
                self.read(["custom.metrics.k8s.io", "v1beta1"], &path, &query).await
            }
            list => list,
        };
        list.map_err(|error| error.to_string())
    }

    async fn read(
        &self,
        [group, version]: [&str; 2],
        path: &[&str],
        query: &[(&str, &str)],
    ) -> Result<Value, Error> {
        self.outside
            .read(&[&["apis", group, version, "namespaces", self.namespace], path].concat(), query)
            .await
    }
}

pub async fn resource_of(
    outside: &dyn Outside,
    reference: &CrossVersionObjectReference,
) -> Result<ResourceType, Error> {
    let group =
        reference.api_version.as_deref().and_then(|text| text.split_once('/')).map_or("", |(group, _)| group);
    outside.resource_of(group, &reference.kind).await?.ok_or_else(|| {
        let message = Some(format!("no matches for kind \"{}\" in group \"{group}\"", reference.kind));
        Error::Api(Box::new(k8s_openapi::apimachinery::pkg::apis::meta::v1::Status {
            message,
            ..Default::default()
        }))
    })
}

fn selector_of(metric: &MetricIdentifier) -> Result<String, String> {
    let selector = Selector::from_label_selector(&metric.selector.clone().unwrap_or_default());
    selector.map(|selector| selector.to_string()).map_err(|error| error.to_string())
}

/// In thousandths. `None` if there is no value, or one that is no quantity.
fn sum<'v>(values: impl IntoIterator<Item = &'v Value>) -> Option<f64> {
    values
        .into_iter()
        .map(|value| Some(quantity(value)?.milli_value() as f64))
        .reduce(|sum, next| Some(sum? + next?))?
}
