//! `ConversionReview`: what a conversion webhook is asked, and what of its answer is taken.
//!
//! A webhook converts everything but metadata, of which it may change labels and annotations.

use balsa_kinds::kinds::{Kind, validate_metadata};
use balsa_kinds::walk::text;
use serde_json::{Value, json};

const GROUP: &str = "apiextensions.k8s.io";

/// One call: objects that are to become objects of `kind`.
pub(super) struct Review<'a> {
    /// `v1` or `v1beta1`.
    pub version: &'a str,
    pub uid: String,
    pub kind: &'a Kind,
    pub objects: &'a [Value],
}

impl Review<'_> {
    pub(super) fn request(&self) -> Value {
        json!({
            "kind": "ConversionReview", "apiVersion": format!("{GROUP}/{}", self.version),
            "request": {
                "uid": self.uid, "desiredAPIVersion": self.kind.api_version(), "objects": self.objects,
            },
        })
    }

    /// The converted objects, in the order of the request. Errors are the stock texts.
    pub(super) fn converted(&self, mut answer: Value) -> Result<Vec<Value>, String> {
        let objects = self.objects_of(&mut answer).map_err(|why| format!("failed: {why}"))?;
        if objects.len() != self.objects.len() {
            return Err(format!("returned {} objects, expected {}", objects.len(), self.objects.len()));
        }
        let pairs = self.objects.iter().zip(objects).enumerate();
        pairs
            .map(|(at, (original, converted))| {
                let checked = self.checked(original, converted);
                checked.map_err(|why| format!("returned invalid converted object at index {at}: {why}"))
            })
            .collect()
    }

    fn objects_of(&self, answer: &mut Value) -> Result<Vec<Value>, String> {
        // The older version was never strict about these.
        let is_strict = self.version == "v1";
        let (said, kind) = (text(answer, "/apiVersion"), text(answer, "/kind"));
        if is_strict && (said != "apiextensions.k8s.io/v1" || kind != "ConversionReview") {
            let wanted = "apiextensions.k8s.io/v1, Kind=ConversionReview";
            return Err(format!("expected webhook response of {wanted}, got {said}, Kind={kind}"));
        }
        let Some(response) = answer.get_mut("response").filter(|response| response.is_object()) else {
            return Err("no response provided".to_owned());
        };
        let uid = text(response, "/uid");
        if is_strict && uid != self.uid {
            return Err(format!("expected response.uid={:?}, got {uid:?}", self.uid));
        }
        let status = text(response, "/result/status");
        if status != "Success" {
            return Err(match text(response, "/result/message") {
                "" => format!("response.result.status was '{status}', not 'Success'"),
                message => message.to_owned(),
            });
        }
        match response["convertedObjects"].take() {
            Value::Array(objects) => Ok(objects),
            _ => Ok(Vec::new()),
        }
    }

    fn checked(&self, original: &Value, mut converted: Value) -> Result<Value, String> {
        let (wanted, said) = (self.kind.api_version(), text(&converted, "/apiVersion"));
        if said != wanted {
            return Err(format!("invalid groupVersion (expected {wanted}, received {said})"));
        }
        for (pointer, what) in [
            ("/kind", "kind"),
            ("/metadata/name", "name"),
            ("/metadata/namespace", "namespace"),
            ("/metadata/uid", "UID"),
        ] {
            let (before, now) = (text(original, pointer), text(&converted, pointer));
            if before != now {
                return Err(format!("must have the same {what}: {before} != {now}"));
            }
        }
        let mut metadata = original["metadata"].clone();
        for field in ["labels", "annotations"] {
            match converted["metadata"][field].take() {
                Value::Null => drop(metadata.as_object_mut().and_then(|members| members.remove(field))),
                Value::Object(members) if members.values().all(Value::is_string) => {
                    metadata[field] = members.into();
                }
                _ => return Err(format!("metadata.{field} must be a map of strings")),
            }
        }
        let is_changed = metadata != original["metadata"];
        converted["metadata"] = metadata;
        let errors = if is_changed { validate_metadata(self.kind, &converted) } else { Vec::new() };
        match errors.first() {
            Some(error) => Err(error.to_string()),
            None => Ok(converted),
        }
    }
}
