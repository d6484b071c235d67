//! The objects that say which pods belong together: services and controllers for spreading, budgets for preemption.

use std::collections::HashMap;
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::object::controller_of;
use balsa_machinery::labels::is_empty;
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetStatus};

use crate::facts::{Footprint, PodFacts};
use crate::index::LabelIndex;
use crate::selector::Selector;

#[derive(Default)]
pub struct Workloads {
    services: Selectors,
    /// By uid: replica sets, replication controllers and stateful sets.
    controllers: HashMap<String, Selector>,
    budgets: Selectors,
    budget_statuses: HashMap<ObjectKey, PodDisruptionBudgetStatus>,
}

/// Objects of one kind that select pods of their namespace.
#[derive(Default)]
struct Selectors {
    by_key: HashMap<ObjectKey, Selector>,
    by_anchor: LabelIndex<ObjectKey>,
}

impl Workloads {
    pub fn set_service(&mut self, key: ObjectKey, selector: Option<Selector>) {
        self.services.set(key, selector.filter(|selector| !selector.is_empty()));
    }

    pub fn set_controller(&mut self, uid: String, selector: Option<Selector>) {
        match selector {
            Some(selector) => self.controllers.insert(uid, selector),
            None => self.controllers.remove(&uid),
        };
    }

    pub fn set_budget(&mut self, key: ObjectKey, budget: Option<Arc<PodDisruptionBudget>>) {
        let selector = budget.as_ref().and_then(|budget| budget.spec.as_ref()?.selector.as_ref());
        // As in stock, a budget with an empty selector does not steer preemption.
        let selector = selector.filter(|selector| !is_empty(selector));
        self.budgets.set(key.clone(), selector.map(|selector| Selector::new(Some(selector))));
        match budget {
            Some(budget) => self.budget_statuses.insert(key, budget.status.clone().unwrap_or_default()),
            None => self.budget_statuses.remove(&key),
        };
    }

    /// Selects the pods that share this pod's controller and all its services. It is empty if there are none of either.
    pub fn siblings_of(&self, pod: &PodFacts) -> Selector {
        let controller = controller_of(&pod.pod.metadata).and_then(|owner| self.controllers.get(&owner.uid));
        let services = self.services.of(pod).map(|key| &self.services.by_key[key]);
        services.chain(controller).fold(Selector::default(), Selector::and)
    }

    pub fn budgets_of(
        &self,
        pod: &Footprint,
    ) -> impl Iterator<Item = (&ObjectKey, &PodDisruptionBudgetStatus)> {
        self.budgets.of(pod).map(|key| (key, &self.budget_statuses[key]))
    }
}

impl Selectors {
    fn set(&mut self, key: ObjectKey, selector: Option<Selector>) {
        if let Some(old) = self.by_key.remove(&key) {
            self.by_anchor.remove(old.anchors(), &key);
        }
        if let Some(selector) = selector {
            self.by_anchor.insert(selector.anchors(), &key);
            self.by_key.insert(key, selector);
        }
    }

    fn of(&self, pod: &Footprint) -> impl Iterator<Item = &ObjectKey> {
        let candidates = self.by_anchor.candidates(pod.labels()).flatten();
        candidates.filter(|key| key.namespace == pod.key.namespace && self.by_key[*key].matches(pod.labels()))
    }
}
