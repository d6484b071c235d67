//! The order of a merged list: elements of the patch in the patch's order, the others where they were.
//!
//! Worked example: server `[a, b, c]`, order of the patch `[c, x, a]` → `[b, c, x, a]`: `b` is only on the server and
//! stood before `c`, so it comes before it.

use std::collections::HashMap;

use serde_json::Value;

/// Tells elements apart: scalars by value, objects by their merge key.
#[derive(Clone, Copy)]
pub(super) struct Identity<'k>(pub(super) Option<&'k str>);

impl Identity<'_> {
    pub(super) fn same(self, a: &Value, b: &Value) -> bool {
        match self.0 {
            None => a == b,
            Some(key) => a.get(key).is_some() && a.get(key) == b.get(key),
        }
    }

    /// What tells an element apart, as JSON text. None: it lacks the key, and is like no other.
    pub(super) fn of(self, item: &Value) -> Option<String> {
        match self.0 {
            None => Some(item.to_string()),
            Some(key) => item.get(key).map(Value::to_string),
        }
    }
}

/// Where the elements of a list stand: the first of each identity. Lists are as long as bodies allow, so they are not
/// searched element by element.
pub(super) struct Places<'k> {
    by: Identity<'k>,
    known: HashMap<String, usize>,
}

impl<'k> Places<'k> {
    pub(super) fn of(list: &[Value], by: Identity<'k>) -> Places<'k> {
        let mut places = Places { by, known: HashMap::with_capacity(list.len()) };
        list.iter().enumerate().for_each(|(at, item)| places.add(item, at));
        places
    }

    pub(super) fn add(&mut self, item: &Value, at: usize) {
        if let Some(identity) = self.by.of(item) {
            self.known.entry(identity).or_insert(at);
        }
    }

    pub(super) fn find(&self, item: &Value) -> Option<usize> {
        self.known.get(&self.by.of(item)?).copied()
    }
}

/// `merged` in the order that `wanted` asks for and `server` had.
pub(super) fn arrange(
    merged: Vec<Value>,
    wanted: &[Value],
    server: &[Value],
    by: Identity<'_>,
) -> Vec<Value> {
    let (wanted, server) = (Places::of(wanted, by), Places::of(server, by));
    let (mut patch, mut server_only): (Vec<Value>, Vec<Value>) =
        merged.into_iter().partition(|item| wanted.find(item).is_some());
    patch.sort_by_cached_key(|item| wanted.find(item));
    server_only.sort_by_cached_key(|item| server.find(item).unwrap_or(usize::MAX));
    interleave(server_only, patch, &server)
}

/// Merges the two lists; an element of the server goes first only if it stood before the other on the server.
fn interleave(server_only: Vec<Value>, patch: Vec<Value>, server: &Places<'_>) -> Vec<Value> {
    let mut merged = Vec::with_capacity(server_only.len() + patch.len());
    let mut left = server_only.into_iter().peekable();
    let mut right = patch.into_iter().peekable();
    while let (Some(kept), Some(patched)) = (left.peek(), right.peek()) {
        let before = match (server.find(kept), server.find(patched)) {
            (Some(kept), Some(patched)) => kept < patched,
            _ => false,
        };
        let next = if before { left.next() } else { right.next() };
        merged.extend(next);
    }
    merged.extend(left.chain(right));
    merged
}
