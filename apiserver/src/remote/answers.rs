//! Answers that count for a while, so that the same question is not asked again.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use crate::limits;

/// Keeps no question, since it may be a secret: only its hash.
pub struct Answers<T> {
    granted: Known<T>,
    /// Kept apart: anyone can collect refusals, and they must not push out the answers that other clients depend on.
    refused: Known<T>,
}

type Known<T> = Mutex<HashMap<[u8; 32], (T, Instant)>>;

impl<T> Default for Answers<T> {
    fn default() -> Self {
        Answers { granted: Mutex::default(), refused: Mutex::default() }
    }
}

impl<T: Clone> Answers<T> {
    pub fn key(question: &[u8]) -> [u8; 32] {
        Sha256::digest(question).into()
    }

    pub fn get(&self, key: &[u8; 32]) -> Option<T> {
        [&self.refused, &self.granted].into_iter().find_map(|known| {
            let known = known.lock();
            let (answer, until) = known.get(key)?;
            (Instant::now() < *until).then(|| answer.clone())
        })
    }

    /// A lifetime of zero keeps nothing.
    pub fn keep(&self, key: [u8; 32], answer: T, lifetime: Duration) {
        insert(&self.granted, key, answer, lifetime);
    }

    pub(crate) fn keep_refusal(&self, key: [u8; 32], answer: T, lifetime: Duration) {
        self.granted.lock().remove(&key);
        insert(&self.refused, key, answer, lifetime);
    }
}

fn insert<T>(known: &Known<T>, key: [u8; 32], answer: T, lifetime: Duration) {
    if lifetime.is_zero() {
        return;
    }
    let now = Instant::now();
    let mut known = known.lock();
    if known.len() >= limits::KEPT_ANSWERS {
        // Expired answers go, and a random eighth of the others: a flood never empties the table at once.
        known.retain(|_, (_, until)| now < *until && rand::random_ratio(7, 8));
    }
    known.insert(key, (answer, now + lifetime));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn answers_count_for_their_lifetime() {
        let answers = Answers::default();
        let (short, none) = (Answers::<u8>::key(b"short"), Answers::<u8>::key(b"none"));
        answers.keep(short, 1, Duration::from_secs(10));
        answers.keep(none, 2, Duration::ZERO);
        assert_eq!((answers.get(&short), answers.get(&none)), (Some(1), None));
        tokio::time::advance(Duration::from_secs(10)).await;
        assert_eq!(answers.get(&short), None);
    }

    #[tokio::test]
    async fn a_flood_of_refusals_pushes_out_no_other_answer() {
        let (answers, key, lifetime) = (Answers::default(), Answers::<u8>::key, Duration::from_secs(3600));
        answers.keep(key(b"valid"), 1, lifetime);
        for number in 0..2 * limits::KEPT_ANSWERS {
            answers.keep_refusal(Answers::<u8>::key(&number.to_le_bytes()), 0, lifetime);
        }
        assert_eq!(answers.get(&key(b"valid")), Some(1));
        assert!(answers.refused.lock().len() <= limits::KEPT_ANSWERS);
    }
}
