//! Kinds that are questions: answered at once, never stored. Also bindings posted as objects, and tokens.

use balsa_kinds::meta;
use balsa_kinds::walk::text;
use balsa_schema::error::ApiError;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::admission::{self, Operation};
use crate::audit::Level;
use crate::authn;
use crate::operations::binding;
use crate::pipeline::{Api, Target, Writer, new_object};

/// Metadata that only the server sets. It is dropped from a review.
const SYSTEM_FIELDS: &[&str] = &[
    "uid",
    "selfLink",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "managedFields",
];

/// The HTTP code and the body of the answer.
pub async fn answer(
    api: &Api,
    target: &Target,
    writer: &Writer,
    mut object: Value,
) -> Result<(u16, Value), ApiError> {
    target.kind.default(&mut object);
    if target.kind.kind != "Binding" {
        new_object::settle_namespace(target, &mut object)?;
        meta::metadata_mut(&mut object).retain(|member, _| !SYSTEM_FIELDS.contains(&member.as_str()));
        let context = api.admission_context(Operation::Create, target, writer);
        object = api.admit_body(&context, &object).await?;
    }
    let user = &writer.user;
    let reviewed = match target.kind.kind.as_str() {
        "TokenReview" => api.authenticator.token_review(object).await?,
        "SelfSubjectReview" => {
            object["metadata"] = json!({ "creationTimestamp": meta::format_time(Timestamp::now()) });
            api.authenticator.self_subject_review(user, object)
        }
        "SubjectAccessReview" => api.authorizer.subject_access_review(object).await?,
        "SelfSubjectAccessReview" => api.authorizer.self_subject_access_review(user, object).await?,
        "LocalSubjectAccessReview" => {
            api.authorizer.local_subject_access_review(&target.namespace, object).await?
        }
        "SelfSubjectRulesReview" => api.authorizer.self_subject_rules_review(user, object)?,
        "Binding" => {
            new_object::settle_namespace(target, &mut object)?;
            // Policies and webhooks may name `bindings` or `pods/binding`, and this request is both.
            let bindings = target.named(&target.namespace, meta::text(&object, "name"));
            let context = api.admission_context(Operation::Create, &bindings, writer);
            let object = api.admit_body(&context, &object).await?;
            let pods = balsa_kinds::kinds::lookup("", "v1", "pods").ok_or_else(ApiError::unknown_resource)?;
            let pod = Target { kind: pods.clone(), subresource: "binding".into(), ..target.clone() };
            let pod = pod.named(&target.namespace, meta::text(&object, "name"));
            binding::bind(api, &pod, writer, &object).await?;
            let mut status = balsa_schema::error::Status::success(None);
            status.code = 201;
            return Ok((201, serde_json::to_value(status).map_err(ApiError::internal)?));
        }
        _ => return Err(ApiError::method_not_allowed()),
    };
    Ok((201, reviewed))
}

/// `serviceaccounts/token`.
pub async fn token(
    api: &Api,
    target: &Target,
    writer: &Writer,
    mut request: Value,
) -> Result<Value, ApiError> {
    new_object::settle_namespace(target, &mut request)?;
    // The account and the bound object are read from the cache, and may have been created a moment ago.
    api.catch_up(target).await?;
    let context = api.admission_context(Operation::Create, target, writer);
    admission::admit_token(&context, &api.authorizer, &request).await?;
    let request = api.admit_body(&context, &request).await?;
    let asked = request["spec"]["expirationSeconds"].as_i64();
    let issued =
        api.authenticator.create_token(&target.namespace, &target.name, request, Timestamp::now())?;
    if let (Some(asked), Some(granted)) = (asked, issued["spec"]["expirationSeconds"].as_i64())
        && granted < asked
    {
        writer
            .warnings
            .add(&format!("requested expiration of {asked} seconds shortened to {granted} seconds"));
    }
    if writer.audit.records(Level::Metadata) {
        // As `credential-id` names the token when it is used.
        let id = authn::id_of(text(&issued, "/status/token")).unwrap_or_default();
        writer.audit.annotate("authentication.kubernetes.io/issued-credential-id", format!("JTI={id}"));
    }
    Ok(issued)
}
