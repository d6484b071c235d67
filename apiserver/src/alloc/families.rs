//! Completes `ipFamilyPolicy` and `ipFamilies` of a Service from the families that the cluster has (KEP-563).

use serde_json::{Value, json};

use super::address::held;
use crate::error::FieldError;
use crate::kinds::cluster_ips::{FAMILIES, SINGLE_STACK, family_of};
use crate::kinds::walk::{child, entries, items, set, text};

/// Returns the families in the order of the addresses. The service is valid; `configured` has the primary family first.
pub(super) fn settle(
    service: &mut Value,
    configured: &[&'static str],
) -> Result<Vec<&'static str>, FieldError> {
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
    if let Some(detail) = objection(&policy, service, available) {
        return Err(FieldError::invalid("spec.ipFamilyPolicy", policy, detail));
    }
    let mut families = asked(service, available)?;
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

fn objection(policy: &str, service: &Value, available: &[&str]) -> Option<String> {
    let doubled = match policy {
        "RequireDualStack" if available.len() < 2 => {
            return Some("this cluster is not configured for dual-stack services".to_owned());
        }
        SINGLE_STACK if items(service, "/spec/clusterIPs").len() > 1 => "cluster IPs",
        SINGLE_STACK if items(service, "/spec/ipFamilies").len() > 1 => "IP families",
        _ => return None,
    };
    Some(format!("must be 'RequireDualStack' or 'PreferDualStack' when multiple {doubled} are specified"))
}

/// The families that the service names, and then those of its further addresses.
fn asked(service: &Value, available: &[&'static str]) -> Result<Vec<&'static str>, FieldError> {
    const MISSING: &str = "not configured on this cluster";
    let mut families = Vec::new();
    for (index, named) in items(service, "/spec/ipFamilies").iter().enumerate() {
        let known = available.iter().copied().find(|family| named == family);
        families.push(known.ok_or_else(|| {
            FieldError::invalid(format!("spec.ipFamilies[{index}]"), named.clone(), MISSING)
        })?);
    }
    let addresses = held(service);
    for family in addresses.iter().skip(families.len()).filter_map(|text| text.parse().ok()).map(family_of) {
        if !available.contains(&family) {
            let field = format!("spec.clusterIPs[{}]", families.len());
            return Err(FieldError::invalid(field, json!(addresses), format!("{family} is {MISSING}")));
        }
        families.push(family);
    }
    Ok(families)
}
