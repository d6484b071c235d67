//! `AdmissionReview`: what a webhook is told, and what of its answer counts.

use balsa_kinds::walk::{entries, flag, items, text};
use balsa_schema::error::{ApiError, StatusDetails};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use crate::admission::request::Request;

const GROUP: &str = "admission.k8s.io";

/// One question.
pub(super) struct Review {
    /// `v1` or `v1beta1`.
    pub version: &'static str,
    pub uid: String,
    /// The webhook may change the object.
    pub changes: bool,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Answer {
    pub audit_annotations: Vec<(String, String)>,
    pub warnings: Vec<String>,
    /// A JSON patch with at least one operation.
    pub patch: Option<Vec<u8>>,
    is_allowed: bool,
    /// A `Status` that says why not.
    result: Value,
}

impl Review {
    pub fn question(&self, request: &Request<'_>) -> Value {
        let mut described = request.describe();
        described["uid"] = self.uid.as_str().into();
        described["object"] = request.object.cloned().unwrap_or_default();
        described["oldObject"] = request.old_object.cloned().unwrap_or_default();
        json!({"kind": "AdmissionReview", "apiVersion": self.api_version(), "request": described})
    }

    fn api_version(&self) -> String {
        format!("{GROUP}/{}", self.version)
    }

    /// Errors are the stock texts.
    pub fn answer(&self, mut review: Value) -> Result<Answer, String> {
        let said = (text(&review, "/apiVersion").to_owned(), text(&review, "/kind").to_owned());
        let Some(response) = review.get_mut("response").filter(|response| response.is_object()) else {
            return Err("webhook response was absent".to_owned());
        };
        require_types(response)?;
        // The older version was never strict about these.
        let is_strict = self.version == "v1";
        let uid = text(response, "/uid");
        if is_strict && uid != self.uid {
            return Err(format!("expected response.uid={:?}, got {uid:?}", self.uid));
        }
        if is_strict && (said.0 != self.api_version() || said.1 != "AdmissionReview") {
            return Err(format!(
                "expected webhook response of {}, Kind=AdmissionReview, got {}, Kind={}",
                self.api_version(),
                said.0,
                said.1
            ));
        }
        Ok(Answer {
            audit_annotations: entries(response, "/auditAnnotations")
                .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
                .collect(),
            warnings: items(response, "/warnings")
                .iter()
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
            patch: self.patch(response, is_strict)?,
            is_allowed: flag(response, "/allowed"),
            result: response["status"].take(),
        })
    }

    fn patch(&self, response: &Value, is_strict: bool) -> Result<Option<Vec<u8>>, String> {
        let patch = Some(text(response, "/patch")).filter(|patch| !patch.is_empty());
        let patch_type = response.get("patchType").and_then(Value::as_str);
        if is_strict {
            match (self.changes, patch, patch_type) {
                (false, Some(_), _) => return Err("validating webhook may not return response.patch".into()),
                (false, _, Some(_)) => {
                    return Err("validating webhook may not return response.patchType".into());
                }
                (true, Some(_), None) => {
                    return Err("webhook returned response.patch but not response.patchType".into());
                }
                (true, None, Some(_)) => {
                    return Err("webhook returned response.patchType but not response.patch".into());
                }
                (true, Some(_), Some("")) => {
                    return Err("webhook returned invalid response.patchType of \"\"".into());
                }
                _ => {}
            }
        }
        let Some(patch) = patch.filter(|_| self.changes) else { return Ok(None) };
        let undecodable = |why: String| format!("received undecodable patch in webhook response: {why}");
        let patch =
            STANDARD.decode(patch.replace(['\r', '\n'], "")).map_err(|why| undecodable(why.to_string()))?;
        // A denial stands whatever its patch holds: `failurePolicy: Ignore` must not turn it into a pass.
        if !flag(response, "/allowed") {
            return Ok(None);
        }
        // Go writes `null` for a nil slice.
        let operations: Option<Vec<Map<String, Value>>> =
            serde_json::from_slice(&patch).map_err(|why| undecodable(why.to_string()))?;
        if operations.is_none_or(|operations| operations.is_empty()) {
            return Ok(None);
        }
        match patch_type {
            Some(other) if is_strict && other != "JSONPatch" => {
                Err(format!("unsupported patch type {other:?}"))
            }
            _ => Ok(Some(patch)),
        }
    }
}

/// A member of another type makes the answer unusable, so the failure policy decides.
fn require_types(response: &Value) -> Result<(), String> {
    let is_text = |value: &Value| value.is_string() || value.is_null();
    let fits = |member: &str, value: &Value| match member {
        "uid" | "patch" | "patchType" => value.is_string(),
        "allowed" => value.is_boolean(),
        "status" => value.is_object(),
        "warnings" => value.as_array().is_some_and(|all| all.iter().all(is_text)),
        "auditAnnotations" => value.as_object().is_some_and(|all| all.values().all(is_text)),
        _ => true,
    };
    match entries(response, "").find(|(member, value)| !value.is_null() && !fits(member, value)) {
        Some((member, _)) => Err(format!("response.{member} has the wrong type")),
        None => Ok(()),
    }
}

impl Answer {
    /// The status that the client gets, if the webhook says no.
    pub fn refusal(&self, webhook: &str) -> Option<ApiError> {
        if self.is_allowed {
            return None;
        }
        let denied = format!("admission webhook {webhook:?} denied the request");
        let (message, reason) = (text(&self.result, "/message"), text(&self.result, "/reason"));
        let message = match (message, reason) {
            ("", "") => format!("{denied} without explanation"),
            ("", reason) => format!("{denied}: {reason}"),
            (message, _) => format!("{denied}: {message}"),
        };
        let code = self.result["code"].as_u64().and_then(|code| u16::try_from(code).ok());
        let code = code.filter(|code| (400..600).contains(code)).unwrap_or(400);
        let details: Option<StatusDetails> = serde_json::from_value(self.result["details"].clone()).ok();
        Some(ApiError::new(code, reason, message, details))
    }
}
