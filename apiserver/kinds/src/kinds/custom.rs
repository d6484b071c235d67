//! One version of a custom kind: what its definition says, compiled.
//!
//! It stands beside the [`Hooks`](super::Hooks) of built-in kinds, and [`Kind`] asks it at the same places.

use std::any::Any;
use std::sync::Arc;

use balsa_schema::{AsGvk, CustomSchema, CustomTypes, Gvk, Typed};
use serde_json::Value;
use smol_str::SmolStr;

use super::row::{PLAIN, SCALE, STANDARD, status};
use super::{Hooks, Kind, StorageClass, Subresource, Traits};
use crate::check::Errors;
use crate::custom::columns::{Columns, Scale, SelectableFields};
use crate::custom::schema::Structural;
use crate::document::Document;
use crate::table as print;
use crate::walk::{remove, set};

/// What a custom kind is called.
pub struct CustomNames {
    pub group: SmolStr,
    pub version: SmolStr,
    pub kind: SmolStr,
    pub plural: SmolStr,
    pub singular: SmolStr,
    pub short_names: Vec<SmolStr>,
    pub categories: Vec<SmolStr>,
}

/// While the definition is being deleted.
const NO_CREATE: &[&str] = &["delete", "deletecollection", "get", "list", "patch", "update", "watch"];
const STATUS: Subresource = status("");

impl Kind {
    /// Stored at `/registry/<group>/<plural>`, as a stock server does.
    pub fn custom(names: CustomNames, namespaced: bool, custom: Custom) -> Kind {
        let CustomNames { group, version, kind, plural, singular, short_names, categories } = names;
        Kind {
            storage: StorageClass::Etcd { prefix: smol_str::format_smolstr!("{group}/{plural}") },
            group,
            version,
            kind,
            plural,
            singular,
            short_names,
            categories,
            namespaced,
            verbs: STANDARD,
            subresources: match (custom.has_status, custom.scale.is_some()) {
                (true, true) => &[STATUS, SCALE],
                (true, false) => &[STATUS],
                (false, true) => &[SCALE],
                (false, false) => &[],
            },
            hooks: Hooks::NONE,
            printer: print::NAME_AND_AGE,
            traits: Traits {
                generation: true,
                status: custom.has_status,
                unconditional_update: false,
                ..PLAIN
            },
            conversion: None,
            custom: Some(Box::new(custom)),
            deprecation: None,
            idle: false,
        }
    }

    /// Objects can still be changed and deleted, but no longer be created.
    pub fn without_create(self) -> Kind {
        Kind { verbs: NO_CREATE, ..self }
    }
}

pub struct Custom {
    pub list_kind: SmolStr,
    pub schema: Structural,
    /// The whole definition, compressed: published documents are made of it.
    pub definition: Arc<Document>,
    /// What server-side apply merges by.
    pub types: CustomTypes,
    pub columns: Columns,
    pub selectable: SelectableFields,
    /// Those of all versions, for the cache: it holds the stored one alone.
    pub indexed: SelectableFields,
    /// The status is written apart.
    pub has_status: bool,
    pub scale: Option<Scale>,
    /// The version in whose form objects are stored, if it is another one.
    pub storage: Option<Arc<Kind>>,
    /// Converts between versions; without one they differ in what they know, not in what it means.
    pub webhook: Option<Arc<ConversionWebhook>>,
    /// Names of the versions in whose form objects may be stored, this one included.
    pub readable: Vec<SmolStr>,
}

pub struct ConversionWebhook {
    /// A `balsa_apiserver::webhook::Webhook`, which holds connections and is opaque to this crate. `downcast_ref` returns it.
    pub server: Box<dyn Any + Send + Sync>,
    /// Of `ConversionReview`: `v1` or `v1beta1`.
    pub review_version: &'static str,
}

impl Custom {
    /// Takes over an object of another version of the same definition.
    pub(super) fn convert(&self, api_version: String, object: &mut Value) {
        set(object, "apiVersion", api_version);
        self.schema.prune(object);
    }

    /// The status may only come through its subresource.
    pub(super) fn prepare_create(kind: &Kind, object: &mut Value) {
        if kind.traits.status {
            remove(object, "status");
        }
    }

    /// Only the status comes through the status subresource. Who manages which field is noted in either case.
    pub(super) fn prepare_status(new: &mut Value, old: &Value) {
        let managers = new["metadata"].get("managedFields").cloned();
        set(new, "metadata", old["metadata"].clone());
        match managers {
            Some(managers) => set(&mut new["metadata"], "managedFields", managers),
            None => drop(remove(&mut new["metadata"], "managedFields")),
        }
    }

    /// Adds to the errors of the metadata. `warnings` gets what is wrong and was so before.
    pub(super) fn validate(
        &self,
        new: &Value,
        old: Option<&Value>,
        errors: &mut Errors,
        warnings: &mut Vec<String>,
    ) {
        self.schema.add_errors(new, old, errors, warnings);
        errors.extend(self.scale.iter().flat_map(|scale| scale.validate(new, false)));
    }

    pub(super) fn validate_status(&self, new: &Value, old: &Value, warnings: &mut Vec<String>) -> Errors {
        let mut errors = self.schema.validate_status(new, old, warnings);
        errors.extend(self.scale.iter().flat_map(|scale| scale.validate(new, true)));
        errors
    }
}

impl CustomSchema for Custom {
    fn typed(&self) -> Typed<'_> {
        self.types.typed()
    }

    fn decode(&self, object: &mut Value) -> Result<Vec<String>, String> {
        self.schema.decode(object)
    }
}

impl AsGvk for Kind {
    fn gvk(&self) -> Gvk<'_> {
        let gvk = Gvk::new(&self.group, &self.version, &self.kind);
        self.custom.as_deref().map_or(gvk, |custom| gvk.defined_by(custom))
    }
}
