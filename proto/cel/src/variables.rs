//! Binds values to the variables of an expression.

use std::cell::{Cell, OnceCell};

use serde_json::Value as Json;

use super::Program;
use super::cost::Cost;
use super::error::{EvalError, failed};
use super::limits;
use super::shape::Shape;
use super::value::Value;

/// Bound to one evaluation or several; nothing is copied.
#[derive(Default)]
pub struct Variables<'a> {
    bound: Vec<(&'a str, Bound<'a>)>,
    /// The heights of the programs that are computing a variable right now, each inside of the one before.
    height: Cell<u16>,
    /// Allocated for computed variables, whose values stay.
    bytes: Cell<u64>,
}

enum Bound<'a> {
    Value(Result<Value<'a>, EvalError>),
    /// Computed when it is first used, from the other variables.
    Computed(&'a Program, OnceCell<Result<Value<'a>, EvalError>>),
}

impl<'a> Variables<'a> {
    pub fn new() -> Variables<'a> {
        Variables::default()
    }

    /// Data with a schema.
    pub fn typed(self, name: &'a str, json: &'a Json, shape: &'a Shape) -> Variables<'a> {
        self.bind(name, Bound::Value(Value::of(json, shape)))
    }

    /// Data without one.
    pub fn data(self, name: &'a str, json: &'a Json) -> Variables<'a> {
        self.typed(name, json, Shape::any())
    }

    pub fn value(self, name: &'a str, value: Value<'a>) -> Variables<'a> {
        self.bind(name, Bound::Value(Ok(value)))
    }

    /// A variable that is an error wherever it is used.
    pub fn broken(self, name: &'a str, error: EvalError) -> Variables<'a> {
        self.bind(name, Bound::Value(Err(error)))
    }

    /// The result of another program over these same variables. It counts towards the budget when it is used.
    pub fn computed(self, name: &'a str, program: &'a Program) -> Variables<'a> {
        self.bind(name, Bound::Computed(program, OnceCell::new()))
    }

    fn bind(mut self, name: &'a str, bound: Bound<'a>) -> Variables<'a> {
        self.bound.push((name, bound));
        self
    }

    pub(super) fn get(&self, name: &str, budget: &mut Cost) -> Result<Value<'a>, EvalError> {
        let Some((_, bound)) = self.bound.iter().rev().find(|(known, _)| *known == name) else {
            return Err(failed(format!("no such attribute(s): {name}")));
        };
        let value = match bound {
            Bound::Value(value) => value.clone(),
            Bound::Computed(program, value) => match value.get() {
                Some(value) => value.clone(),
                None => {
                    let computed = self.compute(program, budget);
                    value.get_or_init(|| computed).clone()
                }
            },
        };
        match value {
            Err(EvalError::Failed(message)) if matches!(bound, Bound::Computed(..)) => {
                let name = name.strip_prefix("variables.").unwrap_or(name);
                Err(failed(format!("composited variable \"{name}\" fails to evaluate: {message}")))
            }
            other => other,
        }
    }

    /// Variables can use each other in a chain of any length, so their stack and memory are bounded together.
    fn compute(&self, program: &'a Program, budget: &mut Cost) -> Result<Value<'a>, EvalError> {
        let outer = self.height.get();
        let height = outer + program.height;
        if height > limits::TREE_HEIGHT {
            return Err(EvalError::CostExceeded);
        }
        self.height.set(height);
        let (result, bytes) = program.measure(self, budget);
        self.height.set(outer);
        self.bytes.set(self.bytes.get().saturating_add(bytes));
        if self.bytes.get() > limits::MEMORY_BYTES { Err(EvalError::CostExceeded) } else { result }
    }
}
