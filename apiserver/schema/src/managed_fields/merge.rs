//! An applied configuration laid over a live object, by schema: leaves of the configuration win, lists with keys are
//! merged element by element, and nothing is ever removed here (see `remove.rs`).

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::path::Step;
use super::shape::{Shape, element_step, elements, member_type, members, shape};
use crate::Typed;
use crate::types::List;

/// The error is the stock text about list elements that cannot be told apart.
pub(super) fn merge(live: &Value, applied: &Value, ty: Typed<'_>) -> Result<Value, String> {
    visit(Some(live), Some(applied), ty).map(|merged| merged.unwrap_or_else(|| Value::Object(Map::new())))
}

fn visit(live: Option<&Value>, applied: Option<&Value>, ty: Typed<'_>) -> Result<Option<Value>, String> {
    match shape(ty, live, applied) {
        Shape::Leaf => Ok(leaf(live, applied)),
        Shape::Members => merge_members(live, applied, ty),
        Shape::Elements(list) => merge_elements(live, applied, ty, list),
    }
}

fn leaf(live: Option<&Value>, applied: Option<&Value>) -> Option<Value> {
    applied.or(live).cloned()
}

fn merge_members(
    live: Option<&Value>,
    applied: Option<&Value>,
    ty: Typed<'_>,
) -> Result<Option<Value>, String> {
    let (before, over) = (members(live), members(applied));
    if before.is_none_or(Map::is_empty) && over.is_none_or(Map::is_empty) {
        return Ok(leaf(live, applied));
    }
    let mut merged = Map::new();
    let only_live =
        before.into_iter().flatten().filter(|(name, _)| !over.is_some_and(|map| map.contains_key(*name)));
    for (name, value) in only_live {
        merged.insert(name.clone(), value.clone());
    }
    for (name, value) in over.into_iter().flatten() {
        let live = before.and_then(|map| map.get(name));
        if let Some(value) = visit(live, Some(value), member_type(ty, name))? {
            merged.insert(name.clone(), value);
        }
    }
    Ok(Some(Value::Object(merged)))
}

/// Elements that both have keep the order of the configuration; elements only on the live side keep their place
/// before the shared element that followed them.
fn merge_elements(
    live: Option<&Value>,
    applied: Option<&Value>,
    ty: Typed<'_>,
    list: &List,
) -> Result<Option<Value>, String> {
    if elements(live).is_empty() && elements(applied).is_empty() {
        return Ok(leaf(live, applied));
    }
    let left = Steps::of(elements(live), ty, list)?;
    let right = Steps::of(elements(applied), ty, list)?;
    if let Some(step) = right.first_repeated() {
        return Err(format!("duplicate entries for key {step}"));
    }
    let mut order = Interleave { left: &left, right: &right, merged: Vec::new() };
    order.run();
    let element = ty.with(list.element);
    let merged = order.merged.into_iter().map(|(live, applied)| visit(live, applied, element));
    let merged: Vec<Value> = merged.filter_map(Result::transpose).collect::<Result<_, _>>()?;
    Ok(Some(Value::Array(merged)))
}

/// The elements of a list with what tells them apart, and where each is.
struct Steps<'v> {
    items: Vec<(Step, &'v Value)>,
    places: BTreeMap<Step, Place>,
}

struct Place {
    first: usize,
    count: usize,
}

impl<'v> Steps<'v> {
    fn of(items: &'v [Value], ty: Typed<'_>, list: &List) -> Result<Steps<'v>, String> {
        let mut steps = Steps { items: Vec::with_capacity(items.len()), places: BTreeMap::new() };
        for (at, item) in items.iter().enumerate() {
            let step = element_step(ty, list, item).map_err(|error| format!("element {at}: {error}"))?;
            steps.places.entry(step.clone()).or_insert(Place { first: at, count: 0 }).count += 1;
            steps.items.push((step, item));
        }
        Ok(steps)
    }

    /// The first step that was there before.
    fn first_repeated(&self) -> Option<&Step> {
        let repeats = |at: usize, step: &Step| self.find(step).is_some_and(|first| first < at);
        self.items.iter().enumerate().find(|(at, (step, _))| repeats(*at, step)).map(|(_, (step, _))| step)
    }

    fn find(&self, step: &Step) -> Option<usize> {
        self.places.get(step).map(|place| place.first)
    }

    /// An element that occurs more than once is replaced, not merged.
    fn unrepeated(&self, step: &Step, item: &'v Value) -> Option<&'v Value> {
        self.places.get(step).is_some_and(|place| place.count == 1).then_some(item)
    }
}

struct Interleave<'a, 'v> {
    left: &'a Steps<'v>,
    right: &'a Steps<'v>,
    merged: Vec<(Option<&'v Value>, Option<&'v Value>)>,
}

impl Interleave<'_, '_> {
    fn run(&mut self) {
        let mut shared =
            self.right.items.iter().map(|(step, _)| step).filter(|step| self.left.find(step).is_some());
        let mut next_shared = shared.next();
        let (mut l, mut r) = (0, 0);
        while l < self.left.items.len() || r < self.right.items.len() {
            if let (Some((at_left, item)), Some((at_right, applied))) =
                (self.left.items.get(l), self.right.items.get(r))
            {
                if at_left == at_right {
                    self.merged.push((self.left.unrepeated(at_left, item), Some(*applied)));
                    (l, r) = (l + 1, r + 1);
                    next_shared = shared.next();
                    continue;
                }
                let also_applied = self.right.find(at_left).is_some();
                if also_applied && next_shared.is_some_and(|step| step != at_left) {
                    // It comes later, where the configuration has it.
                    l += 1;
                    continue;
                }
            }
            if let Some((step, item)) = self.left.items.get(l) {
                match self.right.find(step) {
                    None => {
                        self.merged.push((Some(*item), None));
                        l += 1;
                        continue;
                    }
                    // Merged already, with the configuration's element.
                    Some(at) if at < r => {
                        l += 1;
                        continue;
                    }
                    Some(_) => {}
                }
            }
            if let Some((step, applied)) = self.right.items.get(r) {
                let live = self.left.find(step).map(|at| self.left.items[at].1);
                self.merged.push((live.and_then(|item| self.left.unrepeated(step, item)), Some(*applied)));
                r += 1;
                if next_shared == Some(step) {
                    next_shared = shared.next();
                }
            }
        }
    }
}
