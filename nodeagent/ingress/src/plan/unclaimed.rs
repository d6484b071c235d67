//! Tells each Ingress that has no controller how to get one.

use balsa_client::ObjectKey;

use super::fault;
use crate::ingress_class::{self, Claim, STANDS_IN_FOR};
use crate::report::Report;
use crate::world::World;

pub fn plan(world: &World, report: &mut Report) {
    let classes = &world.ingress_classes;
    // Without a class of ours, the cluster does not use this controller for Ingresses.
    let Some(own) =
        classes.iter().filter(|class| ingress_class::is_own(class)).map(|it| ObjectKey::of(&**it).name).min()
    else {
        return;
    };
    for ingress in &world.unclaimed_ingresses {
        let message = match ingress_class::claim(classes, ingress) {
            Claim::UnknownClass(name) if ingress_class::is_installed(classes, name) => format!(
                "there is no IngressClass {name:.253}, and that controller is installed under another name: \
                 use its class, or the class {own}"
            ),
            Claim::UnknownClass(name) => format!(
                "there is no IngressClass {name:.253}: install its controller, use the class {own}, or add \
                 {name:.253} to the annotation {STANDS_IN_FOR} of the IngressClass {own}"
            ),
            Claim::NoClass => {
                format!("no IngressClass is the default: set ingressClassName, for example to {own}")
            }
            Claim::Own | Claim::StandIn(_) | Claim::Foreign => continue,
        };
        report.warn(&**ingress, fault("NoIngressClass", message));
    }
}
