//! DefaultStorageClass and DefaultIngressClass: what names no class gets the one that is marked as default.

use std::cmp::Reverse;

use balsa_kinds::walk::{child, entries, set, text};
use balsa_schema::error::ApiError;
use serde_json::Value;

use super::{AdmissionContext, Operation, PluginName};

/// Which objects have classes, and how a class is marked.
struct Classed {
    plugin: PluginName,
    group: &'static str,
    plural: &'static str,
    /// Of its spec.
    field: &'static str,
    /// The older way to name a class.
    annotation: &'static str,
    class: (&'static str, &'static str),
    marks: &'static [&'static str],
}

const CLASSED: &[Classed] = &[
    Classed {
        plugin: PluginName::DefaultStorageClass,
        group: "",
        plural: "persistentvolumeclaims",
        field: "storageClassName",
        annotation: "volume.beta.kubernetes.io/storage-class",
        class: ("storage.k8s.io", "storageclasses"),
        marks: &[
            "storageclass.kubernetes.io/is-default-class",
            "storageclass.beta.kubernetes.io/is-default-class",
        ],
    },
    Classed {
        plugin: PluginName::DefaultIngressClass,
        group: "networking.k8s.io",
        plural: "ingresses",
        field: "ingressClassName",
        annotation: "kubernetes.io/ingress.class",
        class: ("networking.k8s.io", "ingressclasses"),
        marks: &["ingressclass.kubernetes.io/is-default-class"],
    },
];

pub(super) fn admit(ctx: &AdmissionContext<'_>, object: &mut Value) -> Result<(), ApiError> {
    if ctx.operation != Operation::Create || !ctx.subresource.is_empty() {
        return Ok(());
    }
    let classed = CLASSED.iter().find(|classed| ctx.is(classed.group, classed.plural));
    let Some(classed) = classed.filter(|classed| ctx.config.is_enabled(classed.plugin)) else {
        return Ok(());
    };
    let spec = object.get("spec").unwrap_or(&Value::Null);
    let names_one = spec.get(classed.field).is_some_and(|class| !class.is_null())
        || entries(object, "/metadata/annotations").any(|(key, _)| key == classed.annotation);
    if names_one {
        return Ok(());
    }
    if let Some(name) = default_class(ctx, classed)? {
        set(child(object, "spec"), classed.field, name);
    }
    Ok(())
}

/// Of several the newest, and of equally old ones the first by name.
fn default_class(ctx: &AdmissionContext<'_>, classed: &Classed) -> Result<Option<String>, ApiError> {
    let (group, plural) = classed.class;
    let classes = ctx.list(group, plural, "")?;
    let marked = classes.iter().map(|class| class.value()).filter(|class| {
        let mut annotations = entries(class, "/metadata/annotations");
        annotations.any(|(key, value)| classed.marks.contains(&key.as_str()) && value == "true")
    });
    let named = marked.map(|class| {
        let part = |field: &str| text(&class, &format!("/metadata/{field}")).to_owned();
        (Reverse(part("creationTimestamp")), part("name"))
    });
    Ok(named.min().map(|(_, name)| name))
}
