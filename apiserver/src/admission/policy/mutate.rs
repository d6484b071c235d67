//! The plugin `MutatingAdmissionPolicy`: puts a write through the mutations that policies compute for it.
//!
//! Each mutation sees what the ones before it made. An apply configuration is merged like a server-side apply, without owning anything;
//! a JSON patch whose test fails changes nothing.

use balsa_cel::{self as cel, Cost, limits};
use balsa_kinds::kinds::Kind;
use balsa_kinds::policy::{Mutation, PatchType};
use balsa_kinds::walk::text;
use balsa_schema::error::{ApiError, StatusCause};
use balsa_schema::{FieldValidation, managed_fields, patch};
use serde_json::Value;

use super::evaluate::{Failure, OUT_OF_BUDGET, match_conditions, namespace_of, run, variables_of};
use super::follow::{Cluster, without_waiting};
use super::{Chosen, Misfit, Policies};
use crate::admission::followed::Followed;
use crate::admission::passes::Passes;
use crate::admission::request::{Asked, Shown, Write};
use crate::admission::{AdmissionContext, versions};
use crate::authz::Authorizer;
use crate::registry::Registry;

const FOLLOWED: [&str; 2] = ["mutatingadmissionpolicies", "mutatingadmissionpolicybindings"];

pub struct FollowedMutations(Followed<Policies, 2>);

impl Default for FollowedMutations {
    fn default() -> FollowedMutations {
        FollowedMutations(Followed::new(FOLLOWED, |[policies, bindings]| Policies::new(&policies, &bindings)))
    }
}

impl FollowedMutations {
    /// As `mutate`, but fails where a conversion webhook has to be called.
    #[deprecated(note = "use `Api::let_change`, which can call conversion webhooks")]
    pub fn change(
        &self,
        ctx: &AdmissionContext<'_>,
        authorizer: &Authorizer,
        registry: &Registry,
        object: &mut Value,
        old: Option<&Value>,
        passes: &mut Passes,
    ) -> Result<(), ApiError> {
        without_waiting(self.mutate(ctx, authorizer, registry, object, old, passes))
    }

    pub(crate) async fn mutate(
        &self,
        ctx: &AdmissionContext<'_>,
        authorizer: &Authorizer,
        registry: &Registry,
        object: &mut Value,
        old: Option<&Value>,
        passes: &mut Passes,
    ) -> Result<(), ApiError> {
        let policies = self.0.current(ctx)?;
        if policies.is_empty() {
            return Ok(());
        }
        let change = Change {
            ctx,
            versions: versions::equivalents(ctx, registry),
            asked: Asked::new(ctx, authorizer)?,
            cluster: Cluster { registry, reader: ctx.reader },
        };
        Box::pin(change.run(&policies, object, old, passes)).await
    }
}

struct Change<'a> {
    ctx: &'a AdmissionContext<'a>,
    versions: Vec<&'a Kind>,
    asked: Asked<'a>,
    cluster: Cluster<'a>,
}

impl Change<'_> {
    async fn run(
        &self,
        policies: &Policies,
        object: &mut Value,
        old: Option<&Value>,
        passes: &mut Passes,
    ) -> Result<(), ApiError> {
        let write = Write { new: Some(&*object), old };
        let mut choices = cel::aside(|| {
            self.asked.matching(&self.versions, write, |request| policies.choose(request, &self.cluster))
        });
        self.cluster.convert_params(&mut choices).await;
        let mut refusals = Vec::new();
        passes.policies.begin(passes.is_second, Some(object));
        for chosen in choices {
            let (policy, binding, outcome) = match chosen {
                Ok(chosen) => {
                    let outcome = self.put_through(&chosen, object, old, passes).await;
                    (chosen.policy, Some(chosen.binding), outcome)
                }
                Err(Misfit { policy, binding, why }) => {
                    let what = if binding.is_some() { "binding" } else { "policy" };
                    (policy, binding, Err(format!("failed to configure {what}: {why}")))
                }
            };
            if let Err(why) = outcome
                && policy.fails
            {
                refusals.push(match binding {
                    Some(binding) => {
                        format!(
                            "policy '{}' with binding '{}' denied request: {why}",
                            policy.name, binding.name
                        )
                    }
                    None => format!("policy {:?} denied request: {why}", policy.name),
                });
            }
        }
        passes.policies.end(Some(object));
        self.refusal(refusals).map_or(Ok(()), Err)
    }

    /// The first refusal is the answer, and all are causes.
    fn refusal(&self, refusals: Vec<String>) -> Option<ApiError> {
        let first = refusals.first()?.clone();
        let details = self.ctx.forbidden("").status().details.clone();
        let causes = refusals.into_iter().map(|message| StatusCause { message, ..StatusCause::default() });
        Some(ApiError::new(403, "Invalid", first, details).with_causes(causes.collect()))
    }

    async fn put_through(
        &self,
        chosen: &Chosen<'_>,
        object: &mut Value,
        old: Option<&Value>,
        passes: &mut Passes,
    ) -> Result<(), String> {
        let Chosen { policy, binding, version, param } = chosen;
        let kind = self.versions[*version];
        let unconverted = |error: ApiError| format!("failed to convert object version: {error}");
        let shown =
            Shown::new(kind, self.ctx, Write { new: Some(&*object), old }).await.map_err(unconverted)?;
        let key = format!("{}/{}/{}", policy.name, binding.name, text(param, "/metadata/name"));
        if !self.meets_conditions(chosen, &shown)? || !passes.policies.is_due(passes.is_second, &key) {
            return Ok(());
        }
        let (mutated, failure) = cel::aside(|| self.all_mutations(chosen, shown.write()));
        // A conversion may lose fields, so an object that the policy leaves alone is not converted back.
        if let Some(mutated) = mutated {
            let mutated = versions::admitted(self.ctx, kind, mutated).await.map_err(unconverted)?;
            if mutated != *object {
                *object = mutated;
                passes.policies.changed();
                passes.is_changed = true;
            }
        }
        if policy.wants_changes {
            passes.policies.wants_changes(key);
        }
        failure.map_or(Ok(()), Err)
    }

    fn meets_conditions(&self, chosen: &Chosen<'_>, shown: &Shown<'_>) -> Result<bool, String> {
        let policy = chosen.policy;
        if policy.match_conditions.is_empty() {
            return Ok(true);
        }
        let request = self.asked.in_form(shown, &[]);
        let (asked, namespace) = (request.describe(), namespace_of(&request));
        let variables = variables_of(policy, &request, &chosen.param, &asked, &namespace);
        cel::aside(|| match_conditions(&policy.match_conditions, &variables))
    }

    /// The object in the policy's version if the mutations change it, and the first failure.
    fn all_mutations(&self, chosen: &Chosen<'_>, write: Write<'_>) -> (Option<Value>, Option<String>) {
        let (mut mutated, mut failure) = (None, None);
        for mutation in &chosen.policy.mutations {
            match self.mutated(chosen, mutation, Write { new: mutated.as_ref().or(write.new), ..write }) {
                Ok(made) => mutated = made.or(mutated),
                Err(why) => failure = failure.or(Some(why)),
            }
        }
        (mutated.filter(|mutated| Some(mutated) != write.new), failure)
    }

    /// The object after one mutation; None if a test of its patch fails.
    fn mutated(
        &self,
        chosen: &Chosen<'_>,
        mutation: &Mutation,
        write: Write<'_>,
    ) -> Result<Option<Value>, String> {
        let Some(present) = write.new else { return Ok(None) };
        let kind = self.versions[chosen.version];
        let shown = Shown::as_is(kind, self.ctx.subresource, write);
        let request = self.asked.in_form(&shown, &[]);
        let (asked, namespace) = (request.describe(), namespace_of(&request));
        let variables = variables_of(chosen.policy, &request, &chosen.param, &asked, &namespace);
        let mut budget = Cost::new(limits::PER_OBJECT_COST);
        let made = run(&mutation.expression, &variables, &mut budget).map_err(|failure| match failure {
            Failure::Expression(why) => why,
            Failure::End => OUT_OF_BUDGET.to_owned(),
        })?;
        let made = cel::to_json(&made)?;
        let gvk = versions::gvk(self.ctx, kind);
        let changed = match mutation.patch_type {
            PatchType::JsonPatch => match patch::json(gvk, present, made.to_string().as_bytes()) {
                Ok(patched) => patched,
                Err(error) => {
                    let causes = error.status().details.as_ref().and_then(|details| details.causes.first());
                    let why = causes.map_or_else(|| error.to_string(), |cause| cause.message.clone());
                    return if why.ends_with("test failed") {
                        Ok(None)
                    } else {
                        Err(format!("JSON Patch: {why}"))
                    };
                }
            },
            PatchType::ApplyConfiguration => {
                let mut configuration = made;
                configuration["apiVersion"] = gvk.api_version().into();
                configuration["kind"] = gvk.kind.into();
                managed_fields::overlay(gvk, present, &configuration)
                    .map_err(|why| format!("error applying patch: {why}"))?
            }
        };
        let decoded = versions::decoded(self.ctx, kind, changed, FieldValidation::Strict);
        decoded.map(Some).map_err(|error| error.to_string())
    }
}
