//! A map from key ranges to values that finds all ranges with a key in them.
//!
//! It is a treap ordered by the start of the ranges. Each node knows the greatest end below it, so a search skips a branch
//! whose ranges all end before the key. Adding and removing a range take O(log n).

use std::cmp::Ordering;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use crate::mvcc::KeyRange;

#[derive(Debug, Default)]
pub struct Intervals<V> {
    root: Tree<V>,
    /// Clients cannot choose the shape of the tree. No result depends on it.
    priorities: RandomState,
}

type Tree<V> = Option<Box<Node<V>>>;

#[derive(Debug)]
struct Node<V> {
    range: KeyRange,
    value: V,
    priority: u64,
    end: End,
    greatest_end: End,
    left: Tree<V>,
    right: Tree<V>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    Before(Arc<[u8]>),
    Never,
}

impl<V> Intervals<V> {
    pub fn get_mut(&mut self, range: &KeyRange) -> Option<&mut V> {
        let mut node = self.root.as_mut()?;
        loop {
            node = match range.cmp(&node.range) {
                Ordering::Less => node.left.as_mut()?,
                Ordering::Greater => node.right.as_mut()?,
                Ordering::Equal => return Some(&mut node.value),
            };
        }
    }

    /// Adds the range, or replaces its value.
    pub fn insert(&mut self, range: KeyRange, value: V) {
        let (before, after) = split(self.root.take(), &range);
        let end = range.end_bound().map_or(End::Never, |end| End::Before(end.into()));
        let priority = self.priorities.hash_one(&range);
        let node = Node { range, value, priority, greatest_end: end.clone(), end, left: None, right: None };
        self.root = join(join(before, Some(Box::new(node))), after);
    }

    pub fn remove(&mut self, range: &KeyRange) {
        let (before, after) = split(self.root.take(), range);
        self.root = join(before, after);
    }

    /// Visits the values of the ranges that contain `key`, in the order of the ranges.
    pub fn visit(&self, key: &[u8], mut visit: impl FnMut(&V)) {
        search(&self.root, key, &mut visit);
    }

    /// Returns the values in the order of their ranges.
    pub fn into_values(self) -> Vec<V> {
        let mut values = Vec::new();
        gather(self.root, &mut values);
        values
    }
}

impl<V> Node<V> {
    fn with_children(mut self: Box<Self>, left: Tree<V>, right: Tree<V>) -> Tree<V> {
        let below = left.iter().chain(&right).map(|child| &child.greatest_end);
        self.greatest_end = below.fold(&self.end, Ord::max).clone();
        (self.left, self.right) = (left, right);
        Some(self)
    }
}

/// Returns the ranges before and after `range`, and drops that one.
fn split<V>(tree: Tree<V>, range: &KeyRange) -> (Tree<V>, Tree<V>) {
    let Some(mut node) = tree else { return (None, None) };
    let (left, right) = (node.left.take(), node.right.take());
    match range.cmp(&node.range) {
        Ordering::Equal => (left, right),
        Ordering::Less => {
            let (before, after) = split(left, range);
            (before, node.with_children(after, right))
        }
        Ordering::Greater => {
            let (before, after) = split(right, range);
            (node.with_children(left, before), after)
        }
    }
}

fn join<V>(before: Tree<V>, after: Tree<V>) -> Tree<V> {
    match (before, after) {
        (None, tree) | (tree, None) => tree,
        (Some(mut top), Some(after)) if top.priority > after.priority => {
            let (left, right) = (top.left.take(), top.right.take());
            top.with_children(left, join(right, Some(after)))
        }
        (before, Some(mut top)) => {
            let (left, right) = (top.left.take(), top.right.take());
            top.with_children(join(before, left), right)
        }
    }
}

fn search<V>(tree: &Tree<V>, key: &[u8], visit: &mut impl FnMut(&V)) {
    let Some(node) = tree else { return };
    if matches!(&node.greatest_end, End::Before(end) if **end <= *key) {
        return;
    }
    search(&node.left, key, visit);
    if node.range.start() <= key {
        if node.range.contains(key) {
            visit(&node.value);
        }
        search(&node.right, key, visit);
    }
}

fn gather<V>(tree: Tree<V>, values: &mut Vec<V>) {
    let Some(node) = tree else { return };
    gather(node.left, values);
    values.push(node.value);
    gather(node.right, values);
}
