//! The Common Expression Language as Kubernetes 1.36 uses it: rules of custom resources, admission policies, match conditions.
//!
//! The crate `cel` counts no costs and copies the data it looks at, and its parser comes with ANTLR's runtime, so parser, checker and
//! evaluator are ours, after the behaviour and the numbers of cel-go 0.26 with Kubernetes' libraries. A [`Program`] is
//! compiled once and evaluated over borrowed JSON.
//!
//! Promised: no input panics, and every compilation and evaluation ends within the bounds of [`limits`], time and memory
//! included. An expression that stock accepts has its value, its cost and its error text, but for what
//! `docs/divergence.md` lists.

mod ast;
mod lex;
mod message;
mod parse;
mod problem;

mod check;
mod environment;
mod escape;
mod shape;
mod signatures;
mod types;
mod validate;

mod estimate;
mod plan;

mod cost;
mod error;
mod eval;
mod library;
mod value;
mod variables;

pub mod admission;
pub mod device;

pub mod field_path;
pub mod go_regex;
pub mod limits;
pub mod pattern;

#[cfg(test)]
mod bounds_test;
#[cfg(test)]
mod cel_test;
#[cfg(test)]
mod property_test;

use std::collections::HashSet;

pub use cost::Cost;
pub use environment::{Environment, Variable};
pub use error::EvalError;
pub use escape::escape;
pub use library::url::is_request_uri;
pub use message::{object_type, patches_type, to_json};
pub use shape::{Shape, is_embedded};
pub use types::Type;
pub use value::authz::{Answer, Asked, Authorizer, Question};
pub use value::{Text, Value};
pub use variables::Variables;

/// Runs evaluations of a request, which may take a second, so that other tasks of the thread need not wait for them.
pub fn aside<R>(evaluate: impl FnOnce() -> R) -> R {
    balsa_base::blocking::in_place(evaluate)
}

/// Whether an expression reads `variable.field`, be it as `has(variable.field)` or `variable.?field`.
pub fn reads_field(expression: &str, variable: &str, field: &str) -> bool {
    let source: Vec<char> = expression.chars().collect();
    parse::parse(&source, &Environment::new()).is_ok_and(|(expr, _)| expr.reads(variable, field))
}

/// A compiled expression.
pub struct Program {
    step: plan::Step,
    ty: Type,
    variables: Vec<String>,
    most_cost: u64,
    /// How deep its evaluation recurses.
    height: u16,
}

/// Why an expression is none; as stock shows it.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum CompileError {
    /// Everything that is wrong with its text and its types, each with its place.
    #[error("compilation failed: {0}")]
    Text(String),
    /// A constant part of it has no value, as in `int('x')`.
    #[error("program instantiation failed: {0}")]
    Program(String),
}

impl Program {
    /// Other tasks of the thread go on meanwhile, as with [`aside`]: a request can hold thousands of expressions.
    pub fn compile(expression: &str, environment: &Environment) -> Result<Program, CompileError> {
        aside(|| Program::compile_here(expression, environment))
    }

    fn compile_here(expression: &str, environment: &Environment) -> Result<Program, CompileError> {
        let source: Vec<char> = expression.chars().collect();
        let show = |problems: &[problem::Problem]| CompileError::Text(problem::show_all(problems, &source));
        let (expr, nodes) = parse::parse(&source, environment).map_err(|problem| show(&[problem]))?;
        let checked = check::check(&expr, nodes, environment).map_err(|problems| show(&problems))?;
        let problems = validate::validate(&expr, &checked);
        if !problems.is_empty() {
            return Err(show(&problems));
        }
        let step = plan::plan(&expr, &checked).map_err(|problem| CompileError::Program(problem.message))?;
        let mut mentioned = HashSet::new();
        expr.collect_names(&mut mentioned);
        let variables =
            environment.names().filter(|name| mentioned.contains(*name)).map(str::to_owned).collect();
        Ok(Program {
            step,
            ty: checked.types[expr.id].clone(),
            variables,
            most_cost: estimate::most(&expr, &checked, environment),
            height: expr.height,
        })
    }

    /// The type that it has as far as schemas tell.
    pub fn ty(&self) -> &Type {
        &self.ty
    }

    /// The most that one evaluation can cost, for data as large as the schema and a request allow.
    pub fn most_cost(&self) -> u64 {
        self.most_cost
    }

    /// Whether a variable of the environment is used.
    pub fn uses(&self, variable: &str) -> bool {
        self.variables.iter().any(|name| name == variable)
    }

    /// Runs it. What it costs is taken out of `budget`, also if it fails.
    pub fn evaluate<'a>(
        &'a self,
        variables: &Variables<'a>,
        budget: &mut Cost,
    ) -> Result<Value<'a>, EvalError> {
        self.measure(variables, budget).0
    }

    /// Evaluates, and also returns the bytes that were allocated.
    fn measure<'a>(
        &'a self,
        variables: &Variables<'a>,
        budget: &mut Cost,
    ) -> (Result<Value<'a>, EvalError>, u64) {
        let mut machine = eval::Machine::new(variables, *budget);
        let result = machine.run(&self.step);
        *budget = machine.budget;
        let bytes = machine.meter.bytes();
        (machine.meter.settle(budget, result), bytes)
    }
}
