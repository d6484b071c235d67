//! Shuffle sharding: each flow has a hand of queues, so that a flood fills few of those that another flow may use.
//!
//! The hand comes from the flow's hash alone. Source: k8s.io/apiserver util/shufflesharding (behaviour).

/// Bits of the hash that a hand may use up.
pub const HASH_BITS: u32 = 60;
/// Most cards in a hand for which there are enough bits.
const CARDS: usize = 15;

/// Bits that dealing takes, rounded up.
pub fn entropy_bits(queues: u32, hand_size: u32) -> u32 {
    (f64::from(queues).log2() * f64::from(hand_size)).ceil() as u32
}

/// The different queues of a flow. `hand_size` is at most `queues`, and [`entropy_bits`] at most [`HASH_BITS`].
pub fn deal(mut hash: u64, queues: u32, hand_size: u32) -> impl ExactSizeIterator<Item = u32> {
    let cards = (hand_size as usize).clamp(1, CARDS);
    let mut rests = [0_u32; CARDS];
    for (dealt, rest) in rests.iter_mut().enumerate().take(cards) {
        let left = u64::from(queues).saturating_sub(dealt as u64).max(1);
        *rest = (hash % left) as u32;
        hash /= left;
    }
    (0..cards).map(move |at| {
        // A number among the cards that were left when it was dealt becomes one among all of them.
        rests[..at].iter().rev().fold(rests[at], |card, earlier| card + u32::from(card >= *earlier))
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_hand_has_different_queues_and_all_queues_are_dealt() {
        let mut seen = BTreeSet::new();
        for flow in 0..2000_u64 {
            let hand: BTreeSet<u32> = deal(flow.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 4, 64, 6).collect();
            assert_eq!(hand.len(), 6);
            assert!(hand.iter().all(|queue| *queue < 64));
            seen.extend(hand);
        }
        assert_eq!(seen.len(), 64);
        assert_eq!(deal(5, 1, 1).collect::<Vec<_>>(), [0]);
        assert_eq!(entropy_bits(64, 6), 36);
    }
}
