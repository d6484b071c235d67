//! Completes `ipFamilyPolicy` and `ipFamilies` of a Service from the families that the cluster has (KEP-563).

use balsa_kinds::check::Errors;
use balsa_kinds::kinds::cluster_ips::{FAMILIES, SINGLE_STACK, family_of};
use balsa_kinds::walk::{child, entries, items, set, text};
use balsa_schema::error::FieldError;
use serde_json::{Value, json};

use super::address::held;

const POLICY: &str = "spec.ipFamilyPolicy";
const MISSING: &str = "not configured on this cluster";

/// Returns the families in the order of the addresses. The service is valid; `configured` has the primary family first.
pub(super) fn settle(service: &mut Value, configured: &[&'static str]) -> Result<Vec<&'static str>, Errors> {
    // Such a service has neither addresses nor pods, so its endpoints may be of any family.
    let is_manual =
        text(service, "/spec/clusterIP") == "None" && entries(service, "/spec/selector").next().is_none();
    let available = if is_manual { &FAMILIES[..] } else { configured };
    let policy = match text(service, "/spec/ipFamilyPolicy") {
        "" if is_manual => "RequireDualStack",
        "" => SINGLE_STACK,
        given => given,
    }
    .to_owned();
    let mut families = asked(service, &policy, available)?;
    require_available(&policy, &families, available)?;
    if families.is_empty() {
        families.extend(configured.first());
    }
    if policy != SINGLE_STACK {
        let other = available.iter().find(|family| !families.contains(family));
        families.extend(other);
    }
    let spec = child(service, "spec");
    set(spec, "ipFamilies", families.clone());
    set(spec, "ipFamilyPolicy", policy);
    Ok(families)
}

/// Returns the families that the service names, and then those of its further addresses.
fn asked(service: &Value, policy: &str, available: &[&str]) -> Result<Vec<&'static str>, Errors> {
    let mut errors = Errors::new();
    for (list, noun) in [("/spec/clusterIPs", "cluster IPs"), ("/spec/ipFamilies", "IP families")] {
        if policy == SINGLE_STACK && items(service, list).len() > 1 {
            let detail =
                format!("must be 'RequireDualStack' or 'PreferDualStack' when multiple {noun} are specified");
            errors.push(FieldError::invalid(POLICY, policy, detail));
        }
    }
    let named = items(service, "/spec/ipFamilies").iter();
    let mut families: Vec<_> =
        named.filter_map(|named| FAMILIES.into_iter().find(|family| named == family)).collect();
    let addresses = held(service);
    for family in addresses.iter().skip(families.len()).filter_map(|text| text.parse().ok()).map(family_of) {
        if !available.contains(&family) {
            let field = format!("spec.clusterIPs[{}]", families.len());
            errors.push(FieldError::invalid(field, json!(addresses), format!("{family} is {MISSING}")));
        }
        families.push(family);
    }
    if errors.is_empty() { Ok(families) } else { Err(errors) }
}

fn require_available(policy: &str, families: &[&str], available: &[&str]) -> Result<(), Errors> {
    let mut errors = Errors::new();
    if policy == "RequireDualStack" && available.len() < 2 {
        errors.push(FieldError::invalid(
            POLICY,
            policy,
            "this cluster is not configured for dual-stack services",
        ));
    }
    for (index, family) in families.iter().enumerate().filter(|(_, family)| !available.contains(family)) {
        errors.push(FieldError::invalid(format!("spec.ipFamilies[{index}]"), *family, MISSING));
    }
    if errors.is_empty() { Ok(()) } else { Err(errors) }
}
