//! Chooses the pod to evict, in stock's order. Pure.

use std::cmp::Reverse;

pub struct Candidate {
    pub uid: String,
    pub priority: i32,
    /// Zero for inodes and process ids, which cannot be requested.
    pub requested: i64,
    pub used: i64,
}

/// Pods above their request go first, among them the lowest priority, and then the largest excess.
pub fn victim(candidates: &[Candidate]) -> Option<&Candidate> {
    candidates
        .iter()
        .min_by_key(|pod| (pod.used <= pod.requested, pod.priority, Reverse(pod.used - pod.requested)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excess_outweighs_priority_and_priority_outweighs_size() {
        // Priority, request and usage, in the order of eviction.
        let order =
            [(-1, 0, 1), (0, 10, 90), (0, 500, 510), (9, 0, 900), (-5, 10, 10), (-5, 900, 800), (0, 5, 5)];
        let mut pods = Vec::new();
        for (place, (priority, requested, used)) in order.into_iter().enumerate().rev() {
            pods.push(Candidate { uid: place.to_string(), priority, requested, used });
            assert_eq!(victim(&pods).unwrap().uid, place.to_string());
        }
    }
}
