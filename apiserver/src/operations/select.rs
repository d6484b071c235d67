//! Which objects of a resource a list or watch is about: namespace, label selector and field selector.

use balsa_kinds::kinds::Kind;
use balsa_machinery::field_selector::FieldSelector;
use balsa_machinery::selector::Selector;
use balsa_schema::error::ApiError;

use crate::cache::ApiObject;
use crate::cache::topics::{NODE_FIELD, Topic};
use crate::pipeline::Target;

#[derive(Clone, Debug)]
pub struct Selection {
    /// Empty: all.
    pub namespace: String,
    pub labels: Selector,
    pub fields: FieldSelector,
    /// Fields of a custom kind that can only be read once an object is in the version that was asked for.
    converted_fields: FieldSelector,
}

impl Selection {
    /// A topic that covers all that is selected.
    pub(crate) fn topic(&self, kind: &Kind) -> Option<Topic> {
        let name = self.name().filter(|_| kind.namespaced != self.namespace.is_empty());
        let node = || {
            self.fields.required_value(NODE_FIELD).filter(|node| !node.is_empty() && kind.custom.is_none())
        };
        name.map(|name| Topic::Object { namespace: self.namespace.as_str().into(), name: name.into() })
            .or_else(|| Some(Topic::Node(node()?.into())))
    }

    /// Of the target's namespace, and of its name if it has one: the request was authorized for no more than that.
    pub fn parse(target: &Target, labels: &str, fields: &str) -> Result<Selection, ApiError> {
        let labels = Selector::parse(labels).map_err(|error| ApiError::bad_request(error.to_string()))?;
        let mut parsed =
            FieldSelector::parse(fields).map_err(|error| ApiError::bad_request(error.to_string()))?;
        check_fields(&target.kind, &parsed)?;
        parsed.rename(|label| target.kind.stored_field(label));
        let needs_conversion = target.kind.is_converted()
            && parsed.terms().iter().any(|term| !term.field.starts_with("metadata."));
        let converted_fields =
            if needs_conversion { std::mem::take(&mut parsed) } else { FieldSelector::default() };
        let fields = if target.name.is_empty() { parsed } else { narrowed(parsed, &target.name)? };
        Ok(Selection { namespace: target.namespace.clone(), labels, fields, converted_fields })
    }

    pub fn everything(namespace: &str) -> Selection {
        Selection {
            namespace: namespace.to_owned(),
            labels: Selector::everything(),
            fields: FieldSelector::default(),
            converted_fields: FieldSelector::default(),
        }
    }

    /// The one name that can match.
    pub fn name(&self) -> Option<&str> {
        self.fields.required_value("metadata.name")
    }

    /// Whether no selector narrows the namespace; only then can the remaining items be counted.
    pub fn takes_all(&self) -> bool {
        self.labels.is_everything() && self.fields.is_everything() && !self.needs_conversion()
    }

    pub fn needs_conversion(&self) -> bool {
        !self.converted_fields.is_everything()
    }

    /// The second half of the test, for an object that [`Selection::matches`] and has been converted.
    pub(crate) fn selects_converted(&self, object: &ApiObject) -> bool {
        self.converted_fields.matches_with(|field| object.field(field))
    }

    pub(crate) fn selects(&self, object: &ApiObject) -> bool {
        (self.namespace.is_empty() || object.namespace == self.namespace)
            && (self.fields.is_everything() || self.fields.matches_with(|field| object.field(field)))
            && (self.labels.is_everything() || self.labels.matches(object.labels()))
    }
}

/// `fields` and the name; an error if no object of that name could be selected.
fn narrowed(fields: FieldSelector, name: &str) -> Result<FieldSelector, ApiError> {
    let mut names = fields.terms().iter().filter(|term| term.field == "metadata.name");
    if names.any(|term| (term.value == name) == term.negated) {
        return Err(ApiError::bad_request("fieldSelector metadata.name doesn't match requested name"));
    }
    Ok(fields.and("metadata.name", name))
}

fn check_fields(kind: &Kind, fields: &FieldSelector) -> Result<(), ApiError> {
    fields
        .terms()
        .iter()
        .try_for_each(|term| kind.check_field_label(&term.field))
        .map_err(ApiError::bad_request)
}
