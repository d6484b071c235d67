//! What a PriorityLevelConfiguration says, as numbers.

use balsa_kinds::flow::hand;
use balsa_kinds::flow::objects::EXEMPT;
use k8s_openapi::api::flowcontrol::v1::PriorityLevelConfigurationSpec;

use super::level::Kind;
use super::queues::Shape;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Terms {
    pub kind: Kind,
    pub shares: u32,
    pub lendable_percent: u32,
    /// None: all that others lend.
    pub borrowing_percent: Option<u32>,
}

/// Part of a level's seats that one request may take.
const ONE_REQUEST: f64 = 0.15;
/// Where there are no queues to wait in: the estimate's own bound.
const ANY: u32 = u32::MAX;

impl Terms {
    /// An error for what validation would not let through.
    pub(super) fn of(name: &str, spec: &PriorityLevelConfigurationSpec) -> Result<Terms, &'static str> {
        if (name == EXEMPT) != (spec.type_ == "Exempt") {
            return Err("only the level named exempt is, and it always is");
        }
        let number = |value: Option<i32>| u32::try_from(value.unwrap_or_default()).unwrap_or_default();
        if spec.type_ == "Exempt" {
            let exempt = spec.exempt.clone().unwrap_or_default();
            return Ok(Terms {
                kind: Kind::Exempt,
                shares: number(exempt.nominal_concurrency_shares),
                lendable_percent: number(exempt.lendable_percent).min(100),
                borrowing_percent: None,
            });
        }
        let limited = spec.limited.as_ref().ok_or("spec.limited is missing")?;
        let response = limited.limit_response.clone();
        let kind = match (response.type_.as_str(), response.queuing) {
            ("Reject", _) => Kind::Reject,
            ("Queue", Some(queuing)) => Kind::Queue(Shape {
                queues: number(queuing.queues),
                hand_size: number(queuing.hand_size),
                length_limit: number(queuing.queue_length_limit),
            }),
            _ => return Err("spec.limited.limitResponse says neither Reject nor how to queue"),
        };
        if let Kind::Queue(Shape { queues, hand_size, .. }) = kind
            && (hand_size == 0
                || hand_size > queues
                || hand::entropy_bits(queues, hand_size) > hand::HASH_BITS)
        {
            return Err("its queues cannot be dealt");
        }
        Ok(Terms {
            kind,
            shares: number(limited.nominal_concurrency_shares),
            lendable_percent: number(limited.lendable_percent).min(100),
            borrowing_percent: limited.borrowing_limit_percent.map(|percent| number(Some(percent))),
        })
    }

    /// Seats that one request may take, so that a wide one does not hold up all others.
    pub(super) fn most_seats(&self, nominal: u32) -> u32 {
        match self.kind {
            Kind::Exempt | Kind::Reject => ANY,
            Kind::Queue(shape) => {
                let part = (f64::from(nominal) * ONE_REQUEST).ceil() as u32;
                part.min(nominal / shape.hand_size).max(1)
            }
        }
    }
}
