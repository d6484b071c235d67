//! Declares the variables that an expression may use, with their types.

use std::sync::Arc;

use super::shape::Shape;
use super::types::Type;

#[derive(Clone, Debug, Default)]
pub struct Environment {
    variables: Vec<(String, Variable)>,
    /// Expressions may make objects and patches.
    pub(super) makes_patches: bool,
    /// Expressions may name a value with `cel.bind`.
    pub(super) has_bindings: bool,
}

#[derive(Clone, Debug)]
pub enum Variable {
    /// Data with a schema: its fields are checked, and the cost of loops over it can be estimated.
    Shaped(Arc<Shape>),
    /// The same, or nothing.
    Optional(Arc<Shape>),
    Typed(Type),
}

impl Variable {
    pub fn ty(&self) -> Type {
        match self {
            Variable::Shaped(shape) => shape.ty(),
            Variable::Optional(shape) => Type::optional(shape.ty()),
            Variable::Typed(ty) => ty.clone(),
        }
    }
}

impl Environment {
    pub fn new() -> Environment {
        Environment::default()
    }

    pub fn with(mut self, name: &str, variable: Variable) -> Environment {
        self.variables.push((name.to_owned(), variable));
        self
    }

    /// A variable that can be anything.
    pub fn with_dyn(self, name: &str) -> Environment {
        self.with(name, Variable::Typed(Type::Dyn))
    }

    /// With the types of [`super::message`].
    pub fn with_patches(self) -> Environment {
        Environment { makes_patches: true, ..self }
    }

    pub(super) fn with_bindings(self) -> Environment {
        Environment { has_bindings: true, ..self }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(|(name, _)| name.as_str())
    }

    pub fn get(&self, name: &str) -> Option<&Variable> {
        self.variables.iter().rev().find(|(known, _)| known == name).map(|(_, variable)| variable)
    }
}
