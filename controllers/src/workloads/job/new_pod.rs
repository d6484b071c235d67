//! What a new pod of a job looks like.

use std::collections::BTreeMap;

use balsa_controller_runtime::object::{annotation, name_of};
use k8s_openapi::api::core::v1::{Container, EnvVar, EnvVarSource, ObjectFieldSelector, Pod};

use super::TRACKING;
use super::view::{INDEX, View};
use crate::workloads::template::{generate_name, pod_from};

const COUNTED_FAILURES: &str = "batch.kubernetes.io/job-index-failure-count";
const IGNORED_FAILURES: &str = "batch.kubernetes.io/job-index-ignored-failure-count";
const INDEX_VARIABLE: &str = "JOB_COMPLETION_INDEX";

/// How often pods of the same number failed before this one.
pub struct Failures {
    pub counted: i32,
    pub ignored: i32,
}

impl Failures {
    pub fn all(&self) -> i32 {
        self.counted.saturating_add(self.ignored)
    }
}

pub fn failures_of(pod: &Pod) -> Failures {
    let number = |name| annotation(&pod.metadata, name).and_then(|text| text.parse().ok());
    let number = |name| number(name).filter(|number: &i32| *number >= 0).unwrap_or(0);
    Failures { counted: number(COUNTED_FAILURES), ignored: number(IGNORED_FAILURES) }
}

/// A pod of a job whose pods are all alike.
pub fn any(view: &View<'_>) -> Pod {
    let mut pod = pod_from(view.job, &view.spec.template);
    let finalizers = pod.metadata.finalizers.get_or_insert_default();
    if !finalizers.iter().any(|finalizer| finalizer == TRACKING) {
        finalizers.push(TRACKING.to_owned());
    }
    pod
}

/// The pod with a number, in place of one that failed.
pub fn numbered(view: &View<'_>, index: i32, replaced: Option<&Pod>) -> Pod {
    let mut pod = any(view);
    let job = name_of(&view.job.metadata);
    pod.metadata.generate_name = Some(generate_name(job, &format!("-{index}-")));
    let number = index.to_string();
    pod.metadata.labels.get_or_insert_default().insert(INDEX.to_owned(), number.clone());
    let annotations = pod.metadata.annotations.get_or_insert_default();
    annotations.insert(INDEX.to_owned(), number);
    if view.spec.backoff_limit_per_index.is_some() {
        count_failures(view, annotations, replaced);
    }
    if let Some(spec) = &mut pod.spec {
        spec.hostname = Some(format!("{job}-{index}"));
        spec.containers.iter_mut().chain(spec.init_containers.iter_mut().flatten()).for_each(tell_index);
    }
    pod
}

fn count_failures(view: &View<'_>, annotations: &mut BTreeMap<String, String>, replaced: Option<&Pod>) {
    let mut failures = replaced.map_or(Failures { counted: 0, ignored: 0 }, failures_of);
    match replaced {
        Some(pod) if view.failure_counts(pod) => failures.counted += 1,
        Some(_) => failures.ignored += 1,
        None => {}
    }
    annotations.insert(COUNTED_FAILURES.to_owned(), failures.counted.to_string());
    if failures.ignored > 0 {
        annotations.insert(IGNORED_FAILURES.to_owned(), failures.ignored.to_string());
    }
}

fn tell_index(container: &mut Container) {
    let variables = container.env.get_or_insert_default();
    if variables.iter().any(|variable| variable.name == INDEX_VARIABLE) {
        return;
    }
    let field = ObjectFieldSelector { api_version: None, field_path: format!("metadata.labels['{INDEX}']") };
    variables.push(EnvVar {
        name: INDEX_VARIABLE.to_owned(),
        value: None,
        value_from: Some(EnvVarSource { field_ref: Some(field), ..EnvVarSource::default() }),
    });
}
