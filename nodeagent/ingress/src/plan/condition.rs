//! Builds a list of conditions from the former one. Times of transition and the conditions of other programs stay.

use balsa_base::json::items;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use serde_json::{Value, json};

use super::{Fault, fault};

pub struct Conditions {
    pub list: Vec<Value>,
    generation: Option<i64>,
    now: Timestamp,
}

impl Conditions {
    /// `status` is the object that has the field `conditions`.
    pub fn after(status: Option<&Value>, object: &ObjectMeta, now: Timestamp) -> Self {
        let list = status.map(|status| items(&status["conditions"]).cloned().collect()).unwrap_or_default();
        Self { list, generation: object.generation, now }
    }

    /// Sets a condition that is true unless there is a fault.
    pub fn unless(&mut self, name: &'static str, found: Option<&Fault>) {
        match found {
            Some(found) => self.set(name, "False", found),
            None => self.set(name, "True", &fault(name, "")),
        }
    }

    /// Sets a condition that is present only with a fault.
    pub fn only_with(&mut self, name: &str, found: Option<&Fault>) {
        match found {
            Some(found) => self.set(name, "True", found),
            None => self.list.retain(|condition| condition["type"] != name),
        }
    }

    pub fn set(&mut self, name: &str, status: &str, cause: &Fault) {
        let mut new = json!({
            "type": name, "status": status, "reason": cause.reason, "message": cause.message,
            "observedGeneration": self.generation, "lastTransitionTime": Time(self.now),
        });
        let Some(old) = self.list.iter_mut().find(|old| old["type"] == name) else {
            return self.list.push(new);
        };
        if old["status"] == status {
            new["lastTransitionTime"] = old["lastTransitionTime"].take();
        }
        *old = new;
    }
}
