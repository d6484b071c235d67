//! Keeps an object as its difference from a similar one, the *model* (docs/adr/0049-objects-as-differences.md).
//!
//! A model is plain bytes, so reading takes one step. It lives as long as a difference refers to it.

use std::collections::VecDeque;

use bytes::Bytes;
use lz4_flex::block::{compress_with_dict, decompress_with_dict};

/// Objects of these sizes are packed. Smaller ones gain little, and LZ4 looks back only 64 KiB.
const PACKED_BYTES: std::ops::Range<usize> = 512..60 << 10;
/// An object that shrinks less becomes a model. Even if each object keeps an old model alive, that costs only a third more.
const PACKED_LEAST_RATIO: usize = 3;
/// A model's length differs by at most the object's length divided by this.
const PACKED_LENGTH_TOLERANCE: usize = 16;
const RECENT_MODELS: usize = 16;

#[derive(Debug, Clone)]
pub struct Packed {
    model: Bytes,
    difference: Box<[u8]>,
    length: usize,
}

impl Packed {
    /// Tries only the model with the nearest length. That is most likely one in the same state, such as another running pod.
    fn new<'m>(bytes: &[u8], models: impl Iterator<Item = &'m Bytes>) -> Option<Self> {
        let distance = |model: &&Bytes| model.len().abs_diff(bytes.len());
        let model = models
            .min_by_key(distance)
            .filter(|model| distance(model) <= bytes.len() / PACKED_LENGTH_TOLERANCE)?;
        let difference = compress_with_dict(bytes, model);
        (difference.len() * PACKED_LEAST_RATIO <= bytes.len()).then(|| Self {
            model: model.clone(),
            difference: difference.as_slice().into(),
            length: bytes.len(),
        })
    }

    pub fn model(&self) -> &Bytes {
        &self.model
    }

    pub fn unpacked_length(&self) -> usize {
        self.length
    }

    pub fn unpack(&self) -> Vec<u8> {
        decompress_with_dict(&self.difference, self.length, &self.model)
            .expect("it was compressed with this model")
    }
}

/// Remembers the last objects of a resource that resembled no other.
#[derive(Default)]
pub struct Packer {
    recent: VecDeque<Bytes>,
}

impl Packer {
    /// `near` has the models of the objects with the nearest names.
    pub fn pack<'m>(&mut self, bytes: &Bytes, near: impl Iterator<Item = &'m Bytes>) -> Option<Packed> {
        if !PACKED_BYTES.contains(&bytes.len()) {
            return None;
        }
        let packed = Packed::new(bytes, near).or_else(|| Packed::new(bytes, self.recent.iter()));
        if packed.is_none() {
            self.recent.truncate(RECENT_MODELS - 1);
            self.recent.push_front(bytes.clone());
        }
        packed
    }
}

#[cfg(test)]
mod tests {
    use rand::prelude::*;

    use super::*;

    #[test]
    fn similar_objects_take_a_tenth_and_read_the_same() {
        let (mut random, mut packer) = (StdRng::seed_from_u64(1), Packer::default());
        let templates = [1000, 3000, 6000, 30_000]
            .map(|length| Vec::from_iter((0..length).map(|_| random.random::<u8>())));
        let (mut plain, mut kept) = (0, 0);
        for template in templates.iter().cycle().take(400) {
            let mut bytes = template.clone();
            for _ in 0..10 {
                bytes.insert(random.random_range(0..=bytes.len()), random.random());
            }
            let packed = packer.pack(&bytes.clone().into(), std::iter::empty());
            assert!(packed.as_ref().is_none_or(|packed| packed.unpack() == bytes));
            plain += bytes.len();
            kept += packed.map_or(bytes.len(), |packed| packed.difference.len());
        }
        assert!(10 * kept < plain, "{kept} of {plain}");
    }
}
