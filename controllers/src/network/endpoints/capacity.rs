//! Cuts an Endpoints object to its limit. Ready addresses stay first, and each subset keeps its share.

use balsa_controller_runtime::object::{annotate, annotation};
use k8s_openapi::api::core::v1::{EndpointAddress, EndpointSubset, Endpoints};

const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

/// Returns whether addresses were removed.
pub fn truncate(subsets: &mut Vec<EndpointSubset>, limit: usize) -> bool {
    let ready = share(subsets.iter_mut().map(|subset| &mut subset.addresses).collect(), limit);
    let not_ready = share(
        subsets.iter_mut().map(|subset| &mut subset.not_ready_addresses).collect(),
        limit.saturating_sub(ready),
    );
    subsets.retain(|subset| subset.addresses.is_some() || subset.not_ready_addresses.is_some());
    ready + not_ready > limit
}

/// Returns how many addresses there were.
fn share(lists: Vec<&mut Option<Vec<EndpointAddress>>>, room: usize) -> usize {
    let total: usize = lists.iter().map(|list| list.as_ref().map_or(0, Vec::len)).sum();
    let mut left = room;
    for list in lists {
        let mut kept = list.take().unwrap_or_default();
        kept.truncate((kept.len() * room).div_ceil(total.max(1)).min(left));
        left -= kept.len();
        *list = Some(kept).filter(|kept| !kept.is_empty());
    }
    total
}

pub fn is_marked(endpoints: &Endpoints) -> bool {
    annotation(&endpoints.metadata, OVER_CAPACITY).is_some()
}

pub fn marked(mut endpoints: Endpoints, is_truncated: bool) -> Endpoints {
    if is_truncated {
        annotate(&mut endpoints.metadata, OVER_CAPACITY, "truncated");
    } else if let Some(annotations) = &mut endpoints.metadata.annotations {
        annotations.remove(OVER_CAPACITY);
    }
    endpoints
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_addresses_stay_first() {
        let list = |count| (count > 0).then(|| vec![EndpointAddress::default(); count]);
        let subset = |(ready, other)| EndpointSubset {
            addresses: list(ready),
            not_ready_addresses: list(other),
            ports: None,
        };
        for (limit, kept) in [(20, [(8, 4), (4, 4)]), (14, [(8, 1), (4, 1)]), (6, [(4, 0), (2, 0)])] {
            let mut subsets = [(8, 4), (4, 4)].map(subset).to_vec();
            assert_eq!(truncate(&mut subsets, limit), limit < 20);
            assert_eq!(subsets, kept.map(subset));
        }
    }
}
