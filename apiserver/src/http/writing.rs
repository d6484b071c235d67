//! REST writes: create, update, patch, delete and the subresources that are written to.

use balsa_base::flags::kubernetes::Gate;
use balsa_kinds::kinds::Kind;
use balsa_schema::FieldValidation;
use balsa_schema::error::{ApiError, FieldError, GroupKind, Status, StatusDetails};
use balsa_schema::managed_fields::apply_body;
use http::header::{CONTENT_TYPE, WARNING};
use http::{HeaderValue, StatusCode};
use serde_json::Value;

use super::resource::Request;
use super::{lists, reading, render};
use crate::body::Answer;
use crate::limits;
use crate::negotiate::{Wanted, accepts_gzip};
use crate::operations::patch::{self, Patch, PatchType};
use crate::operations::{
    apply, binding, create, delete, delete_collection, delete_unreadable, eviction, finalize, list, reviews,
    scale, update,
};
use crate::pipeline::body::of_subresource;
use crate::pipeline::{Api, Target, Writer};
use crate::request::{DeleteOptions, Preconditions};

pub(crate) const PATCH_TYPES: &[&str] = &[
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];

/// Resources whose deletion answers with the object instead of a Status, as in kube-apiserver.
const RETURNED_WHEN_DELETED: &[(&str, &[&str])] = &[
    (
        "",
        &[
            "namespaces",
            "persistentvolumeclaims",
            "persistentvolumes",
            "pods",
            "podtemplates",
            "resourcequotas",
            "serviceaccounts",
            "services",
        ],
    ),
    (
        "resource.k8s.io",
        &[
            "deviceclasses",
            "devicetaintrules",
            "resourceclaims",
            "resourceclaimtemplates",
            "resourcepoolstatusrequests",
            "resourceslices",
        ],
    ),
    (
        "storage.k8s.io",
        &["csidrivers", "csinodes", "storageclasses", "volumeattachments", "volumeattributesclasses"],
    ),
];

pub async fn create(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let writer = writer(request)?;
    match target.subresource.as_str() {
        "" => {}
        "binding" => return Box::pin(bind(api, target, &writer, request, wanted)).await,
        "eviction" => return Box::pin(evict(api, target, &writer, request, wanted)).await,
        "token" => return Box::pin(token(api, target, &writer, request, wanted)).await,
        _ => return Err(ApiError::method_not_allowed()),
    }
    let object = decoded(&target.kind, request)?;
    if target.kind.prefix().is_none() {
        let (code, value) = Box::pin(reviews::answer(api, target, &writer, object)).await?;
        let code = StatusCode::from_u16(code).unwrap_or(StatusCode::CREATED);
        return render::value_answer(code, wanted, &value);
    }
    let made = create::create(api, target, &writer, object).await?;
    render::object_answer(StatusCode::CREATED, &target.kind, wanted, &made)
}

async fn bind(
    api: &Api,
    target: &Target,
    writer: &Writer,
    request: &Request,
    wanted: Wanted,
) -> Result<Answer, ApiError> {
    let binding = plain(request, "Binding")?;
    binding::bind(api, target, writer, &binding).await?;
    created_status(wanted)
}

async fn evict(
    api: &Api,
    target: &Target,
    writer: &Writer,
    request: &Request,
    wanted: Wanted,
) -> Result<Answer, ApiError> {
    let eviction = plain(request, "Eviction")?;
    eviction::evict(api, target, writer, &eviction).await?;
    created_status(wanted)
}

async fn token(
    api: &Api,
    target: &Target,
    writer: &Writer,
    request: &Request,
    wanted: Wanted,
) -> Result<Answer, ApiError> {
    let wish = plain(request, "TokenRequest")?;
    let issued = reviews::token(api, target, writer, wish).await?;
    render::value_answer(StatusCode::CREATED, wanted, &issued)
}

fn created_status(wanted: Wanted) -> Result<Answer, ApiError> {
    let mut status = Status::success(None);
    status.code = 201;
    render::status(wanted.encoding, &status)
}

pub async fn update(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let writer = writer(request)?;
    if target.subresource == "scale" {
        let wish = plain(request, "Scale")?;
        let value = Box::pin(scale::update(api, target, &writer, &wish)).await?;
        return render::value_answer(StatusCode::OK, wanted, &value);
    }
    let object = decoded(&target.kind, request)?;
    let (code, object) = if target.subresource == "finalize" {
        (StatusCode::OK, Box::pin(finalize::finalize(api, target, &writer, &object)).await?)
    } else {
        let written = update::update(api, target, &writer, object).await?;
        (if written.created { StatusCode::CREATED } else { StatusCode::OK }, written.object)
    };
    render::object_answer(code, &target.kind, wanted, &object)
}

pub async fn patch(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let mut writer = writer(request)?;
    let content_type = content_type(request);
    if content_type == "application/apply-patch+yaml" {
        return Box::pin(apply_patch(api, target, &mut writer, request, wanted)).await;
    }
    if request.query.find("force").is_some() {
        return Err(force_without_apply());
    }
    let patch_type = match content_type {
        "application/json-patch+json" => PatchType::Json,
        "application/merge-patch+json" => PatchType::Merge,
        "application/strategic-merge-patch+json" => PatchType::Strategic,
        _ => return Err(ApiError::unsupported_media_type(PATCH_TYPES)),
    };
    let patch = Patch { patch_type, body: &request.body, validation: validation(request)? };
    if target.subresource == "scale" {
        let value = scale::patch(api, target, &writer, &patch).await?;
        return render::value_answer(StatusCode::OK, wanted, &value);
    }
    let (object, warnings) = patch::patch(api, target, &writer, &patch)
        .await
        .map_err(|error| update::as_immutable_uid(target, error))?;
    request.warn_of(&warnings);
    render::object_answer(StatusCode::OK, &target.kind, wanted, &object)
}

pub(crate) fn force_without_apply() -> ApiError {
    let error = FieldError::forbidden("force", "may not be specified for non-apply patch");
    ApiError::invalid(&GroupKind::new("meta.k8s.io", "PatchOptions"), "", vec![error])
}

async fn apply_patch(
    api: &Api,
    target: &Target,
    writer: &mut Writer,
    request: &Request,
    wanted: Wanted,
) -> Result<Answer, ApiError> {
    let manager = request.query.text("fieldManager");
    if manager.is_empty() {
        let error = FieldError::required("fieldManager", "is required for apply patch");
        return Err(ApiError::invalid(&GroupKind::new("meta.k8s.io", "PatchOptions"), "", vec![error]));
    }
    let validation = validation(request)?;
    let (object, mut warnings) = apply_body(&request.body, validation)?;
    warnings.extend((target.kind.hooks.warnings)(&object));
    request.warn_of(&warnings);
    let wish = apply::Apply { object, force: request.query.flag("force") };
    let written = apply::apply(api, target, writer, wish)
        .await
        .map_err(|error| update::as_immutable_uid(target, error))?;
    if target.subresource == "scale" {
        let value = scale::view(target, &written.object.value())?;
        return render::value_answer(StatusCode::OK, wanted, &value);
    }
    let code = if written.created { StatusCode::CREATED } else { StatusCode::OK };
    render::object_answer(code, &target.kind, wanted, &written.object)
}

pub async fn delete(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    if !target.subresource.is_empty() {
        return Err(ApiError::method_not_allowed());
    }
    let wanted = request.wanted(&target.kind)?;
    let options = delete_options(request)?;
    let mut writer = writer(request)?;
    writer.dry_run |= !options.dry_run.is_empty();
    if ignores_read_errors(api, request)? {
        Box::pin(delete_unreadable::delete(api, target, &writer, &options)).await?;
        return render::status(wanted.encoding, &success(target, ""));
    }
    warn_of_orphans(target, &options, request);
    let deleted = delete::delete(api, target, &writer, &options).await?;
    let is_returned = RETURNED_WHEN_DELETED
        .iter()
        .any(|(group, plurals)| plurals.iter().any(|plural| target.kind.is(group, plural)))
        && !(target.kind.plural == "devicetaintrules" && target.kind.version == "v1");
    if deleted.gone && !is_returned {
        return render::status(wanted.encoding, &success(target, &deleted.object.uid));
    }
    // kube-apiserver answers 202 only to this deprecated option.
    let waits = !deleted.gone && options.orphan_dependents == Some(false);
    let code = if waits { StatusCode::ACCEPTED } else { StatusCode::OK };
    render::object_answer(code, &target.kind, wanted, &deleted.object)
}

fn warn_of_orphans(target: &Target, options: &DeleteOptions, request: &Request) {
    if target.kind.is("batch", "jobs") && options.policy().is_none() {
        request.warnings.add(
            "child pods are preserved by default when jobs are deleted; set propagationPolicy=Background to remove them \
             or set propagationPolicy=Orphan to suppress this warning",
        );
    }
}

fn success(target: &Target, uid: &str) -> Status {
    Status::success(Some(StatusDetails {
        name: target.name.clone(),
        group: target.kind.group.to_string(),
        kind: target.kind.plural.to_string(),
        uid: uid.to_owned(),
        ..Default::default()
    }))
}

pub async fn delete_collection(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let options = delete_options(request)?;
    let mut writer = writer(request)?;
    writer.dry_run |= !options.dry_run.is_empty();
    let selection = reading::selection(target, &request.query)?;
    let page = reading::list_options(&request.query)?;
    options.check()?;
    if ignores_read_errors(api, request)? {
        return Err(delete_unreadable::refusal(
            "is not allowed with DELETECOLLECTION, try again after removing the option",
        ));
    }
    warn_of_orphans(target, &options, request);
    let listed = list::list(api, target, &selection, &page).await?;
    let listed = delete_collection::delete_listed(api, target, &writer, listed, &options).await?;
    lists::list_answer(&target.kind, wanted, listed, accepts_gzip(&request.headers))
}

fn ignores_read_errors(api: &Api, request: &Request) -> Result<bool, ApiError> {
    let is_asked = if request.body.is_empty() {
        request.query.optional_flag(delete_unreadable::OPTION) == Some(true)
    } else {
        let json = crate::pipeline::body::as_json(&request.body, content_type(request))?;
        serde_json::from_slice(&json).is_ok_and(|asked: delete_unreadable::Asked| asked.is_set)
    };
    Ok(is_asked && api.features.is_on(Gate::AllowUnsafeMalformedObjectDeletion))
}

/// The body wins over the query.
fn delete_options(request: &Request) -> Result<DeleteOptions, ApiError> {
    let query = &request.query;
    if !request.body.is_empty() {
        return DeleteOptions::parse(&crate::pipeline::body::as_json(&request.body, content_type(request))?);
    }
    let given = |name| query.find(name).filter(|value| !value.is_empty()).map(str::to_owned);
    Ok(DeleteOptions {
        preconditions: Preconditions { uid: given("uid"), resource_version: given("resourceVersion") },
        grace_period_seconds: query.number("gracePeriodSeconds")?,
        orphan_dependents: query.optional_flag("orphanDependents"),
        propagation_policy: query.find("propagationPolicy").map(str::to_owned),
        ..Default::default()
    })
}

fn writer(request: &Request) -> Result<Writer, ApiError> {
    let mut dry_run = false;
    for value in request.query.all("dryRun").filter(|value| !value.is_empty()) {
        if value != "All" {
            let error = FieldError::not_supported("dryRun", value, &["All"]);
            return Err(ApiError::invalid(&GroupKind::new("meta.k8s.io", "CreateOptions"), "", vec![error]));
        }
        dry_run = true;
    }
    let named = request.query.text("fieldManager");
    check_manager(&request.info.verb, named)?;
    let manager = if named.is_empty() { product_of(request.user_agent()) } else { named.to_owned() };
    let sent = request.query.text("fieldValidation");
    Ok(Writer {
        user: request.user.clone(),
        manager,
        is_named: !named.is_empty(),
        validation: ["Ignore", "Strict", "Warn"].into_iter().find(|word| *word == sent).unwrap_or_default(),
        dry_run,
        warnings: request.warnings.clone(),
        audit: request.audit.clone(),
        is_own: false,
    })
}

/// The name is stored in the object's managed fields.
pub(crate) fn check_manager(verb: &str, name: &str) -> Result<(), ApiError> {
    let options = match verb {
        "create" => "CreateOptions",
        "update" => "UpdateOptions",
        "patch" => "PatchOptions",
        _ => return Ok(()),
    };
    let error = if name.len() > limits::FIELD_MANAGER_BYTES {
        FieldError::too_long("fieldManager", limits::FIELD_MANAGER_BYTES)
    } else if let Some((at, letter)) = name.char_indices().find(|(_, letter)| letter.is_control()) {
        let why = format!("invalid character U+{:04X} (at position {at})", u32::from(letter));
        FieldError::invalid("fieldManager", name, why)
    } else {
        return Ok(());
    };
    Err(ApiError::invalid(&GroupKind::new("meta.k8s.io", options), "", vec![error]))
}

/// `kubectl` of `kubectl/v1.32.0 (linux/amd64) …`; what managedFields names without `fieldManager`.
pub fn product_of(user_agent: &str) -> String {
    let product = user_agent.split('/').next().unwrap_or_default();
    let mut name = String::new();
    for letter in product.chars().filter(|letter| !letter.is_control()) {
        if name.len() + letter.len_utf8() > limits::FIELD_MANAGER_BYTES {
            break;
        }
        name.push(letter);
    }
    if name.is_empty() { "unknown".to_owned() } else { name }
}

fn decoded(kind: &Kind, request: &Request) -> Result<Value, ApiError> {
    let decoded =
        crate::pipeline::body::decode(kind, &request.body, content_type(request), validation(request)?)?;
    request.warn_of(&decoded.warnings);
    Ok(decoded.object)
}

/// The body of a subresource that has a kind of its own.
fn plain(request: &Request, kind: &str) -> Result<Value, ApiError> {
    let decoded = of_subresource(&request.body, content_type(request), kind, validation(request)?)?;
    request.warn_of(&decoded.warnings);
    Ok(decoded.object)
}

/// Without parameters; JSON if unset.
pub fn content_type(request: &Request) -> &str {
    let value =
        request.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or("application/json");
    value.split(';').next().unwrap_or_default().trim()
}

fn validation(request: &Request) -> Result<FieldValidation, ApiError> {
    match request.query.text("fieldValidation") {
        "" | "Warn" => Ok(FieldValidation::Warn),
        "Ignore" => Ok(FieldValidation::Ignore),
        "Strict" => Ok(FieldValidation::Strict),
        other => {
            let error = FieldError::not_supported("fieldValidation", other, &["Ignore", "Strict", "Warn"]);
            Err(ApiError::invalid(&GroupKind::new("meta.k8s.io", "CreateOptions"), "", vec![error]))
        }
    }
}

/// Adds the header `Warning: 299 - "…"`.
pub fn warn(answer: &mut Answer, text: &str) {
    let escaped = text.replace('\\', "\\\\").replace('"', "\\\"");
    if let Ok(value) = HeaderValue::from_str(&format!("299 - \"{escaped}\"")) {
        answer.headers_mut().append(WARNING, value);
    }
}

/// The scale of a GET.
pub async fn get_scale(api: &Api, target: &Target, request: &Request) -> Result<Answer, ApiError> {
    let wanted = request.wanted(&target.kind)?;
    let value: Value = scale::get(api, target).await?;
    render::value_answer(StatusCode::OK, wanted, &value)
}
