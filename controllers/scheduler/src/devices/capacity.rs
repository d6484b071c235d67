//! Consumable capacity: the amounts that a request takes of a device.

use balsa_machinery::quantity::Quantity;
use k8s_openapi::api::resource::v1::{
    CapacityRequestPolicyRange, CapacityRequirements, Device, DeviceCapacity,
};

use super::claims::Usage;
use crate::resources::parse;

pub struct Share<'a> {
    pub name: &'a str,
    pub amount: Quantity,
    /// The part of the capacity that other pods leave.
    pub free: Quantity,
}

/// A share of each capacity of the device, or `None` if it cannot serve the request.
pub fn shares<'a>(
    device: &'a Device,
    wanted: Option<&CapacityRequirements>,
    usage: Option<&Usage>,
) -> Option<Vec<Share<'a>>> {
    let wanted = wanted.and_then(|wanted| wanted.requests.as_ref());
    for (name, _) in wanted.into_iter().flatten() {
        device.capacity.as_ref()?.get(name)?;
    }
    if wanted.is_none() && device.allow_multiple_allocations != Some(true) {
        return Some(Vec::new());
    }
    let shares = device.capacity.iter().flatten().map(|(name, capacity)| {
        let amount = amount(capacity, wanted.and_then(|wanted| wanted.get(name)).map(parse))?;
        let used = usage.and_then(|usage| usage.consumed.get(name));
        let free = parse(&capacity.value) - used.copied().unwrap_or(Quantity::ZERO);
        // A negative share would make room for others that the device does not have.
        (Quantity::ZERO..=free).contains(&amount).then_some(Share { name, amount, free })
    });
    shares.collect()
}

/// Rounds a request up by the policy. Without a request it is the policy's default, or else the whole capacity.
fn amount(capacity: &DeviceCapacity, wanted: Option<Quantity>) -> Option<Quantity> {
    let Some(policy) = &capacity.request_policy else {
        return wanted.or_else(|| Some(parse(&capacity.value)));
    };
    let Some(wanted) = wanted else { return Some(parse(policy.default.as_ref().unwrap_or(&capacity.value))) };
    match (&policy.valid_range, policy.valid_values.as_deref().unwrap_or_default()) {
        (Some(range), _) => within(range, wanted),
        (None, []) => Some(wanted),
        (None, values) => values.iter().map(parse).filter(|value| *value >= wanted).min(),
    }
}

fn within(range: &CapacityRequestPolicyRange, wanted: Quantity) -> Option<Quantity> {
    let least = parse(&range.min);
    let amount = match range.step.as_ref().filter(|_| wanted > least) {
        Some(step) => {
            let step = parse(step).value().unsigned_abs();
            let above = wanted.value().abs_diff(least.value()).checked_next_multiple_of(step)?;
            Quantity::from_bytes(least.value().checked_add_unsigned(above)?)
        }
        None => wanted.max(least),
    };
    range.max.as_ref().is_none_or(|most| amount <= parse(most)).then_some(amount)
}
