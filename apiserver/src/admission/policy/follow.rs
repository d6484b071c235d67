//! The plugin `ValidatingAdmissionPolicy`: follows policies and bindings in the cache, and puts each write before them.
//!
//! In: a write that is valid and complete, in the form in which it is admitted. Out: nothing, or the stock refusal; warnings go to
//! the client, audit annotations to the log. Where there are no policies, a write costs a look at two versions.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use balsa_cel as cel;
use balsa_kinds::kinds::Kind;
use balsa_schema::error::{ApiError, StatusCause};
use futures::FutureExt;
use serde_json::Value;

use super::{Choice, Denial, Params, Policies, judge};
use crate::admission::followed::Followed;
use crate::admission::request::{Asked, Shown, Write};
use crate::admission::{AdmissionContext, versions};
use crate::authz::Authorizer;
use crate::cache::Reader;
use crate::registry::Registry;

const FOLLOWED: [&str; 2] = ["validatingadmissionpolicies", "validatingadmissionpolicybindings"];

pub struct FollowedPolicies(Followed<Policies, 2>);

impl Default for FollowedPolicies {
    fn default() -> FollowedPolicies {
        FollowedPolicies(Followed::new(FOLLOWED, |[policies, bindings]| Policies::new(&policies, &bindings)))
    }
}

impl FollowedPolicies {
    /// As `check`, but fails where a conversion webhook has to be called.
    #[deprecated(note = "use `Api::judge`, which can call conversion webhooks")]
    pub fn judge(
        &self,
        ctx: &AdmissionContext<'_>,
        authorizer: &Authorizer,
        registry: &Registry,
        write: Write<'_>,
    ) -> Result<(), ApiError> {
        without_waiting(self.check(ctx, authorizer, registry, write))
    }

    pub(crate) async fn check(
        &self,
        ctx: &AdmissionContext<'_>,
        authorizer: &Authorizer,
        registry: &Registry,
        write: Write<'_>,
    ) -> Result<(), ApiError> {
        let policies = self.0.current(ctx)?;
        if policies.is_empty() {
            return Ok(());
        }
        let (kinds, asked) = (versions::equivalents(ctx, registry), Asked::new(ctx, authorizer)?);
        let cluster = Cluster { registry, reader: ctx.reader };
        let mut choices =
            cel::aside(|| asked.matching(&kinds, write, |request| policies.choose(request, &cluster)));
        Box::pin(cluster.convert_params(&mut choices)).await;
        let shown = Box::pin(convert_objects(ctx, &kinds, write, &mut choices)).await;
        let findings = cel::aside(|| judge(&choices, |version| asked.in_form(&shown[&version], &[])));
        findings.warnings.iter().for_each(|text| ctx.warnings.add(text));
        findings.audit_annotations.iter().for_each(|(annotation, value)| ctx.annotate(annotation, value));
        findings.denied.map_or(Ok(()), |denial| Err(refusal(ctx, denial)))
    }
}

pub(super) fn without_waiting(work: impl Future<Output = Result<(), ApiError>>) -> Result<(), ApiError> {
    work.now_or_never().unwrap_or_else(|| Err(ApiError::internal("a policy needs a conversion webhook")))
}

/// The objects in each version that a policy has chosen. If a conversion fails, the failure policy decides.
async fn convert_objects<'a>(
    ctx: &AdmissionContext<'_>,
    kinds: &[&'a Kind],
    write: Write<'a>,
    choices: &mut [Choice<'_>],
) -> BTreeMap<usize, Shown<'a>> {
    let mut converted = BTreeMap::new();
    for choice in choices {
        let Ok(chosen) = choice else { continue };
        let outcome = match converted.entry(chosen.version) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Shown::new(kinds[chosen.version], ctx, write).await),
        };
        if let Err(error) = outcome {
            *choice = Err(chosen.misfit(format!("failed to convert object version: {error}")));
        }
    }
    converted.into_iter().filter_map(|(version, shown)| Some((version, shown.ok()?))).collect()
}

/// The stock refusal: a 403 by its words, with the reason that the policy gives.
fn refusal(ctx: &AdmissionContext<'_>, denial: Denial) -> ApiError {
    let code = match denial.reason.as_str() {
        "Unauthorized" => 401,
        "Forbidden" => 403,
        "RequestEntityTooLarge" => 413,
        _ => 422,
    };
    let forbidden = ctx.forbidden(&denial.message);
    let status = forbidden.status();
    let cause = StatusCause { message: denial.message, ..StatusCause::default() };
    ApiError::new(code, &denial.reason, &*status.message, status.details.clone()).with_causes(vec![cause])
}

/// Where parameters are found.
pub(super) struct Cluster<'a> {
    pub registry: &'a Registry,
    pub reader: &'a dyn Reader,
}

impl Cluster<'_> {
    fn kind(&self, api_version: &str, kind: &str) -> Option<&Kind> {
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let found = self.registry.kinds.lookup_kind(group, version, kind)?;
        found.prefix().is_some().then_some(found)
    }

    /// Converts the chosen parameters from their stored version to that of `paramKind`.
    pub(super) async fn convert_params(&self, choices: &mut [Choice<'_>]) {
        for choice in choices {
            let Ok(chosen) = choice else { continue };
            let named = chosen.policy.param_kind.as_ref().filter(|_| !chosen.param.is_null());
            let Some(kind) = named.and_then(|(api_version, kind)| self.kind(api_version, kind)) else {
                continue;
            };
            match versions::in_version(self.reader, kind, Cow::Owned(chosen.param.take())).await {
                Ok(param) => chosen.param = param.into_owned(),
                Err(error) => *choice = Err(chosen.misfit(format!("failed to convert params: {error}"))),
            }
        }
    }
}

impl Params for Cluster<'_> {
    fn is_namespaced(&self, api_version: &str, kind: &str) -> Option<bool> {
        self.kind(api_version, kind).map(|kind| kind.namespaced)
    }

    fn list(&self, api_version: &str, kind: &str, namespace: &str) -> Result<Vec<Value>, String> {
        let Some(kind) = self.kind(api_version, kind) else { return Ok(Vec::new()) };
        self.reader.complete(kind).map_err(|error| error.to_string())?;
        Ok(self.reader.objects(kind, namespace).iter().map(|object| object.value()).collect())
    }
}
