//! Lists the built-in kinds with their defaults, validation and update rules.
//!
//! A [`Kind`] is one row of [`table`] plus a few pure functions, its [`Hooks`].
//!
//! In: an object as a JSON value. Out: the same value with defaults, prepared for storage, or a list of field errors.
//! The order on the write path is `default` → (`to_hub`) → `prepare_*` → admission → `validate*` → store → (`from_hub`).
//! A built-in kind that shares its storage with another version ([`Conversion`]) is converted right after its own
//! defaulting; everything from `prepare_*` on runs on [`Kind::working`]. Invariant: hooks are pure; time is an argument.
//! Source: Kubernetes API level 1.37.

mod address;
mod address_warnings;
mod admission_policy;
mod admission_rules;
mod admission_webhook;
mod amounts;
mod autoscaler;
mod autoscaler_v1;
mod bounds;
mod certificate;
pub mod cluster_ips;
mod conditions;
mod convert;
mod cursor;
mod custom;
mod daemon_generation;
mod data;
mod default_rules;
mod deprecated;
mod device;
mod endpoints;
mod event;
mod extension;
mod fields;
mod flow_control;
mod gated_fields;
mod gates;
mod index;
mod ingress;
mod job;
mod job_policy;
mod job_status;
mod lease;
mod lifecycle;
mod limit_range;
pub mod load_balancer;

mod migration;
mod namespace;
mod network;
mod node;
mod node_selector;
mod optional;
pub mod pod;
mod pod_group;
mod pod_group_beta;
mod policy;
mod quota;
mod rbac;
mod request;
mod resource_names;
mod row;
mod runtime_class;
pub mod selector;
pub mod service;
pub mod signing_request;
mod storage;
mod storage_version;
pub mod table;
mod tls_secret;
mod warnings;
mod workload;
mod workload_status;

use std::sync::{Arc, LazyLock};

use balsa_base::flags::kubernetes::Feature;
use balsa_schema::error::{ApiError, FieldError};
use jiff::Timestamp;
use serde_json::Value;
use smol_str::SmolStr;

use crate::table::Printer;
use crate::walk::set;

pub use balsa_machinery::names;
pub use custom::{ConversionWebhook, Custom, CustomNames};
pub use gated_fields::drop_gated_fields;
pub use index::Kinds;
pub use lifecycle::validate_metadata;
pub use storage_version::common_encoding;

/// One served resource of one version. Requests hold it by an [`Arc`]: it may go while they last.
pub struct Kind {
    /// `""` is the core group.
    pub group: SmolStr,
    pub version: SmolStr,
    pub kind: SmolStr,
    pub plural: SmolStr,
    pub singular: SmolStr,
    pub short_names: Vec<SmolStr>,
    pub categories: Vec<SmolStr>,
    pub namespaced: bool,
    pub verbs: &'static [&'static str],
    pub subresources: &'static [Subresource],
    pub storage: StorageClass,
    pub hooks: Hooks,
    pub printer: Printer,
    pub traits: Traits,
    /// `Some` when objects are stored in the form of another kind.
    pub conversion: Option<Conversion>,
    /// `Some` for kinds that come from a definition; their hooks are [`Hooks::NONE`].
    pub custom: Option<Box<Custom>>,
    /// The warning that every answer about it carries, as the stock server words it.
    pub deprecation: Option<SmolStr>,
    /// Stored and served, but nothing of Balsa acts on it yet; who writes one is told.
    pub idle: bool,
}

/// A subresource as discovery shows it; `group`, `version` and `kind` are empty when they are the parent's.
pub struct Subresource {
    pub name: &'static str,
    pub group: &'static str,
    pub version: &'static str,
    pub kind: &'static str,
    pub verbs: &'static [&'static str],
    /// `Some` when writes through it change a part of the object that is neither its spec nor its status.
    pub part: Option<&'static Part>,
}

/// What may change through a subresource, as two pure functions; the rest stays what it was.
pub struct Part {
    /// `(new, old, now)`: takes everything but the part from `old`.
    pub prepare: fn(&mut Value, &Value, Timestamp),
    /// `(new, old)`; `new` has been prepared.
    pub validate: fn(&Value, &Value) -> Vec<FieldError>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StorageClass {
    /// Keys are `/registry/<prefix>[/<namespace>]/<name>`.
    Etcd { prefix: SmolStr },
    /// Answered at once, from the request (reviews, bindings) or by looking (component statuses); never stored.
    Virtual,
}

/// Where a kind leaves the common path, as switches.
#[derive(Clone, Copy)]
pub struct Traits {
    /// `metadata.generation` starts at 1 and grows with every change outside `metadata` and `status`.
    pub generation: bool,
    /// Has a `status` that only the status subresource may change.
    pub status: bool,
    /// A status sent on create is kept (nodes register with one).
    pub status_on_create: bool,
    /// PUT of an absent name creates it.
    pub create_on_update: bool,
    /// PUT without a resourceVersion is allowed.
    pub unconditional_update: bool,
    /// Deleting without a propagation policy leaves dependents alone.
    pub orphans_by_default: bool,
    /// `validate_update` judges a change alone, with leniency for what was wrong before.
    pub ratchets: bool,
    /// Objects vanish by themselves after this time (etcd lease).
    pub ttl_seconds: Option<i64>,
    /// A copy of [`Kind::gate`] for released programs.
    pub gate: Option<Feature>,
}

/// How a version that is not the stored one is read and written.
#[derive(Clone, Copy)]
pub struct Conversion {
    pub hub_group: &'static str,
    pub hub_version: &'static str,
    pub to_hub: fn(&mut Value),
    pub from_hub: fn(&mut Value),
    /// Selectable fields in this version, and what they are called in the stored one.
    pub fields: &'static [(&'static str, &'static str)],
}

/// The pure functions of a kind. Call them through [`Kind`], which adds what all kinds share.
#[derive(Clone, Copy)]
pub struct Hooks {
    /// Fills what the client left out. Idempotent.
    pub default: fn(&mut Value),
    pub prepare_create: fn(&mut Value),
    /// `(new, old)`.
    pub prepare_update: fn(&mut Value, &Value),
    /// `(new, old)`; spec and the like are already taken from `old`.
    pub prepare_status: fn(&mut Value, &Value),
    pub validate: fn(&Value) -> Vec<FieldError>,
    /// `(new, old)`; runs after `validate(new)`.
    pub validate_update: fn(&Value, &Value) -> Vec<FieldError>,
    /// `(new, old)`.
    pub validate_status: fn(&Value, &Value) -> Vec<FieldError>,
    /// Selectable fields besides `metadata.name` and `metadata.namespace`. Names do not depend on the object.
    pub fields: fn(&Value) -> Vec<(&'static str, String)>,
    /// What to tell a client that sends this, besides errors.
    pub warnings: fn(&Value) -> Vec<String>,
    /// What the name must look like; returns the complaints.
    pub name: fn(&str) -> Vec<String>,
    /// Seconds between the delete request and the removal; the option is what the client asked for.
    pub grace_seconds: fn(&Value, Option<i64>) -> i64,
}

impl Hooks {
    pub const NONE: Hooks = Hooks {
        default: |_| {},
        prepare_create: |_| {},
        prepare_update: |_, _| {},
        prepare_status: |_, _| {},
        validate: |_| Vec::new(),
        validate_update: |_, _| Vec::new(),
        validate_status: |_, _| Vec::new(),
        fields: |_| Vec::new(),
        warnings: |_| Vec::new(),
        name: names::dns_subdomain,
        grace_seconds: |_, _| 0,
    };
}

/// The stable kinds, which a server serves by default.
pub fn builtin() -> &'static Kinds {
    static BUILTIN: LazyLock<Kinds> = LazyLock::new(|| Kinds::new(table::all()));
    &BUILTIN
}

/// Every kind that is compiled in: the stable ones, then those that `--runtime-config` switches on.
pub fn known() -> &'static Kinds {
    static KNOWN: LazyLock<Kinds> = LazyLock::new(|| {
        Kinds::new(all().iter().cloned().chain(optional::rows().into_iter().map(Arc::new)).collect())
    });
    &KNOWN
}

/// Every stable kind: groups in discovery order, versions preferred first, resources by name.
pub fn all() -> &'static [Arc<Kind>] {
    builtin().all()
}

/// A built-in kind, served or not.
pub fn lookup(group: &str, version: &str, plural: &str) -> Option<&'static Arc<Kind>> {
    known().lookup(group, version, plural)
}

/// A built-in kind, served or not.
pub fn lookup_kind(group: &str, version: &str, kind: &str) -> Option<&'static Arc<Kind>> {
    known().lookup_kind(group, version, kind)
}

/// The built-in kind of this resource in the group's preferred version.
pub fn lookup_resource(group: &str, plural: &str) -> Option<&'static Arc<Kind>> {
    known().lookup_resource(group, plural)
}

impl Subresource {
    /// The kind of its bodies and answers.
    pub fn kind_of<'k>(&self, parent: &'k Kind) -> &'k str {
        if self.kind.is_empty() { &parent.kind } else { self.kind }
    }
}

impl Kind {
    /// `v1`, `apps/v1`: what `apiVersion` says.
    pub fn api_version(&self) -> String {
        if self.group.is_empty() {
            self.version.to_string()
        } else {
            format!("{}/{}", self.group, self.version)
        }
    }

    /// What to tell a client that writes an object on which nothing acts yet.
    pub fn idle_warning(&self) -> Option<String> {
        let (version, kind) = (self.api_version(), &self.kind);
        self.idle.then(|| format!("{version} {kind} is stored, but Balsa does not act on it yet"))
    }

    /// Whether this is a version of the resource.
    pub fn is(&self, group: &str, plural: &str) -> bool {
        self.plural == plural && self.group == group
    }

    /// The dotted path of the pod spec in objects of this kind, if they have one.
    pub fn pod_spec_path(&self) -> Option<&'static str> {
        match (&*self.group, &*self.plural) {
            ("", "pods") => Some("spec"),
            ("", "podtemplates") => Some("template.spec"),
            ("", "replicationcontrollers")
            | ("apps", "deployments" | "replicasets" | "statefulsets" | "daemonsets")
            | ("batch", "jobs") => Some("spec.template.spec"),
            ("batch", "cronjobs") => Some("spec.jobTemplate.spec.template.spec"),
            _ => None,
        }
    }

    /// The storage prefix, `None` for kinds that are never stored.
    pub fn prefix(&self) -> Option<&str> {
        match &self.storage {
            StorageClass::Etcd { prefix } => Some(prefix),
            StorageClass::Virtual => None,
        }
    }

    pub fn subresource(&self, name: &str) -> Option<&'static Subresource> {
        self.subresources.iter().find(|s| s.name == name)
    }

    pub fn serves(&self, verb: &str) -> bool {
        self.verbs.contains(&verb)
    }

    /// What discovery shows. Of custom kinds whose definition is being deleted, it does not offer what would change objects, though
    /// that is still served: whoever holds them must be able to let go.
    pub fn offered_verbs(&self) -> Vec<&'static str> {
        let is_ending = self.custom.is_some() && !self.serves("create");
        let offers = |verb: &&str| !is_ending || !matches!(*verb, "patch" | "update");
        self.verbs.iter().copied().filter(offers).collect()
    }

    /// The answer to a verb that is not served. Custom kinds take no new objects while their definition is being deleted.
    pub fn refuses(&self, verb: &str) -> ApiError {
        if self.custom.is_none() || verb != "create" || self.serves(verb) {
            return ApiError::method_not_allowed();
        }
        let message = format!("{verb} not allowed while custom resource definition is terminating");
        ApiError::new(405, "MethodNotAllowed", message, None)
    }

    /// The kind in whose form objects are stored: itself, the hub of its conversion, or another version of its definition.
    pub fn stored(&self) -> &Kind {
        match (&self.conversion, &self.custom) {
            (None, Some(custom)) => custom.storage.as_deref().unwrap_or(self),
            (None, None) => self,
            (Some(c), _) => {
                lookup(c.hub_group, c.hub_version, &self.plural).expect("the table holds every hub")
            }
        }
    }

    /// The kind in whose form objects are admitted and validated: the stored one, but for custom kinds the requested one.
    pub fn working(&self) -> &Kind {
        if self.custom.is_some() { self } else { self.stored() }
    }

    /// What the verbs give is the answer, byte for byte.
    pub fn is_working_form(&self) -> bool {
        self.conversion.is_none()
    }

    /// A custom kind whose objects may be stored in another version.
    pub fn is_converted(&self) -> bool {
        self.custom.as_ref().is_some_and(|custom| custom.storage.is_some() || custom.webhook.is_some())
    }

    /// What `kind` says in a list.
    pub fn list_kind(&self) -> String {
        match &self.custom {
            Some(custom) => custom.list_kind.to_string(),
            None => format!("{}List", self.kind),
        }
    }

    /// From this version to the working one.
    pub fn to_hub(&self, object: &mut Value) {
        if let Some(conversion) = &self.conversion {
            (conversion.to_hub)(object);
            set(object, "apiVersion", self.stored().api_version());
        }
    }

    /// From the working version to this one.
    pub fn from_hub(&self, object: &mut Value) {
        if let Some(conversion) = &self.conversion {
            (conversion.from_hub)(object);
            set(object, "apiVersion", self.api_version());
        }
    }

    /// Takes over an object of another version of the same definition.
    pub fn adopt(&self, object: &mut Value) {
        if let Some(custom) = &self.custom {
            custom.convert(self.api_version(), object);
        }
    }

    pub fn default(&self, object: &mut Value) {
        (self.hooks.default)(object);
        if let Some(custom) = &self.custom {
            custom.schema.default(object);
        }
    }

    /// Takes an object of this version to the working one, with the defaults of both.
    pub fn default_and_convert(&self, object: &mut Value) {
        self.default(object);
        if !self.is_working_form() {
            self.to_hub(object);
            self.working().default(object);
        }
    }

    pub fn prepare_create(&self, object: &mut Value) {
        lifecycle::prepare_create(self, object);
    }

    pub fn prepare_update(&self, new: &mut Value, old: &Value) {
        lifecycle::prepare_update(self, new, old);
    }

    pub fn prepare_status(&self, new: &mut Value, old: &Value) {
        lifecycle::prepare_status(self, new, old);
    }

    pub fn prepare_part(&self, part: &Part, new: &mut Value, old: &Value, now: Timestamp) {
        lifecycle::prepare_part(self, part, new, old, now);
    }

    pub fn validate(&self, object: &Value) -> Vec<FieldError> {
        let mut errors = validate_metadata(self, object);
        errors.extend((self.hooks.validate)(object));
        if let Some(custom) = &self.custom {
            custom.validate(object, None, &mut errors, &mut Vec::new());
        }
        errors
    }

    /// `warnings` gets what is wrong, and tolerated since it was so before.
    pub fn validate_update(&self, new: &Value, old: &Value, warnings: &mut Vec<String>) -> Vec<FieldError> {
        let mut errors = lifecycle::validate_metadata_update(self, new, old, false);
        errors.extend(lifecycle::validate_change(self, new, old));
        if let Some(custom) = &self.custom {
            custom.validate(new, Some(old), &mut errors, warnings);
        }
        errors
    }

    /// As for an update.
    pub fn validate_status(&self, new: &Value, old: &Value, warnings: &mut Vec<String>) -> Vec<FieldError> {
        let mut errors = lifecycle::validate_metadata_update(self, new, old, true);
        errors.extend((self.hooks.validate_status)(new, old));
        errors.extend(self.custom.iter().flat_map(|custom| custom.validate_status(new, old, warnings)));
        errors
    }

    pub fn validate_part(&self, part: &Part, new: &Value, old: &Value) -> Vec<FieldError> {
        let mut errors = lifecycle::validate_metadata_update(self, new, old, false);
        errors.extend((part.validate)(new, old));
        errors
    }

    /// Every selectable field of the object, `metadata.name` and `metadata.namespace` included.
    pub fn fields(&self, object: &Value) -> Vec<(SmolStr, String)> {
        fields::of(self, object)
    }

    /// `Err` holds the stock text for a field selector that names no selectable field.
    pub fn check_field_label(&self, label: &str) -> Result<(), String> {
        fields::check_label(self, label)
    }

    /// The name under which [`Kind::fields`] of the stored kind has a selectable field of this version.
    pub fn stored_field(&self, label: &str) -> Option<&'static str> {
        let fields = self.conversion.as_ref()?.fields;
        fields.iter().find(|(name, _)| *name == label).map(|(_, stored)| *stored)
    }

    /// One table row; as many cells as `printer.columns`.
    pub fn row(&self, object: &Value, now: Timestamp) -> Vec<Value> {
        match &self.custom {
            Some(custom) => custom.columns.cells(object, now),
            None => (self.printer.row)(object, now),
        }
    }
}

#[cfg(test)]
mod kinds_test;
#[cfg(test)]
mod sample_test;
#[cfg(test)]
mod scripts_test;
