//! Rules that depend on the request as well as on the object: its verb, its API version, its time and the feature gates.

use balsa_base::flags::kubernetes::{Features, Gate};
use balsa_machinery::names;
use balsa_schema::error::{FieldError, FieldErrorKind};
use jiff::Timestamp;
use serde_json::Value;

use super::cursor::judge;
use super::{Kind, address, event, ingress, job, pod, pod_group_beta, storage};
use crate::check::Errors;
use crate::policy::STATIC_SUFFIX;
use crate::walk::{child, each, remove};

impl Kind {
    /// Whether a new object, before its defaults, is a Job that will take the labels of its template.
    pub fn borrows_labels(&self, object: &Value) -> bool {
        self.is("batch", "jobs") && object["metadata"]["labels"].is_null()
    }

    /// Lets the defaults fill in borrowed labels again. Upstream shares one map, so the Job gets the generated labels too.
    pub fn return_labels(job: &mut Value) {
        if job["metadata"]["labels"] == job["spec"]["template"]["metadata"]["labels"] {
            remove(child(job, "metadata"), "labels");
        }
    }

    /// Derives fields from what mutating admission has left. Unlike `prepare_create`, it runs exactly once.
    pub fn finish_create(&self, object: &mut Value) {
        match (&*self.group, &*self.plural) {
            ("", "pods") => pod::finish_create(object),
            ("batch", "jobs") => job::generate_selector(object),
            _ => {}
        }
    }

    /// Sets the times in a status that the server maintains.
    pub fn stamp_status(&self, new: &mut Value, old: &Value, now: Timestamp) {
        if self.is("", "persistentvolumes") {
            storage::volume::stamp_phase(new, old, now);
        }
    }

    /// Completes the errors that the working kind has found. `self` is the requested version; `old` is absent on create.
    pub fn refine_errors(&self, errors: &mut Errors, new: &Value, old: Option<&Value>, features: Features) {
        match (&*self.group, &*self.plural, old) {
            ("", "pods", None) => errors.extend(judge(new, pod::validate_create)),
            ("networking.k8s.io", "ingresses", None) => errors.extend(judge(new, ingress::class_annotation)),
            // A change of these fields is refused as a whole, so their content is not checked again.
            ("apps", "statefulsets", Some(_)) => errors.retain(|error| {
                error.detail == "field is immutable"
                    || error.field != "spec.serviceName"
                        && !error.field.starts_with("spec.volumeClaimTemplates")
            }),
            ("apps", "controllerrevisions", Some(_)) => {
                errors.retain(|error| error.field != "data" || error.kind != FieldErrorKind::Required);
            }
            ("scheduling.k8s.io", "podgroups", _) if !self.is_working_form() => {
                errors.iter_mut().for_each(pod_group_beta::rename_field)
            }
            ("autoscaling", "horizontalpodautoscalers", _)
                if !features.is_on(Gate::HpaScaleToZero)
                    && new["spec"]["minReplicas"] == 0
                    && old.is_none_or(|old| old["spec"]["minReplicas"] != 0) =>
            {
                errors.push(FieldError::invalid("spec.minReplicas", 0, "must be greater than or equal to 1"));
            }
            ("certificates.k8s.io", "podcertificaterequests", Some(_)) => {
                errors.retain(|error| !error.field.starts_with("spec."));
            }
            ("", "pods", Some(old))
                if !features.is_on(Gate::PodLevelResize)
                    && new["spec"]["resources"] != old["spec"]["resources"] =>
            {
                errors.push(needs_gate("spec.resources", "cannot be changed", Gate::PodLevelResize));
            }
            ("admissionregistration.k8s.io", _, None) => {
                errors.extend(judge(new, |new| new.at("metadata.name").name(reserved_name)))
            }
            ("events.k8s.io", "events", _) => event::validate_grouped(new, old, errors),
            _ => {}
        }
        let gate = [Gate::ContainerRestartRules, Gate::RestartAllContainers]
            .into_iter()
            .find(|gate| !features.is_on(*gate));
        if let (Some(gate), Some(spec)) = (gate, self.pod_spec_path())
            && old.is_none_or(|old| gated_restarts(old, spec, gate).is_empty())
        {
            errors.extend(
                gated_restarts(new, spec, gate)
                    .iter()
                    .map(|field| needs_gate(field, "cannot have this value", gate)),
            );
        }
        let is_always_strict =
            ["ipaddresses", "servicecidrs"].iter().any(|plural| self.is("networking.k8s.io", plural));
        if !features.is_on(Gate::StrictIpCidrValidation) && !is_always_strict {
            errors.retain(|error| !address::is_strict_only(error));
        }
    }
}

fn needs_gate(field: &str, problem: &str, gate: Gate) -> FieldError {
    FieldError::forbidden(field, format!("{problem} while the feature gate {} is off", gate.name()))
}

/// The fields of a pod spec whose value needs the gate. Fields that need it with any value have been dropped.
fn gated_restarts(object: &Value, spec: &str, gate: Gate) -> Vec<String> {
    let mut fields = Vec::new();
    for list in ["containers[]", "initContainers[]"] {
        each(object, &format!("{spec}.{list}.restartPolicyRules[]"), &mut |at, rule| {
            fields.extend((rule["action"] == "RestartAllContainers").then(|| format!("{at}.action")));
        });
    }
    if gate == Gate::ContainerRestartRules {
        each(object, &format!("{spec}.initContainers[]"), &mut |at, container| {
            let policy = container["restartPolicy"].as_str().filter(|policy| *policy != "Always");
            fields.extend(policy.map(|_| format!("{at}.restartPolicy")));
        });
    }
    fields
}

pub(super) fn reserved_name(name: &str) -> Vec<String> {
    let why = "are reserved for static manifest-based configurations and cannot be managed via the API";
    names::complain_if(name.ends_with(STATIC_SUFFIX), &format!("names ending with {STATIC_SUFFIX:?} {why}"))
}
