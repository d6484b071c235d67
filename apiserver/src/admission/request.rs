//! A request as policies and webhooks see it: who wants to do what to which object, in each version of its resource.
//!
//! In: what admission knows ([`AdmissionContext`]) and what the write makes of the object ([`Write`]). Out: a [`Request`] for each
//! version that shows the same objects. [`super::matching`] finds the one that a policy or webhook asks for.

use std::borrow::Cow;
use std::sync::Arc;

use balsa_cel as cel;
use balsa_kinds::kinds::Kind;
use balsa_schema::error::ApiError;
use serde_json::{Value, json};

use super::{AdmissionContext, Operation, versions};
use crate::authz::Authorizer;
use crate::request::User;

/// One version of a resource.
#[derive(Clone, Copy)]
pub struct Form<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub resource: &'a str,
    pub kind: KindName<'a>,
}

/// Of the objects in a request; that of a subresource may be in another group.
#[derive(Clone, Copy)]
pub struct KindName<'a> {
    pub group: &'a str,
    pub version: &'a str,
    pub kind: &'a str,
}

/// What admission knows of a request, in one version of its resource.
pub struct Request<'a> {
    /// `CREATE`, `UPDATE`, `DELETE` or `CONNECT`.
    pub operation: &'a str,
    /// Of the objects below.
    pub form: Form<'a>,
    /// What the client named.
    pub sent: Form<'a>,
    /// The same request in the other versions of its resource.
    pub others: &'a [Request<'a>],
    pub subresource: &'a str,
    /// For a namespace itself, its name.
    pub namespace: &'a str,
    pub name: &'a str,
    pub object: Option<&'a Value>,
    pub old_object: Option<&'a Value>,
    /// The namespace that the object is in, or that is deleted.
    pub namespace_object: Option<&'a Value>,
    pub user: &'a User,
    pub dry_run: bool,
    /// `CreateOptions` and the like.
    pub options: &'a Value,
    pub authorizer: Arc<dyn cel::Authorizer>,
}

impl Request<'_> {
    /// An `AdmissionRequest` without the objects. What is empty is not there.
    pub fn describe(&self) -> Value {
        let kind_of = |form: &Form<'_>| {
            let kind = form.kind;
            json!({"group": kind.group, "version": kind.version, "kind": kind.kind})
        };
        let resource_of = |form: &Form<'_>| json!({"group": form.group, "version": form.version, "resource": form.resource});
        let mut user = json!({"username": self.user.name, "uid": self.user.uid, "groups": self.user.groups, "extra": self.user.extra});
        if let Some(members) = user.as_object_mut() {
            members.retain(|_, member| !matches!(member, Value::String(text) if text.is_empty()));
            members.retain(|_, member| !matches!(member, Value::Array(items) if items.is_empty()));
            members.retain(|_, member| !matches!(member, Value::Object(entries) if entries.is_empty()));
        }
        let mut described = json!({
            "kind": kind_of(&self.form), "resource": resource_of(&self.form),
            "requestKind": kind_of(&self.sent), "requestResource": resource_of(&self.sent),
            "operation": self.operation, "dryRun": self.dry_run, "userInfo": user, "options": self.options,
        });
        for (name, value) in [
            ("name", self.name),
            ("namespace", self.namespace),
            ("subResource", self.subresource),
            ("requestSubResource", self.subresource),
        ] {
            if !value.is_empty() {
                described[name] = value.into();
            }
        }
        described
    }

    pub fn is_namespace(&self) -> bool {
        self.form.group.is_empty() && self.form.resource == "namespaces"
    }
}

/// What a write makes of an object. One of the two is missing where an object is made or deleted.
#[derive(Clone, Copy)]
pub struct Write<'a> {
    pub new: Option<&'a Value>,
    pub old: Option<&'a Value>,
}

/// The objects of a write in one version of their resource.
pub struct Shown<'a> {
    pub form: Form<'a>,
    new: Option<Cow<'a, Value>>,
    old: Option<Cow<'a, Value>>,
}

impl<'a> Shown<'a> {
    pub async fn new(
        kind: &'a Kind,
        ctx: &AdmissionContext<'_>,
        write: Write<'a>,
    ) -> Result<Shown<'a>, ApiError> {
        let new = versions::shown(ctx, kind, write.new).await?;
        let old = versions::shown(ctx, kind, write.old).await?;
        Ok(Shown { form: Form::of(kind, ctx.subresource), new, old })
    }

    pub fn write(&self) -> Write<'_> {
        Write { new: self.new.as_deref(), old: self.old.as_deref() }
    }

    /// Objects that are in the version already, or of which only what all versions have in common matters.
    pub fn as_is(kind: &'a Kind, subresource: &str, write: Write<'a>) -> Shown<'a> {
        let (new, old) = (write.new.map(Cow::Borrowed), write.old.map(Cow::Borrowed));
        Shown { form: Form::of(kind, subresource), new, old }
    }
}

impl<'a> Form<'a> {
    pub fn of(kind: &'a Kind, subresource: &str) -> Form<'a> {
        let named = kind.subresource(subresource);
        let (group, version) = match named {
            Some(below) if !below.version.is_empty() => (below.group, below.version),
            _ => (kind.group.as_str(), kind.version.as_str()),
        };
        let kind_name =
            KindName { group, version, kind: named.map_or(&kind.kind, |below| below.kind_of(kind)) };
        Form { group: &kind.group, version: &kind.version, resource: &kind.plural, kind: kind_name }
    }
}

/// Not so for scales, bindings and the like, which are the same below all versions of their parent.
pub fn has_parents_kind(kind: &Kind, subresource: &str) -> bool {
    let named = kind.subresource(subresource);
    named.is_none_or(|below| below.version.is_empty() && below.kind_of(kind) == kind.kind)
}

/// What is the same about a request in all versions.
pub struct Asked<'a> {
    ctx: &'a AdmissionContext<'a>,
    namespace: &'a str,
    namespace_object: Option<Value>,
    options: Value,
    authorizer: Arc<dyn cel::Authorizer>,
    sent: Form<'a>,
}

impl<'a> Asked<'a> {
    pub fn new(ctx: &'a AdmissionContext<'a>, authorizer: &Authorizer) -> Result<Asked<'a>, ApiError> {
        let namespace = if ctx.is("", "namespaces") { ctx.name } else { ctx.namespace };
        let is_in_one =
            !namespace.is_empty() && (ctx.operation != Operation::Create || !ctx.is("", "namespaces"));
        let found = if is_in_one { ctx.get("", "namespaces", "", namespace)? } else { None };
        Ok(Asked {
            ctx,
            namespace,
            namespace_object: found.map(|found| found.value()),
            authorizer: authorizer.for_expressions(ctx.user),
            options: ctx.options.describe(ctx.operation, ctx.dry_run),
            sent: Form::of(ctx.kind, ctx.subresource),
        })
    }

    /// Calls `matches` with the request in all its versions. The objects are not converted: matching reads only their labels.
    pub fn matching<T>(
        &self,
        kinds: &[&Kind],
        write: Write<'_>,
        matches: impl FnOnce(&Request<'_>) -> T,
    ) -> T {
        let shown: Vec<_> =
            kinds.iter().map(|kind| Shown::as_is(kind, self.ctx.subresource, write)).collect();
        let others: Vec<_> = shown[1..].iter().map(|shown| self.in_form(shown, &[])).collect();
        matches(&self.in_form(&shown[0], &others))
    }

    pub fn in_form<'r>(&'r self, shown: &'r Shown<'_>, others: &'r [Request<'r>]) -> Request<'r> {
        Request {
            operation: self.ctx.operation.word(),
            form: shown.form,
            sent: self.sent,
            others,
            subresource: self.ctx.subresource,
            namespace: self.namespace,
            name: self.ctx.name,
            object: shown.new.as_deref(),
            old_object: shown.old.as_deref(),
            namespace_object: self.namespace_object.as_ref(),
            user: self.ctx.user,
            dry_run: self.ctx.dry_run,
            options: &self.options,
            authorizer: self.authorizer.clone(),
        }
    }
}

impl Operation {
    pub fn word(self) -> &'static str {
        match self {
            Operation::Create => "CREATE",
            Operation::Update => "UPDATE",
            Operation::Delete => "DELETE",
            Operation::Connect => "CONNECT",
        }
    }
}
