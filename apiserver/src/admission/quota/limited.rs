//! `limitedResources`: resources and scopes that a namespace may use only if one of its quotas covers them.

use balsa_kinds::walk::items;
use balsa_machinery::quota::{Amounts, Measured, amount_of, measure};
use balsa_schema::error::{ApiError, GroupResource};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Write;
use super::plan::{Cluster, quotas, resource_of};

/// The content of a `ResourceQuotaConfiguration`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Limited {
    #[serde(default)]
    limited_resources: Vec<Rule>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Rule {
    #[serde(default)]
    api_group: String,
    resource: String,
    /// An amount needs a quota if its name contains one of these.
    #[serde(default)]
    match_contains: Vec<String>,
    #[serde(default)]
    match_scopes: Vec<Scope>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Scope {
    scope_name: String,
    #[serde(default)]
    operator: String,
    #[serde(default)]
    values: Vec<String>,
}

impl Limited {
    pub(super) fn concerns(&self, write: &Write<'_>) -> bool {
        self.rules(write).next().is_some()
    }

    fn rules(&self, write: &Write<'_>) -> impl Iterator<Item = &Rule> {
        self.limited_resources.iter().filter(|rule| write.kind.is(&rule.api_group, &rule.resource))
    }

    /// Refuses a write that uses more than before while no quota covers a limited amount or scope of it.
    pub(super) fn check(&self, cluster: &Cluster<'_>, write: &Write<'_>) -> Result<(), ApiError> {
        let resource = resource_of(write.kind);
        let new = measure(resource, write.new, cluster.now);
        let used = usage(&new);
        let before = write.old.map(|old| usage(&measure(resource, old, cluster.now))).unwrap_or_default();
        if used.iter().all(|(name, amount)| *amount <= amount_of(&before, name)) {
            return Ok(());
        }
        let forbid = |why: String| {
            Err(ApiError::forbidden(&GroupResource::new(resource.group, resource.plural), write.name, &why))
        };
        let quotas: Vec<Value> = quotas(cluster)?.iter().map(|quota| quota.value()).collect();

        let is_limited = |name: &&str| {
            self.rules(write).flat_map(|rule| &rule.match_contains).any(|part| name.contains(part))
        };
        let is_covered = |name: &str| {
            quotas
                .iter()
                .any(|quota| quota["spec"]["hard"].get(name).is_some() && new.counted_by(quota).is_some())
        };
        let names = used.iter().filter(|(_, amount)| !amount.is_zero()).map(|(name, _)| name.as_str());
        let names: Vec<&str> = names.filter(is_limited).filter(|name| !is_covered(name)).collect();
        if !names.is_empty() {
            return forbid(format!("insufficient quota to consume: {}", names.join(",")));
        }

        let covered: Vec<Value> =
            quotas.iter().flat_map(scopes_of).filter(|scope| is_in(&new, scope)).collect();
        let scopes: Vec<String> = self
            .rules(write)
            .flat_map(|rule| &rule.match_scopes)
            .filter(|scope| is_in(&new, &json!(scope)))
            .filter(|scope| !covered.iter().any(|other| other["scopeName"] == scope.scope_name))
            .map(|scope| format!("{{{} {} [{}]}}", scope.scope_name, scope.operator, scope.values.join(" ")))
            .collect();
        if !scopes.is_empty() {
            return forbid(format!("insufficient quota to match these scopes: [{}]", scopes.join(" ")));
        }
        Ok(())
    }
}

/// A quota without scopes counts everything.
fn usage(object: &Measured) -> Amounts {
    object.counted_by(&Value::Null).cloned().unwrap_or_default()
}

fn is_in(object: &Measured, scope: &Value) -> bool {
    object.counted_by(&json!({"spec": {"scopeSelector": {"matchExpressions": [scope]}}})).is_some()
}

fn scopes_of(quota: &Value) -> impl Iterator<Item = Value> {
    let plain =
        items(quota, "/spec/scopes").iter().map(|name| json!({"scopeName": name, "operator": "Exists"}));
    plain.chain(items(quota, "/spec/scopeSelector/matchExpressions").iter().cloned())
}
