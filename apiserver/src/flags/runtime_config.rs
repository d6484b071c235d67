//! `--runtime-config KEY=true|false,…` chooses the alpha and beta kinds that are served. Stable kinds are always served,
//! except for those that were beta in release 0.1.
//!
//! The most specific key decides: `GROUP/VERSION/RESOURCE`, then `GROUP/VERSION`, then `api/alpha` or `api/beta`, then `api/all`.

use balsa_base::flags::kubernetes::Features;
use balsa_base::flags::value;
use balsa_kinds::kinds::{self, Kind, Kinds};

use crate::openapi::types::KIND_TYPES;

/// One part of the flag.
#[derive(Clone, Debug)]
pub struct Setting {
    key: String,
    is_on: bool,
}

/// For clap. A key without a value means true.
pub fn parse(part: &str) -> Result<Setting, String> {
    let (key, value) = part.split_once('=').unwrap_or((part, ""));
    let is_on = value.is_empty() || value::boolean(value.trim()).map_err(|_| "the value is true or false")?;
    let key = match key.trim() {
        // An empty flag asks for the defaults.
        "" => "api/ga",
        "v1" | "api/v1" => "/v1",
        key => key,
    };
    let named = || kinds::known().all().iter().filter(|kind| keys(kind).iter().any(|one| one == key));
    if !is_on && named().any(|kind| maturity(kind.stored()) == "ga") {
        return Err("stable APIs are always served; keep users from an API with RBAC".to_owned());
    }
    // To switch off a version that only stock has changes nothing.
    let is_harmless = !is_on && KIND_TYPES.iter().any(|kind| key.split('/').next() == Some(kind.group));
    if !is_harmless && named().next().is_none() {
        return Err(format!("there is no API {key} here; these can be switched on: {}", optional_versions()));
    }
    Ok(Setting { key: key.to_owned(), is_on })
}

/// The built-in kinds that a server with these flags serves.
pub fn served(settings: &[Setting], features: Features) -> Kinds {
    Kinds::new(
        kinds::known().all().iter().filter(|kind| is_served(kind, settings, features)).cloned().collect(),
    )
}

fn is_served(kind: &Kind, settings: &[Setting], features: Features) -> bool {
    let setting =
        |kind: &Kind| keys(kind).iter().find_map(|key| settings.iter().rfind(|setting| setting.key == *key));
    // The scheduler reads `v1beta1`, also in a cluster whose flags name only `v1alpha2`.
    let implied = || setting(kind.stored()).filter(|_| kind.group == "scheduling.k8s.io");
    let setting = setting(kind).or_else(implied);
    let is_wanted = setting.map_or(maturity(kind) == "ga", |setting| setting.is_on);
    let Some(gate) = kind.gate() else { return is_wanted };
    if is_wanted && setting.is_some() && !features.is_on(gate) {
        tracing::warn!("{} is not served without --feature-gates={}=true", keys(kind)[0], gate.name());
    }
    is_wanted && features.is_on(gate)
}

/// The keys that name a kind, the most specific first.
fn keys(kind: &Kind) -> [String; 4] {
    let version = format!("{}/{}", kind.group, kind.version);
    [format!("{version}/{}", kind.plural), version, format!("api/{}", maturity(kind)), "api/all".to_owned()]
}

fn maturity(kind: &Kind) -> &'static str {
    ["alpha", "beta"].into_iter().find(|word| kind.version.contains(word)).unwrap_or("ga")
}

fn optional_versions() -> String {
    let optional = kinds::known().all().iter().filter(|kind| maturity(kind) != "ga");
    let mut versions: Vec<String> = optional.map(|kind| kind.api_version()).collect();
    versions.dedup();
    versions.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_needs_its_most_specific_key_and_its_gate() {
        for (flag, gates, expected) in [
            ("", "GenericWorkload=true", ""),
            ("api/ga=true,api/v1,api/beta=false,batch/v2alpha1=false", "", ""),
            ("scheduling.k8s.io/v1alpha2=true", "", ""),
            ("scheduling.k8s.io/v1alpha2", "GenericWorkload=true", "podgroups workloads podgroups workloads"),
            ("scheduling.k8s.io/v1beta1", "GenericWorkload=true", "podgroups workloads"),
            (
                "scheduling.k8s.io/v1alpha2/workloads=false,scheduling.k8s.io/v1alpha2",
                "GenericWorkload=true",
                "podgroups podgroups",
            ),
            (
                "api/alpha=false,api/all=true",
                "ClusterTrustBundle=true",
                "clustertrustbundles podcertificaterequests devicetaintrules storageversionmigrations",
            ),
        ] {
            let settings: Vec<Setting> = flag.split(',').map(|part| parse(part).unwrap()).collect();
            let served = served(&settings, Features::of(gates));
            let added: Vec<&str> =
                served.all()[kinds::all().len()..].iter().map(|kind| &*kind.plural).collect();
            assert_eq!(added.join(" "), expected, "{flag}");
        }
    }
}
