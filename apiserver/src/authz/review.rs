//! The review kinds of authorization.k8s.io: a question in `spec`, the answer in `status`.
//!
//! In: the decoded object as the client posted it. Out: the same object with `status`, or the stock 400/422.

use std::collections::BTreeMap;

use balsa_base::json::text;
use balsa_schema::error::{ApiError, FieldError};
use serde_json::{Map, Value, json};

use super::attributes::{ignored_selectors, of_path, of_resource};
use super::chain::Step;
use super::review_errors::{attribute_errors, invalid_unless_empty, metadata_error, subject_errors};
use super::{Authorizer, Rule, node};
use crate::request::{GROUP_MASTERS, RequestInfo, User};

impl Authorizer {
    /// `SubjectAccessReview`: may the user in `spec` …?
    pub async fn subject_access_review(&self, mut review: Value) -> Result<Value, ApiError> {
        let spec = &review["spec"];
        let mut errors = attribute_errors(spec);
        errors.extend(subject_errors(spec));
        errors.extend(metadata_error(&review, false));
        invalid_unless_empty("SubjectAccessReview", errors)?;
        let decision = self.authorize(&user_of(spec), &question(spec)).await;
        review["status"] = status_of(decision, &review["spec"]);
        Ok(review)
    }

    /// `LocalSubjectAccessReview`, posted to `namespace`.
    pub async fn local_subject_access_review(
        &self,
        namespace: &str,
        mut review: Value,
    ) -> Result<Value, ApiError> {
        let spec = &review["spec"];
        let mut errors = attribute_errors(spec);
        errors.extend(subject_errors(spec));
        if spec.get("nonResourceAttributes").is_some_and(|value| !value.is_null()) {
            errors.push(FieldError::invalid(
                "spec.nonResourceAttributes",
                spec["nonResourceAttributes"].clone(),
                "disallowed on this kind of request",
            ));
        }
        let asked = &spec["resourceAttributes"]["namespace"];
        if spec["resourceAttributes"].is_object() && asked.as_str().unwrap_or_default() != namespace {
            errors.push(FieldError::invalid(
                "spec.resourceAttributes.namespace",
                asked.clone(),
                "must match metadata.namespace",
            ));
        }
        errors.extend(metadata_error(&review, true));
        invalid_unless_empty("LocalSubjectAccessReview", errors)?;
        let decision = self.authorize(&user_of(spec), &question(spec)).await;
        review["status"] = status_of(decision, &review["spec"]);
        Ok(review)
    }

    /// `SelfSubjectAccessReview`: may I …? (`kubectl auth can-i`)
    pub async fn self_subject_access_review(
        &self,
        user: &User,
        mut review: Value,
    ) -> Result<Value, ApiError> {
        let spec = &review["spec"];
        let mut errors = attribute_errors(spec);
        errors.extend(metadata_error(&review, false));
        invalid_unless_empty("SelfSubjectAccessReview", errors)?;
        let decision = self.authorize(user, &question(spec)).await;
        review["status"] = status_of(decision, &review["spec"]);
        Ok(review)
    }

    /// `SelfSubjectRulesReview`: what may I do in a namespace? (`kubectl auth can-i --list`)
    pub fn self_subject_rules_review(&self, user: &User, mut review: Value) -> Result<Value, ApiError> {
        let namespace = text(&review["spec"]["namespace"]).to_owned();
        if namespace.is_empty() {
            return Err(ApiError::bad_request("no namespace on request"));
        }
        let (rules, errors, is_incomplete) = self.resolved_rules(user, &namespace);
        let (paths, resources): (Vec<&Rule>, Vec<&Rule>) =
            rules.iter().partition(|rule| !rule.non_resource_urls.is_empty());
        let mut status = json!({
            "incomplete": is_incomplete,
            "nonResourceRules": paths.into_iter().map(Rule::to_value).collect::<Vec<_>>(),
            "resourceRules": resources.into_iter().map(Rule::to_value).collect::<Vec<_>>(),
        });
        if !errors.is_empty() {
            status["evaluationError"] = errors.join(", ").into();
        }
        (review["metadata"], review["spec"], review["status"]) = (json!({}), json!({}), status);
        Ok(review)
    }

    /// Returns the rules of a user from all authorizers, their errors, and whether one of them cannot list its rules.
    fn resolved_rules(&self, user: &User, namespace: &str) -> (Vec<Rule>, Vec<String>, bool) {
        let (mut rules, mut errors, mut is_incomplete) = (Vec::new(), Vec::new(), false);
        for step in self.chain.load().iter() {
            match step {
                Step::Rbac => {
                    let held = self.index.rbac(self.reader.as_ref(), |rbac| rbac.rules_of(user, namespace));
                    rules.extend(held.rules);
                    errors.extend(held.errors);
                }
                Step::AlwaysAllow => rules.extend(Rule::everything()),
                Step::Node if node::name_of(user).is_some() => {
                    errors.push("node authorizer does not support user rule resolution".to_owned());
                    is_incomplete = true;
                }
                Step::Webhook(_) => {
                    errors.push("webhook authorizer does not support user rule resolution".to_owned());
                    is_incomplete = true;
                }
                Step::Node | Step::AlwaysDeny => {}
            }
        }
        (rules, errors, is_incomplete)
    }

    /// Every rule of roles that the user holds in `namespace` (empty: cluster-wide), and what could not be resolved.
    pub fn held_rules(&self, user: &User, namespace: &str) -> (Vec<Rule>, Vec<String>) {
        if user.in_group(GROUP_MASTERS) {
            return (super::bootstrap::rules_of_cluster_role("cluster-admin"), Vec::new());
        }
        let held = self.index.rbac(self.reader.as_ref(), |rbac| rbac.rules_of(user, namespace));
        (held.rules, held.errors)
    }
}

fn question(spec: &Value) -> RequestInfo {
    match spec.get("resourceAttributes") {
        Some(attributes) if attributes.is_object() => of_resource(attributes),
        _ => of_path(&spec["nonResourceAttributes"]),
    }
}

fn user_of(spec: &Value) -> User {
    User {
        name: text(&spec["user"]).to_owned(),
        uid: text(&spec["uid"]).to_owned(),
        groups: strings(&spec["groups"]),
        extra: extra_of(spec),
    }
}

fn extra_of(spec: &Value) -> BTreeMap<String, Vec<String>> {
    let pairs = spec["extra"].as_object().into_iter().flatten();
    pairs.map(|(key, values)| (key.clone(), strings(values))).collect()
}

fn strings(value: &Value) -> Vec<String> {
    value.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

fn status_of(decision: super::Decision, spec: &Value) -> Value {
    let mut status = Map::new();
    status.insert("allowed".into(), decision.allowed.into());
    if decision.denied {
        status.insert("denied".into(), true.into());
    }
    if !decision.reason.is_empty() {
        status.insert("reason".into(), decision.reason.into());
    }
    let errors: Vec<String> =
        decision.error.into_iter().chain(ignored_selectors(&spec["resourceAttributes"])).collect();
    if !errors.is_empty() {
        status.insert("evaluationError".into(), errors.join("; ").into());
    }
    Value::Object(status)
}
