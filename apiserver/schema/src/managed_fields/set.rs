//! Sets of paths into an object, with the algebra that ownership needs.
//!
//! A path can be a member by itself and have members below it: owning a list element and owning its fields are two
//! things. In FieldsV1 the former is written as `.` inside the latter.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::path::Step;
use crate::Typed;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Set {
    members: BTreeSet<Step>,
    /// Never holds an empty set.
    children: BTreeMap<Step, Set>,
}

/// A place in an object while a set is made: whether it is in the set itself, and what below it is.
#[derive(Debug, Default)]
pub(super) struct Place {
    pub(super) itself: bool,
    pub(super) below: Set,
}

impl Place {
    /// Adds a place right below this one. Sets are made from the leaves up, so that each step is stored once, however long
    /// it is and however much is below it.
    pub(super) fn add(&mut self, step: &Step, place: Place) {
        if place.itself {
            self.below.members.insert(step.clone());
        }
        if !place.below.is_empty() {
            self.below.children.insert(step.clone(), place.below);
        }
    }
}

impl Set {
    pub(super) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.children.is_empty()
    }

    /// The empty path is the object itself and is not recorded.
    pub(super) fn insert(&mut self, path: &[Step]) {
        match path {
            [] => {}
            [last] => {
                self.members.insert(last.clone());
            }
            [first, rest @ ..] => self.children.entry(first.clone()).or_default().insert(rest),
        }
    }

    /// Whether the step itself is a member.
    pub(super) fn has(&self, step: &Step) -> bool {
        self.members.contains(step)
    }

    /// What is below a step; None if nothing.
    pub(super) fn below(&self, step: &Step) -> Option<&Set> {
        self.children.get(step)
    }

    pub(super) fn union(mut self, other: &Set) -> Set {
        self.members.extend(other.members.iter().cloned());
        for (step, set) in &other.children {
            let entry = self.children.entry(step.clone()).or_default();
            *entry = std::mem::take(entry).union(set);
        }
        self
    }

    pub(super) fn intersection(&self, other: &Set) -> Set {
        let members = self.members.intersection(&other.members).cloned().collect();
        let both =
            self.children.iter().filter_map(|(step, set)| Some((step, set, other.children.get(step)?)));
        let children = both.map(|(step, a, b)| (step.clone(), a.intersection(b)));
        Set { members, children: children.filter(|(_, set)| !set.is_empty()).collect() }
    }

    /// Takes out exactly the paths of `other`; what is below them stays.
    pub(super) fn difference(&self, other: &Set) -> Set {
        let mut rest = self.clone();
        rest.subtract(other);
        rest
    }

    /// [`Self::difference`] in place.
    pub(super) fn subtract(&mut self, other: &Set) {
        if !other.members.is_empty() {
            self.members.retain(|step| !other.has(step));
        }
        self.children.retain(|step, set| {
            other.below(step).inspect(|other| set.subtract(other));
            !set.is_empty()
        });
    }

    /// Takes out a field and everything below it.
    pub(super) fn remove_below(&mut self, path: &[&str]) {
        let Some((name, rest)) = path.split_first() else { return };
        let step = Step::field(name);
        if rest.is_empty() {
            self.members.remove(&step);
            self.children.remove(&step);
        } else if let Some(below) = self.children.get_mut(&step) {
            below.remove_below(rest);
            self.children.retain(|_, below| !below.is_empty());
        }
    }

    /// The number of paths.
    pub(super) fn len(&self) -> usize {
        self.members.len() + self.children.values().map(Set::len).sum::<usize>()
    }

    /// Visits every path behind `prefix`, members before what is below them.
    pub(super) fn each_path<'s>(&'s self, prefix: &mut Vec<&'s Step>, visit: &mut dyn FnMut(&[&Step])) {
        for step in &self.members {
            prefix.push(step);
            visit(prefix);
            prefix.pop();
        }
        for (step, set) in &self.children {
            prefix.push(step);
            set.each_path(prefix, visit);
            prefix.pop();
        }
    }

    /// The set with every declared field on the way to a member as a member itself: taking out the last field of a
    /// struct takes out the struct.
    pub(super) fn with_named_parents(&self, ty: Option<Typed<'_>>) -> Set {
        let mut members = self.members.clone();
        let mut children = BTreeMap::new();
        for (step, set) in &self.children {
            let (named, below) = match (step, ty) {
                (Step::Field(name), Some(ty)) => (ty.field(name).is_some(), ty.member(name)),
                (_, Some(ty)) => (false, ty.as_list().map(|list| ty.with(list.element))),
                (_, None) => (false, None),
            };
            if named {
                members.insert(step.clone());
            }
            children.insert(step.clone(), set.with_named_parents(below));
        }
        Set { members, children }
    }

    /// `{"f:spec":{"f:replicas":{}}}`
    pub(super) fn to_fields_v1(&self) -> Value {
        let mut object = Map::new();
        for step in self.members.iter().filter(|step| !self.children.contains_key(step)) {
            object.insert(step.encode(), Value::Object(Map::new()));
        }
        for (step, set) in &self.children {
            let mut below = set.to_fields_v1();
            if let (true, Value::Object(below)) = (self.members.contains(step), &mut below) {
                below.insert(".".into(), Value::Object(Map::new()));
            }
            object.insert(step.encode(), below);
        }
        Value::Object(object)
    }

    /// None if the value is not FieldsV1. Steps of unknown sorts are dropped, as the format asks.
    pub(super) fn from_fields_v1(fields: &Value) -> Option<Set> {
        let mut place = Place::default();
        for (key, value) in fields.as_object()?.iter().filter(|(key, _)| *key != ".") {
            let members = value.as_object()?;
            let Some(step) = Step::parse(key) else { continue };
            let itself = members.is_empty() || members.contains_key(".");
            place.add(&step, Place { itself, below: Set::from_fields_v1(value)? });
        }
        Some(place.below)
    }
}
