//! Chooses a container's devices: first those of its pod's init containers, then the near ones, then the plugin's favourites. Pure.

use std::collections::BTreeSet;

use super::inventory::Resource;
use crate::devices::wire::v1beta1::Offer;
use crate::placement::{Hints, NodeMask, Seat, Taken};

struct Candidate<'a> {
    id: &'a String,
    nodes: NodeMask,
    is_reused: bool,
}

/// `None`: the plugin names no NUMA nodes, so any will do.
pub fn hints(resource: &Resource, count: usize, taken: Taken<'_>, all: NodeMask) -> Option<Hints> {
    let free = candidates(resource, taken);
    let listed = |mask| resource.devices.values().filter(|device| device.nodes.meets(mask)).count();
    let fits_now = |mask| {
        free.iter().all(|it| !it.is_reused || it.nodes.width() == 0 || it.nodes.meets(mask))
            && free.iter().filter(|it| it.nodes.meets(mask)).count() >= count
    };
    (listed(all) > 0).then(|| Hints::new(all, |mask| listed(mask) >= count, fits_now))
}

/// The choice that is left to the plugin.
pub fn offer(
    resource: &Resource,
    count: usize,
    taken: Taken<'_>,
    near: Option<NodeMask>,
) -> Result<Offer, String> {
    let mut free = candidates(resource, taken);
    let tier = |it: &Candidate<'_>| (!it.is_reused, near.is_some_and(|mask| !it.nodes.meets(mask)));
    free.sort_by_key(tier);
    let Some(last) = free.get(count - 1).map(tier) else {
        let (name, left) = (&resource.name, free.len());
        return Err(format!(
            "requested number of devices unavailable for {name}. Requested: {count}, Available: {left}"
        ));
    };
    let certain = free.iter().take(count).filter(|it| it.is_reused || tier(it) < last);
    Ok(Offer {
        available: free.iter().filter(|it| tier(it) <= last).map(|it| it.id.clone()).collect(),
        must_include: certain.map(|it| it.id.clone()).collect(),
        size: count as i32,
    })
}

/// Ignores preferred devices that were not on offer.
pub fn settle(offer: Offer, mut preferred: Vec<String>) -> Vec<String> {
    let mut open: BTreeSet<String> = offer.available.iter().cloned().collect();
    preferred.extend(offer.available);
    offer
        .must_include
        .into_iter()
        .chain(preferred)
        .filter(|id| open.remove(id))
        .take(offer.size as usize)
        .collect()
}

fn candidates<'a, 'b>(resource: &'a Resource, taken: Taken<'b>) -> Vec<Candidate<'a>> {
    let ids = |seat: &'b Seat| seat.devices.get(&resource.name).into_iter().flatten();
    let (busy, reusable) = (taken.busy(ids), taken.reusable(ids));
    let free = resource.healthy().filter(|(id, _)| !busy.contains(id));
    free.map(|(id, nodes)| Candidate { id, nodes, is_reused: reusable.contains(id) }).collect()
}
