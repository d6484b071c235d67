//! Builds, finds and replaces a `metav1.Condition`.

use balsa_controller_runtime::object::api_time;
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta};

/// `words` are type, status, reason and message. The condition is about the present generation of `object`.
pub fn new(object: &ObjectMeta, words: [&str; 4], now: Timestamp) -> Condition {
    let [type_, status, reason, message] = words.map(str::to_owned);
    Condition {
        type_,
        status,
        reason,
        message,
        last_transition_time: api_time(now),
        observed_generation: object.generation,
    }
}

pub fn find<'a>(conditions: &'a Option<Vec<Condition>>, type_: &str) -> Option<&'a Condition> {
    conditions.iter().flatten().find(|condition| condition.type_ == type_)
}

pub fn set(conditions: &mut Option<Vec<Condition>>, new: Condition) {
    let conditions = conditions.get_or_insert_default();
    match conditions.iter_mut().find(|old| old.type_ == new.type_) {
        Some(old) => *old = new,
        None => conditions.push(new),
    }
}
