//! Conversion between the versions of a definition.

use std::collections::BTreeSet;

use balsa_machinery::names;
use balsa_schema::error::FieldError;
use base64::Engine as _;
use serde_json::{Value, json};
use x509_parser::pem::Pem;

use super::Errors;
use super::versions::Leniency;
use crate::client_config;
use crate::walk::{flag, items, text};

/// Versions of ConversionReview that the server speaks.
pub const REVIEWS: [&str; 2] = ["v1", "v1beta1"];

const CLIENT: &str = "spec.conversion.webhookClientConfig";

pub(super) fn validate(spec: &Value, leniency: &Leniency, errors: &mut Errors) {
    let conversion = &spec["conversion"];
    if !conversion.is_object() {
        return;
    }
    if flag(spec, "/preserveUnknownFields") && conversion["strategy"] != "None" {
        let detail = "must be None if spec.preserveUnknownFields is true";
        errors.push(FieldError::invalid("spec.conversion.strategy", text(conversion, "/strategy"), detail));
    }
    let client = conversion.pointer("/webhook/clientConfig").filter(|client| client.is_object());
    match text(conversion, "/strategy") {
        "Webhook" => {
            match client {
                Some(client) => webhook(client, leniency, errors),
                None => errors.push(FieldError::required(CLIENT, "required when strategy is set to Webhook")),
            }
            reviews(conversion, leniency, errors);
        }
        strategy => {
            const STRATEGIES: &[&str] = &["None", "Webhook"];
            match strategy {
                "" => errors.push(FieldError::required("spec.conversion.strategy", "")),
                "None" => {}
                other => {
                    errors.push(FieldError::not_supported("spec.conversion.strategy", other, STRATEGIES))
                }
            }
            let detail = "should not be set when strategy is not set to Webhook";
            if client.is_some() {
                errors.push(FieldError::forbidden(CLIENT, detail));
            }
            if !items(conversion, "/webhook/conversionReviewVersions").is_empty() {
                errors.push(FieldError::forbidden("spec.conversion.conversionReviewVersions", detail));
            }
        }
    }
}

fn webhook(client: &Value, leniency: &Leniency, errors: &mut Errors) {
    client_config::validate(client, CLIENT, errors);
    if !leniency.ca_bundle && !is_ca_bundle(client) {
        let detail = "unable to load root certificates: unable to parse bytes as PEM block";
        errors.push(FieldError::invalid(format!("{CLIENT}.caBundle"), client["caBundle"].clone(), detail));
    }
}

/// Certificates in PEM, or nothing.
pub(super) fn is_ca_bundle(client: &Value) -> bool {
    let bundle = text(client, "/caBundle");
    let Ok(bundle) = base64::engine::general_purpose::STANDARD.decode(bundle) else { return false };
    let is_certificate = |block: Pem| block.label == "CERTIFICATE" && block.parse_x509().is_ok();
    bundle.is_empty() || Pem::iter_from_buffer(&bundle).flatten().any(is_certificate)
}

fn reviews(conversion: &Value, leniency: &Leniency, errors: &mut Errors) {
    const PATH: &str = "spec.conversion.conversionReviewVersions";
    let versions = items(conversion, "/webhook/conversionReviewVersions");
    let versions: Vec<&str> = versions.iter().filter_map(Value::as_str).collect();
    if versions.is_empty() {
        return errors.push(FieldError::required(PATH, ""));
    }
    let mut seen = BTreeSet::new();
    for (at, version) in versions.iter().enumerate() {
        let mut refuse =
            |why: String| errors.push(FieldError::invalid(format!("{PATH}[{at}]"), *version, why));
        if seen.insert(version) {
            names::dns_label_1035(version).into_iter().for_each(refuse);
        } else {
            refuse("duplicate version".to_owned());
        }
    }
    if !leniency.review_versions && !versions.iter().any(|version| REVIEWS.contains(version)) {
        let detail = format!("must include at least one of {}", REVIEWS.join(", "));
        errors.push(FieldError::invalid(PATH, json!(versions), detail));
    }
}
