//! The types that the checker reasons about.

use std::fmt;
use std::sync::Arc;

use super::shape::Object;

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

    fn mentions(&self, variable: u32, known: &Known) -> bool {
        match self {
            Type::Variable(own) if *own == variable => true,
            Type::Variable(own) => known.get(*own).is_some_and(|found| found.mentions(variable, known)),
            Type::List(inner) | Type::Optional(inner) => inner.mentions(variable, known),
            Type::Map(inner) => inner.0.mentions(variable, known) || inner.1.mentions(variable, known),
            _ => false,
        }
    }
}

/// The resolved type variables. An attempt that fails is undone with [`Known::back_to`].
#[derive(Default)]
pub struct Known {
    found: Vec<Option<Type>>,
    /// Variable and former value of each change since the start.
    changes: Vec<(u32, Option<Type>)>,
}

impl Known {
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
        match ty {
            Type::Variable(variable) => match self.get(*variable) {
                Some(found) => self.resolve(found, open_is_dyn),
                None if open_is_dyn => Type::Dyn,
                None => ty.clone(),
            },
            Type::List(inner) => Type::list(self.resolve(inner, open_is_dyn)),
            Type::Optional(inner) => Type::optional(self.resolve(inner, open_is_dyn)),
            Type::Map(inner) => {
                Type::map(self.resolve(&inner.0, open_is_dyn), self.resolve(&inner.1, open_is_dyn))
            }
            _ => ty.clone(),
        }
    }

    /// Whether each left type can stand where the right one is wanted. Learns from it if so.
    pub fn assignable(&mut self, pairs: &[(&Type, &Type)]) -> bool {
        let mark = self.changes.len();
        let fits = pairs.iter().all(|(left, right)| self.fits(left, right));
        if !fits {
            self.back_to(mark);
        }
        fits
    }

    fn fits(&mut self, left: &Type, right: &Type) -> bool {
        if let Type::Variable(variable) = right {
            match self.learn(*variable, left) {
                (true, _) => return true,
                (false, true) => return false,
                (false, false) => {}
            }
        }
        if let Type::Variable(variable) = left {
            return self.learn(*variable, right).0;
        }
        match (left, right) {
            (left, right) if left.is_open() || right.is_open() => true,
            (Type::Null, other) | (other, Type::Null) => other.takes_null(),
            (Type::List(left), Type::List(right)) | (Type::Optional(left), Type::Optional(right)) => {
                self.fits(left, right)
            }
            (Type::Map(left), Type::Map(right)) => {
                self.fits(&left.0, &right.0) && self.fits(&left.1, &right.1)
            }
            _ => left == right,
        }
    }

    /// Whether the variable can be `other`, and whether something was known of it before.
    fn learn(&mut self, variable: u32, other: &Type) -> (bool, bool) {
        if *other == Type::Variable(variable) {
            return (true, true);
        }
        if let Some(found) = self.get(variable).cloned() {
            if found == *other {
                return (true, true);
            }
            if !self.fits(other, &found) {
                return (false, true);
            }
            let general = other.clone().most_general(found);
            if !general.mentions(variable, self) {
                self.set(variable, general);
            }
            return (true, true);
        }
        if other.mentions(variable, self) {
            return (false, false);
        }
        self.set(variable, other.clone());
        (true, false)
    }
}

impl fmt::Display for Type {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Dyn | Type::Variable(_) => out.write_str("dyn"),
            Type::Error => out.write_str("!error!"),
            Type::Null => out.write_str("null"),
            Type::Bool => out.write_str("bool"),
            Type::Int => out.write_str("int"),
            Type::Uint => out.write_str("uint"),
            Type::Double => out.write_str("double"),
            Type::String => out.write_str("string"),
            Type::Bytes => out.write_str("bytes"),
            Type::Duration => out.write_str("duration"),
            Type::Timestamp => out.write_str("timestamp"),
            Type::List(element) => write!(out, "list({element})"),
            Type::Map(inner) => write!(out, "map({}, {})", inner.0, inner.1),
            Type::Optional(value) => write!(out, "optional_type({value})"),
            Type::Type => out.write_str("type"),
            Type::Object(object) => out.write_str(&object.name),
            Type::Message(name) => out.write_str(name),
            Type::Opaque(name) => out.write_str(name),
        }
    }
}
