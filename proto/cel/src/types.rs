//! Defines the types that the checker works with.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use super::limits;
use super::shape::{Kind, Object, Shape};

#[derive(Clone, Debug, PartialEq)]
pub enum Type {
    /// Anything: found out when it runs.
    Dyn,
    /// The type of what is already complained about.
    Error,
    Null,
    Bool,
    Int,
    Uint,
    Double,
    String,
    Bytes,
    Duration,
    Timestamp,
    List(Arc<Type>),
    Map(Arc<(Type, Type)>),
    Optional(Arc<Type>),
    /// The type of a type.
    Type,
    /// Data with a schema.
    Object(Arc<Object>),
    /// A type of values for patches, by its name; see [`super::message`].
    Message(Arc<str>),
    /// A type of a library, such as `net.IP`.
    Opaque(&'static str),
    /// A type that is still to be found out: of `[]`, or of a function's parameters.
    Variable(u32),
}

impl Type {
    pub fn list(element: Type) -> Type {
        Type::List(Arc::new(element))
    }

    pub fn map(key: Type, value: Type) -> Type {
        Type::Map(Arc::new((key, value)))
    }

    pub fn optional(value: Type) -> Type {
        Type::Optional(Arc::new(value))
    }

    fn is_open(&self) -> bool {
        matches!(self, Type::Dyn | Type::Error)
    }

    /// Null may stand for values of these types.
    fn takes_null(&self) -> bool {
        matches!(
            self,
            Type::Null
                | Type::Object(_)
                | Type::Message(_)
                | Type::Opaque(_)
                | Type::Optional(_)
                | Type::Duration
                | Type::Timestamp
        )
    }

    /// Whether `self` says as much as `other`, or less.
    fn is_as_general_as(&self, other: &Type) -> bool {
        match (self, other) {
            (Type::Dyn | Type::Variable(_), _) => true,
            (_, Type::Dyn | Type::Variable(_)) => false,
            (Type::List(left), Type::List(right)) | (Type::Optional(left), Type::Optional(right)) => {
                left.is_as_general_as(right)
            }
            (Type::Map(left), Type::Map(right)) => {
                left.0.is_as_general_as(&right.0) && left.1.is_as_general_as(&right.1)
            }
            _ => self == other,
        }
    }

    pub fn most_general(self, other: Type) -> Type {
        if self.is_as_general_as(&other) { self } else { other }
    }

    /// Appends its name, and stops going deeper once `out` is too long.
    fn write_name(&self, out: &mut String) {
        if out.len() > limits::TYPE_NAME_BYTES {
            return;
        }
        let (name, parts): (&str, &[&Type]) = match self {
            Type::Dyn | Type::Variable(_) => ("dyn", &[]),
            Type::Error => ("!error!", &[]),
            Type::Null => ("null", &[]),
            Type::Bool => ("bool", &[]),
            Type::Int => ("int", &[]),
            Type::Uint => ("uint", &[]),
            Type::Double => ("double", &[]),
            Type::String => ("string", &[]),
            Type::Bytes => ("bytes", &[]),
            Type::Duration => ("duration", &[]),
            Type::Timestamp => ("timestamp", &[]),
            Type::List(element) => ("list", &[element]),
            Type::Map(inner) => ("map", &[&inner.0, &inner.1]),
            Type::Optional(value) => ("optional_type", &[value]),
            Type::Type => ("type", &[]),
            Type::Object(object) => (&object.name, &[]),
            Type::Message(name) => (name, &[]),
            Type::Opaque(name) => (name, &[]),
        };
        out.push_str(&name[..name.floor_char_boundary(limits::TYPE_NAME_BYTES)]);
        for (at, part) in parts.iter().enumerate() {
            out.push_str(if at == 0 { "(" } else { ", " });
            part.write_name(out);
        }
        if !parts.is_empty() {
            out.push(')');
        }
    }
}

/// Steps for making a new part of a type, which takes memory.
const ALLOCATION_STEPS: u64 = 8;

/// The resolved type variables. An attempt that fails is undone with [`Known::back_to`].
///
/// Types share their parts, so a walk over one can take exponentially longer than it took to make. Every walk here spends steps
/// and has a bounded depth. Once [`Known::is_exhausted`], all answers are meaningless and the check must fail.
pub struct Known {
    found: Vec<Option<Type>>,
    /// Variable and former value of each change since the start.
    changes: Vec<(u32, Option<Type>)>,
    steps_left: Cell<u64>,
}

impl Known {
    pub fn new(steps: u64) -> Known {
        Known { found: Vec::new(), changes: Vec::new(), steps_left: Cell::new(steps) }
    }

    pub fn is_exhausted(&self) -> bool {
        self.steps_left.get() == 0
    }

    /// Whether a walk that has come to `depth` may go on.
    fn spend(&self, steps: u64, depth: u16) -> bool {
        let left = if depth > limits::TREE_HEIGHT { 0 } else { self.steps_left.get().saturating_sub(steps) };
        self.steps_left.set(left);
        left > 0
    }

    /// Spends a step for each part of `ty`. If that succeeds, `ty` can be compared without counting.
    pub fn afford(&self, ty: &Type, depth: u16) -> bool {
        self.spend(1, depth)
            && match ty {
                Type::List(inner) | Type::Optional(inner) => self.afford(inner, depth + 1),
                Type::Map(inner) => self.afford(&inner.0, depth + 1) && self.afford(&inner.1, depth + 1),
                _ => true,
            }
    }

    pub fn fresh(&mut self) -> Type {
        self.found.push(None);
        Type::Variable(self.found.len() as u32 - 1)
    }

    fn get(&self, variable: u32) -> Option<&Type> {
        self.found.get(variable as usize)?.as_ref()
    }

    fn set(&mut self, variable: u32, found: Type) {
        if let Some(place) = self.found.get_mut(variable as usize) {
            self.changes.push((variable, place.replace(found)));
        }
    }

    fn back_to(&mut self, mark: usize) {
        for (variable, former) in self.changes.drain(mark..).rev() {
            self.found[variable as usize] = former;
        }
    }

    /// `ty` with all that is known put in; unknown parts stay, or become `dyn`.
    pub fn resolve(&self, ty: &Type, open_is_dyn: bool) -> Type {
        self.resolved(ty, open_is_dyn, 0).unwrap_or_else(|| ty.clone())
    }

    /// None if `ty` stays as it is, so that its parts remain shared.
    fn resolved(&self, ty: &Type, open_is_dyn: bool, depth: u16) -> Option<Type> {
        if !self.spend(1, depth) {
            return Some(Type::Error);
        }
        let part = |part: &Type| self.resolved(part, open_is_dyn, depth + 1);
        let made = match ty {
            Type::Variable(variable) => {
                return match self.get(*variable) {
                    Some(found) => part(found).or_else(|| Some(found.clone())),
                    None => open_is_dyn.then_some(Type::Dyn),
                };
            }
            Type::List(inner) => Type::list(part(inner)?),
            Type::Optional(inner) => Type::optional(part(inner)?),
            Type::Map(inner) => match (part(&inner.0), part(&inner.1)) {
                (None, None) => return None,
                (key, value) => Type::map(
                    key.unwrap_or_else(|| inner.0.clone()),
                    value.unwrap_or_else(|| inner.1.clone()),
                ),
            },
            _ => return None,
        };
        Some(if self.spend(ALLOCATION_STEPS, depth) { made } else { Type::Error })
    }

    /// Whether the variable occurs in `ty`, or that cannot be found out.
    fn occurs(&self, variable: u32, ty: &Type, depth: u16) -> bool {
        let within = |part: &Type| self.occurs(variable, part, depth + 1);
        !self.spend(1, depth)
            || match ty {
                Type::Variable(own) => *own == variable || self.get(*own).is_some_and(within),
                Type::List(inner) | Type::Optional(inner) => within(inner),
                Type::Map(inner) => within(&inner.0) || within(&inner.1),
                _ => false,
            }
    }

    /// Whether each left type can stand where the right one is wanted. Learns from it if so.
    pub fn assignable(&mut self, pairs: &[(&Type, &Type)]) -> bool {
        let mark = self.changes.len();
        let fits = pairs.iter().all(|(left, right)| self.fits(left, right, 0));
        if !fits {
            self.back_to(mark);
        }
        fits
    }

    fn fits(&mut self, left: &Type, right: &Type, depth: u16) -> bool {
        if !self.spend(1, depth) {
            return false;
        }
        if let Type::Variable(variable) = right {
            match self.learn(*variable, left, depth) {
                (true, _) => return true,
                (false, true) => return false,
                (false, false) => {}
            }
        }
        if let Type::Variable(variable) = left {
            return self.learn(*variable, right, depth).0;
        }
        match (left, right) {
            (left, right) if left.is_open() || right.is_open() => true,
            (Type::Null, other) | (other, Type::Null) => other.takes_null(),
            (Type::List(left), Type::List(right)) | (Type::Optional(left), Type::Optional(right)) => {
                self.fits(left, right, depth + 1)
            }
            (Type::Map(left), Type::Map(right)) => {
                self.fits(&left.0, &right.0, depth + 1) && self.fits(&left.1, &right.1, depth + 1)
            }
            _ => left == right,
        }
    }

    /// Whether the variable can be `other`, and whether something was known of it before.
    fn learn(&mut self, variable: u32, other: &Type, depth: u16) -> (bool, bool) {
        if *other == Type::Variable(variable) {
            return (true, true);
        }
        if let Some(found) = self.get(variable).cloned() {
            if !self.afford(other, depth) {
                return (false, true);
            }
            if found == *other {
                return (true, true);
            }
            if !self.fits(other, &found, depth + 1) {
                return (false, true);
            }
            let general = other.clone().most_general(found);
            if !self.occurs(variable, &general, depth) {
                self.set(variable, general);
            }
            return (true, true);
        }
        if self.occurs(variable, other, depth) {
            return (false, false);
        }
        self.set(variable, other.clone());
        (true, false)
    }
}

impl fmt::Display for Type {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut name = String::new();
        self.write_name(&mut name);
        if name.len() <= limits::TYPE_NAME_BYTES {
            return out.write_str(&name);
        }
        write!(out, "{}...", &name[..name.floor_char_boundary(limits::TYPE_NAME_BYTES)])
    }
}

impl Shape {
    pub fn ty(&self) -> Type {
        match &self.kind {
            Kind::Dyn | Kind::IntOrString | Kind::Attribute => Type::Dyn,
            Kind::Bool => Type::Bool,
            Kind::Int => Type::Int,
            Kind::Double => Type::Double,
            Kind::String => Type::String,
            Kind::Bytes => Type::Bytes,
            Kind::Duration => Type::Duration,
            Kind::Date | Kind::Timestamp => Type::Timestamp,
            Kind::Quantity => Type::Opaque("kubernetes.Quantity"),
            Kind::List(items, _) => Type::list(items.ty()),
            Kind::Map(each) | Kind::Domains(each) => Type::map(Type::String, each.ty()),
            Kind::Object(object) => Type::Object(object.clone()),
        }
    }
}
