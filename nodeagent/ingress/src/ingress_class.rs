//! Decides by its class whether an Ingress is this controller's.
//!
//! A class of ours can stand in for classes that do not exist, such as `nginx`. No object is made under those names, since
//! it would be in the way of the real controller's installation.

use std::sync::Arc;

use k8s_openapi::api::networking::v1::{Ingress, IngressClass};

use crate::world::{annotation, oldest_first};
use crate::{CONTROLLER, IS_DEFAULT_CLASS};

/// The annotation of a class of ours that lists the classes for which it stands in, separated by commas.
pub const STANDS_IN_FOR: &str = "ingress.balsa.local/stands-in-for";

#[derive(PartialEq)]
pub(crate) enum Claim<'a> {
    Own,
    /// Ours, in place of the class of this name.
    StandIn(&'a str),
    Foreign,
    /// The Ingress names this class, which does not exist.
    UnknownClass(&'a str),
    /// The Ingress names no class, and none is the default.
    NoClass,
}

pub(crate) fn claim<'a>(classes: &[Arc<IngressClass>], ingress: &'a Ingress) -> Claim<'a> {
    let field = ingress.spec.as_ref().and_then(|spec| spec.ingress_class_name.as_deref());
    let Some(name) = annotation(ingress, "kubernetes.io/ingress.class").or(field) else {
        return claim_by_default(classes);
    };
    let stands_in = |class: &Arc<IngressClass>| stand_ins(class).contains(&name);
    match classes.iter().find(|class| class.metadata.name.as_deref() == Some(name)) {
        Some(class) if is_own(class) => Claim::Own,
        Some(_) => Claim::Foreign,
        None if classes.iter().any(stands_in) && !is_installed(classes, name) => Claim::StandIn(name),
        None => Claim::UnknownClass(name),
    }
}

/// An Ingress without a class is ours only if no other controller's class is a default too.
fn claim_by_default(classes: &[Arc<IngressClass>]) -> Claim<'static> {
    let is_default = |class: &&IngressClass| annotation(*class, IS_DEFAULT_CLASS) == Some("true");
    let defaults: Vec<&IngressClass> = classes.iter().map(Arc::as_ref).filter(is_default).collect();
    if defaults.is_empty() {
        Claim::NoClass
    } else if defaults.into_iter().all(is_own) {
        Claim::Own
    } else {
        Claim::Foreign
    }
}

/// Returns our Ingresses, the oldest first, and those that have no controller.
pub(crate) fn sort(
    classes: &[Arc<IngressClass>],
    all: Vec<Arc<Ingress>>,
) -> (Vec<Arc<Ingress>>, Vec<Arc<Ingress>>) {
    let mut own = Vec::new();
    let mut unclaimed = Vec::new();
    for ingress in all {
        match claim(classes, &ingress) {
            Claim::Own | Claim::StandIn(_) => own.push(ingress),
            // Some controllers work without an IngressClass, and only the address shows them.
            Claim::UnknownClass(_) | Claim::NoClass if !has_address(&ingress) => unclaimed.push(ingress),
            Claim::UnknownClass(_) | Claim::NoClass | Claim::Foreign => {}
        }
    }
    (oldest_first(own), unclaimed)
}

pub fn is_own(class: &IngressClass) -> bool {
    controller(class) == CONTROLLER
}

/// The names for which `class` offers to stand in. It is empty for the class of another controller.
pub fn stand_ins(class: &IngressClass) -> Vec<&str> {
    let list = annotation(class, STANDS_IN_FOR).filter(|_| is_own(class)).unwrap_or_default();
    list.split(',').map(str::trim).filter(|name| !name.is_empty()).collect()
}

/// Whether another controller has a class of this name, or is itself called so, like `k8s.io/ingress-nginx` for `nginx`.
pub fn is_installed(classes: &[Arc<IngressClass>], name: &str) -> bool {
    classes.iter().filter(|class| !is_own(class)).any(|class| {
        class.metadata.name.as_deref() == Some(name)
            || controller(class).split(['.', '/', '-']).any(|word| word == name)
    })
}

fn controller(class: &IngressClass) -> &str {
    class.spec.as_ref().and_then(|spec| spec.controller.as_deref()).unwrap_or_default()
}

fn has_address(ingress: &Ingress) -> bool {
    let balancer = ingress.status.as_ref().and_then(|status| status.load_balancer.as_ref());
    balancer.and_then(|it| it.ingress.as_ref()).is_some_and(|addresses| !addresses.is_empty())
}
