//! ValidatingAdmissionPolicy and MutatingAdmissionPolicy: rules in CEL that a cluster's owner lays down for any request that writes.
//!
//! [`Policies`] is made from the objects of policies and bindings, and compiled once. A request takes three steps:
//! [`Policies::choose`] matches it and finds the parameters ([`Params`]), the caller converts objects and parameters to the
//! versions that the policies ask for, and [`judge`] gives the [`Findings`]: a refusal, warnings and audit annotations.
//! Only the conversion does I/O.
//! Source: k8s.io/apiserver 0.36 pkg/admission/plugin/policy (behaviour and texts).

mod evaluate;
mod follow;
mod mutate;
mod params;

#[cfg(test)]
mod policy_test;

use std::collections::BTreeMap;

use balsa_kinds::policy::Policy;
use balsa_kinds::walk::text;
use serde_json::Value;

use super::matching::version_for;
use super::request::Request;

pub use evaluate::conditions_of_webhook;
pub use follow::FollowedPolicies;
pub use mutate::FollowedMutations;
pub use params::Params;

/// All policies with their bindings.
#[derive(Default)]
pub struct Policies {
    policies: Vec<(Policy, Vec<Binding>)>,
}

struct Binding {
    name: String,
    spec: Value,
}

/// What policies have to say about a request.
#[derive(Debug, Default, PartialEq)]
pub struct Findings {
    /// The first refusal.
    pub denied: Option<Denial>,
    pub warnings: Vec<String>,
    pub audit_annotations: BTreeMap<String, String>,
}

/// `reason` is that of the answer's status: `Invalid`, `Forbidden`, `Unauthorized` or `RequestEntityTooLarge`.
#[derive(Debug, PartialEq)]
pub struct Denial {
    pub message: String,
    pub reason: String,
}

/// Questions, which policies could keep the cluster from asking.
const REVIEWS: [(&str, &str); 6] = [
    ("authentication.k8s.io", "selfsubjectreviews"),
    ("authentication.k8s.io", "tokenreviews"),
    ("authorization.k8s.io", "localsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectrulesreviews"),
    ("authorization.k8s.io", "subjectaccessreviews"),
];

impl Policies {
    /// Compiles policies. Wrong ones are kept: they refuse what they match, unless their failure policy says otherwise.
    pub fn new<'v>(
        policies: impl IntoIterator<Item = &'v Value>,
        bindings: impl IntoIterator<Item = &'v Value>,
    ) -> Policies {
        let mut of_policy: BTreeMap<String, Vec<Binding>> = BTreeMap::new();
        for binding in bindings {
            let named =
                Binding { name: text(binding, "/metadata/name").to_owned(), spec: binding["spec"].clone() };
            of_policy.entry(text(binding, "/spec/policyName").to_owned()).or_default().push(named);
        }
        let with_bindings = policies.into_iter().filter_map(|policy| {
            let bindings = of_policy.remove(text(policy, "/metadata/name"))?;
            Some((Policy::compile(policy), bindings))
        });
        Policies { policies: with_bindings.collect() }
    }

    pub fn is_empty(&self) -> bool {
        self.policies.is_empty()
    }

    /// The policies that are for a request, once for each binding and parameter.
    fn choose<'a>(&'a self, request: &Request<'_>, params: &dyn Params) -> Vec<Choice<'a>> {
        let mut all = Vec::new();
        if REVIEWS.contains(&(request.form.group, request.form.resource)) {
            return all;
        }
        for (policy, bindings) in &self.policies {
            let version = match version_for(&policy.constraints, request) {
                Ok(Some(version)) => version,
                Ok(None) => continue,
                Err(why) => {
                    all.push(Err(Misfit { policy, binding: None, why }));
                    continue;
                }
            };
            for binding in bindings {
                let chosen =
                    version_for(&binding.spec["matchResources"], request).and_then(|bound| match bound {
                        Some(_) => params::choose(policy, &binding.spec["paramRef"], request, params),
                        None => Ok(Vec::new()),
                    });
                match chosen {
                    Ok(chosen) => {
                        all.extend(
                            chosen.into_iter().map(|param| Ok(Chosen { policy, binding, version, param })),
                        );
                    }
                    Err(why) => all.push(Err(Misfit { policy, binding: Some(binding), why })),
                }
            }
        }
        all
    }
}

/// Evaluates validating policies. `request` gives the request in a version that one of them has chosen.
fn judge<'r>(choices: &[Choice<'_>], request: impl Fn(usize) -> Request<'r>) -> Findings {
    let mut findings = Findings::default();
    let mut annotations: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for choice in choices {
        match choice {
            Ok(Chosen { policy, binding, version, param }) => {
                evaluate::judge(policy, binding, &request(*version), param, &mut findings, &mut annotations);
            }
            Err(Misfit { policy, binding, why }) => findings.misconfigured(policy, *binding, why),
        }
    }
    for (key, values) in annotations {
        findings.audit_annotations.insert(key, values.join(", "));
    }
    findings
}

type Choice<'a> = Result<Chosen<'a>, Misfit<'a>>;

/// One evaluation of a policy.
struct Chosen<'a> {
    policy: &'a Policy,
    binding: &'a Binding,
    /// The position of the version that the policy asks for among the equivalent ones.
    version: usize,
    param: Value,
}

impl<'a> Chosen<'a> {
    fn misfit(&self, why: String) -> Misfit<'a> {
        Misfit { policy: self.policy, binding: Some(self.binding), why }
    }
}

/// A policy that cannot be evaluated as it stands.
struct Misfit<'a> {
    policy: &'a Policy,
    binding: Option<&'a Binding>,
    why: String,
}

impl Findings {
    fn deny(&mut self, policy: &Policy, binding: Option<&Binding>, message: &str, reason: &str) {
        let binding = binding.map_or_else(String::new, |binding| format!(" with binding '{}'", binding.name));
        let message =
            format!("ValidatingAdmissionPolicy '{}'{binding} denied request: {message}", policy.name);
        self.denied.get_or_insert(Denial { message, reason: reason.to_owned() });
    }

    fn misconfigured(&mut self, policy: &Policy, binding: Option<&Binding>, error: &str) {
        if policy.fails {
            let what = if binding.is_some() { "binding" } else { "policy" };
            self.deny(policy, binding, &format!("failed to configure {what}: {error}"), "Invalid");
        }
    }
}
