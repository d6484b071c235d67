//! Finds the devices of one node that could serve a request if the pod asked for nothing else.

use balsa_controller_runtime::device::{selects, tolerates};
use balsa_machinery::quantity::Quantity;
use balsa_machinery::taint::{NO_EXECUTE, NO_SCHEDULE};
use k8s_openapi::api::resource::v1::DeviceAttribute;

use super::capacity::{Share, shares};
use super::demand::Alternative;
use super::pools::{Flaw, Offer, Pool};
use super::{Budget, Devices, Miss};
use crate::facts::NodeInfo;

/// The devices that one node reaches.
pub struct Supply<'a> {
    devices: &'a Devices,
    node: &'a NodeInfo,
    pub pools: Vec<&'a Pool>,
    /// For each pool, the amounts of its counters that allocated devices leave.
    pub counters: Vec<Vec<Quantity>>,
}

pub struct Candidate<'a> {
    pub offer: &'a Offer,
    /// The position in [`Supply::pools`].
    pub pool: usize,
    /// Other claims have shares of it, so its counters are consumed already.
    pub is_in_use: bool,
    pub shares: Vec<Share<'a>>,
    /// Its value for each of the alternative's constraints.
    pub attributes: Vec<&'a DeviceAttribute>,
}

impl<'a> Supply<'a> {
    pub fn new(devices: &'a Devices, node: &'a NodeInfo) -> Self {
        let pools = devices.pools.at(node);
        let counters = pools.iter().map(|pool| {
            let mut left = pool.counters.clone();
            let used = pool
                .offers
                .iter()
                .filter(|offer| !offer.consumes.is_empty() && devices.claims.usage(&offer.id).is_some());
            used.flat_map(|offer| &offer.consumes).for_each(|&(at, amount)| left[at] = left[at] - amount);
            left
        });
        Self { devices, node, counters: counters.collect(), pools }
    }

    /// A request for all devices has no candidates if one of them is not available.
    pub fn candidates(&self, wanted: &Alternative, budget: &Budget) -> Result<Vec<Candidate<'a>>, Miss> {
        let (mut candidates, wants_all) = (Vec::new(), wanted.count.is_none());
        for (at, pool) in self.pools.iter().enumerate() {
            if let Some(flaw) = pool.flaw.filter(|_| wants_all) {
                let state = if flaw == Flaw::Invalid { "invalid" } else { "being updated" };
                let reason = format!(
                    "request {}: asks for all devices, but resource pool {} is currently {state}",
                    wanted.name, pool.id
                );
                return Err(Miss::Node(reason.into()));
            }
            for offer in pool.offers.iter().filter(|offer| offer.reach().includes(self.node)) {
                let usage = self.devices.claims.usage(&offer.id).filter(|_| !wanted.is_admin());
                let is_free = usage.is_none_or(|usage| usage.owners == 0 && offer.is_shared());
                if !(is_free || wants_all) || !is_selected(offer, wanted, budget)? {
                    continue;
                }
                let Some(shares) = shares(offer.device(), wanted.request.capacity.as_ref(), usage) else {
                    continue;
                };
                match attributes(offer, wanted).filter(|_| is_free && self.is_tolerated(offer, wanted)) {
                    Some(attributes) => candidates.push(Candidate {
                        offer,
                        pool: at,
                        is_in_use: usage.is_some(),
                        shares,
                        attributes,
                    }),
                    None if wants_all => return Ok(Vec::new()),
                    None => {}
                }
            }
        }
        Ok(candidates)
    }

    fn is_tolerated(&self, offer: &Offer, wanted: &Alternative) -> bool {
        let (spec, device) = (&offer.slice.spec, offer.device());
        let names = [&spec.driver, &spec.pool.name, &device.name];
        let rules =
            self.devices.taint_rules.values().filter(|rule| selects(rule, names)).map(|rule| &rule.spec);
        let ruled = rules.map(|rule| (&*rule.taint.key, rule.taint.value.as_deref(), &*rule.taint.effect));
        let own =
            device.taints.iter().flatten().map(|taint| (&*taint.key, taint.value.as_deref(), &*taint.effect));
        let mut taints = own.chain(ruled).filter(|(.., effect)| matches!(*effect, NO_SCHEDULE | NO_EXECUTE));
        self.devices.ignores_taints
            || taints.all(|taint| {
                wanted.request.tolerations.iter().flatten().any(|toleration| tolerates(toleration, taint))
            })
    }
}

fn is_selected(offer: &Offer, wanted: &Alternative, budget: &Budget) -> Result<bool, Miss> {
    wanted.selectors.iter().try_fold(true, |so_far, selector| Ok(so_far && selector.selects(offer, budget)?))
}

/// `None` if the device lacks an attribute that a constraint names.
fn attributes<'a>(offer: &'a Offer, wanted: &Alternative) -> Option<Vec<&'a DeviceAttribute>> {
    let names = wanted
        .constraints
        .iter()
        .map(|(_, rule)| rule.match_attribute.as_ref().or(rule.distinct_attribute.as_ref()));
    names.map(|name| offer.attribute(name?)).collect()
}
