//! Turns a checked tree into the steps that run.
//! Names are resolved, constant parts are computed, and prices are attached.
//!
//! Costs must be stock's, which has no table of nodes but counts what its interpreter happens to do: a chain
//! `a.b[0]` costs one for each link and one for itself, which is not charged where it is a branch of `?:`, and `x in
//! [1, 2]` is free but for `x`. Source: cel-go 0.26 interpreter (planner, decorators, runtimecost).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::ast::{ACCUMULATOR, Entry, Expr, ExprKind, Fold, Literal};
use super::check::{Call, Checked};
use super::cost::{Meter, Price};
use super::error::EvalError;
use super::library::{self, Native, regex};
use super::limits;
use super::pattern::Budget;
use super::problem::Problem;
use super::signatures;
use super::value::{Key, Opaque, Text, Value};

pub enum Step {
    Constant(Value<'static>),
    Path(Path),
    Choose(Box<[Step; 3]>),
    And(Box<[Step; 2]>),
    Or(Box<[Step; 2]>),
    Call {
        native: Native,
        price: Price,
        args: Vec<Step>,
    },
    /// `needle in` a constant list of numbers and texts.
    InSet {
        needle: Box<Step>,
        set: BTreeSet<Key<'static>>,
    },
    List(Vec<(Step, bool)>),
    Map(Vec<(Step, Step, bool)>),
    Message {
        name: Arc<str>,
        fields: Vec<(Key<'static>, Step, bool)>,
    },
    Fold(Box<FoldStep>),
    /// Appends to the accumulator in its place, so that a list of n elements takes n steps.
    Push {
        accumulator: usize,
        element: Box<Step>,
    },
    Insert {
        accumulator: usize,
        args: Vec<Step>,
    },
    /// `optional.or(other)` and `optional.orValue(other)`: the other is computed if it is needed.
    OptionalOr {
        steps: Box<[Step; 2]>,
        value: bool,
    },
    OptionalMap {
        target: Box<Step>,
        body: Box<Step>,
        flat: bool,
    },
}

/// A value, and fields and indexes that are followed from it.
pub struct Path {
    pub base: Base,
    pub links: Vec<Link>,
    /// The cost of the chain itself.
    pub price: u64,
    /// The last link only asks whether it is there. Without links, the base is there unless it fails.
    pub test: bool,
}

pub enum Base {
    /// A variable of the environment.
    Global(String),
    /// A map of these variables, by the part of their names after the dot.
    Members(Vec<String>),
    /// A variable of a fold, counted from the outermost.
    Local(usize),
    Step(Box<Step>),
}

pub struct Link {
    pub key: LinkKey,
    /// `.?` or `[?`: absent makes an empty optional.
    pub optional: bool,
}

pub enum LinkKey {
    Constant(Value<'static>),
    Step(Step, u64),
}

pub struct FoldStep {
    pub range: Step,
    pub two_variables: bool,
    pub init: Step,
    /// None if it always goes on.
    pub condition: Option<Step>,
    pub step: Step,
    pub result: Step,
}

pub fn plan(expr: &Expr, checked: &Checked) -> Result<Step, Problem> {
    let patterns = Budget::new(limits::CONSTANT_PATTERN_STEPS);
    Planner { checked, scopes: Vec::new(), patterns, pattern_bytes: 0 }.step(expr)
}

struct Planner<'c> {
    checked: &'c Checked,
    scopes: Vec<String>,
    patterns: Budget,
    /// The memory of all constant patterns so far, kept or not.
    pattern_bytes: usize,
}

impl Planner<'_> {
    fn step(&mut self, expr: &Expr) -> Result<Step, Problem> {
        Ok(match &expr.kind {
            ExprKind::Literal(literal) => Step::Constant(constant(literal)),
            ExprKind::Ident(_) | ExprKind::Select { .. } => self.path(expr)?,
            ExprKind::Call { function, target, args } => {
                self.call(expr, function, target.as_deref(), args)?
            }
            ExprKind::List(elements) => {
                let steps = elements.iter().map(|(element, optional)| Ok((self.step(element)?, *optional)));
                list(steps.collect::<Result<_, Problem>>()?)
            }
            ExprKind::Map(entries) => self.map(entries)?,
            ExprKind::Message { name, fields } => {
                let fields = fields.iter().map(|field| {
                    let name = Key::String(Text::Owned(field.name.as_str().into()));
                    Ok((name, self.step(&field.value)?, field.optional))
                });
                let fields = fields.collect::<Result<_, Problem>>()?;
                Step::Message { name: name.as_str().into(), fields }
            }
            ExprKind::Fold(fold) => self.fold(fold)?,
            ExprKind::OptionalMap { target, variable, body, flat } => {
                let target = Box::new(self.step(target)?);
                self.scopes.push(variable.clone());
                let body = self.step(body);
                self.scopes.pop();
                Step::OptionalMap { target, body: Box::new(body?), flat: *flat }
            }
        })
    }

    fn local(&self, name: &str) -> Option<usize> {
        self.scopes.iter().rposition(|local| local == name)
    }

    /// The checker gave the operand no type if it forms one name with the field.
    fn whole_name(&self, operand: &Expr, field: &str) -> Option<String> {
        let is_prefix = matches!(self.checked.types[operand.id], super::types::Type::Error);
        Some(is_prefix.then(|| operand.qualified_name())?? + "." + field)
    }

    fn path(&mut self, expr: &Expr) -> Result<Step, Problem> {
        match &expr.kind {
            ExprKind::Ident(name) => Ok(match (self.local(name), signatures::type_value(name)) {
                (Some(slot), _) => start(Base::Local(slot), false),
                (None, Some(ty)) => Step::Constant(Value::Type(ty)),
                (None, None) => match self.checked.members.get(&expr.id) {
                    Some(names) => start(Base::Members(names.clone()), false),
                    None => start(Base::Global(name.clone()), false),
                },
            }),
            ExprKind::Select { operand, field, test } => {
                if let Some(name) = self.whole_name(operand, field) {
                    return Ok(match signatures::type_value(&name) {
                        Some(ty) => Step::Constant(Value::Type(ty)),
                        None => start(Base::Global(name), *test),
                    });
                }
                let operand = self.step(operand)?;
                let key = LinkKey::Constant(Value::text(field.as_str()));
                let mut path = linked(operand, Link { key, optional: false });
                path.test = *test;
                if *test {
                    path.price = 0;
                }
                Ok(Step::Path(path))
            }
            _ => self.step(expr),
        }
    }

    fn call(
        &mut self,
        expr: &Expr,
        function: &str,
        target: Option<&Expr>,
        args: &[Expr],
    ) -> Result<Step, Problem> {
        let missing = || Problem { at: Some(expr.at), message: format!("no such function: {function}") };
        let Call { function, is_member, overloads } =
            self.checked.calls[expr.id].clone().ok_or_else(missing)?;
        if let ("_?._", [operand, Expr { kind: ExprKind::Literal(Literal::String(field)), .. }]) =
            (function, args)
            && let Some(name) = self.whole_name(operand, field)
        {
            let native = library::find("optional.of").ok_or_else(missing)?;
            let args = vec![start(Base::Global(name), false)];
            return Ok(Step::Call { native, price: Price::of("optional.of", None), args });
        }
        let mut steps = Vec::with_capacity(args.len() + 1);
        for arg in target.filter(|_| is_member).into_iter().chain(args) {
            steps.push(self.step(arg)?);
        }
        let price = Price::of(function, if let [only] = overloads[..] { Some(only) } else { None });
        match (function, steps.len()) {
            ("_&&_", 2) => return Ok(Step::And(Box::new(pair(steps).map_err(|_| missing())?))),
            ("_||_", 2) => return Ok(Step::Or(Box::new(pair(steps).map_err(|_| missing())?))),
            ("_?_:_", 3) => {
                let mut steps: [Step; 3] = steps.try_into().map_err(|_| missing())?;
                steps[1..].iter_mut().for_each(uncharged);
                return Ok(Step::Choose(Box::new(steps)));
            }
            ("or" | "orValue", 2) => {
                let steps = Box::new(pair(steps).map_err(|_| missing())?);
                return Ok(Step::OptionalOr { steps, value: function == "orValue" });
            }
            ("_[_]" | "_[?_]" | "_?._", 2) => {
                let [operand, index] = pair(steps).map_err(|_| missing())?;
                let key = match index {
                    Step::Constant(value) => LinkKey::Constant(value),
                    // A chain costs one for itself, as an index does.
                    Step::Path(path) => LinkKey::Step(Step::Path(path), 0),
                    other => LinkKey::Step(other, 1),
                };
                return Ok(Step::Path(linked(operand, Link { key, optional: function != "_[_]" })));
            }
            ("@in", 2) if overloads == ["in_list"] => {
                if let Some(set) = constant_set(&steps[1]) {
                    let needle = Box::new(steps.swap_remove(0));
                    return Ok(if set.is_empty() {
                        Step::Constant(Value::Bool(false))
                    } else {
                        Step::InSet { needle, set }
                    });
                }
            }
            ("matches" | "find" | "findAll", 2..) => {
                if let Step::Constant(Value::String(pattern)) = &steps[1] {
                    let pattern = regex::compile(pattern, &mut self.patterns)
                        .map_err(|error| Problem { at: Some(expr.at), message: error.to_string() })?;
                    self.pattern_bytes += pattern.compiled.bytes();
                    if self.pattern_bytes <= limits::KEPT_PATTERN_BYTES {
                        steps[1] = Step::Constant(Value::Opaque(Opaque::Regex(Arc::new(pattern))));
                    }
                }
            }
            _ => {}
        }
        let native = library::find(function).ok_or_else(missing)?;
        if let (
            "bool" | "bytes" | "double" | "duration" | "dyn" | "int" | "string" | "timestamp" | "type"
            | "uint",
            [Step::Constant(value)],
        ) = (function, &steps[..])
        {
            let folded = native(std::slice::from_ref(value), &mut Meter::for_constants());
            return folded
                .map(Step::Constant)
                .map_err(|error| Problem { at: Some(expr.at), message: error.to_string() });
        }
        Ok(Step::Call { native, price, args: steps })
    }

    fn map(&mut self, entries: &[Entry]) -> Result<Step, Problem> {
        let mut steps = Vec::with_capacity(entries.len());
        for entry in entries {
            steps.push((self.step(&entry.key)?, self.step(&entry.value)?, entry.optional));
        }
        let constant = steps.iter().map(|(key, value, optional)| match (key, value) {
            (Step::Constant(key), Step::Constant(value)) if !optional => Some((Key::of(key)?, value.clone())),
            _ => None,
        });
        let constant: Option<BTreeMap<_, _>> = constant.collect();
        Ok(match constant.filter(|constant| constant.len() == steps.len()) {
            Some(constant) => Step::Constant(Value::map(constant)),
            None => Step::Map(steps),
        })
    }

    fn fold(&mut self, fold: &Fold) -> Result<Step, Problem> {
        let range = self.step(&fold.range)?;
        let init = self.step(&fold.init)?;
        let accumulator = self.scopes.len();
        self.scopes.push(fold.accumulator.clone());
        self.scopes.push(fold.variable.clone());
        self.scopes.extend(fold.second.clone());
        let condition = match self.step(&fold.condition)? {
            Step::Constant(_) => None,
            condition => Some(condition),
        };
        let step = self.growing(&fold.step, accumulator)?;
        self.scopes.truncate(accumulator + 1);
        let result = self.step(&fold.result)?;
        self.scopes.truncate(accumulator);
        Ok(Step::Fold(Box::new(FoldStep {
            range,
            two_variables: fold.second.is_some(),
            init,
            condition,
            step,
            result,
        })))
    }

    /// The step of a fold, with `accumulator + [x]` made in place.
    fn growing(&mut self, expr: &Expr, accumulator: usize) -> Result<Step, Problem> {
        let is_accumulator = |expr: &Expr| matches!(&expr.kind, ExprKind::Ident(name) if name == ACCUMULATOR);
        if let ExprKind::Call { function, target: None, args } = &expr.kind {
            match (function.as_str(), &args[..]) {
                ("_+_", [grown, Expr { kind: ExprKind::List(elements), .. }]) if is_accumulator(grown) => {
                    if let [(element, false)] = &elements[..] {
                        return Ok(Step::Push { accumulator, element: Box::new(self.step(element)?) });
                    }
                }
                ("cel.@mapInsert", [grown, args @ ..]) if is_accumulator(grown) => {
                    let args = args.iter().map(|arg| self.step(arg)).collect::<Result<_, _>>()?;
                    return Ok(Step::Insert { accumulator, args });
                }
                ("_?_:_", [filter, grown, same]) if is_accumulator(same) => {
                    let mut steps = [self.step(filter)?, self.growing(grown, accumulator)?, self.step(same)?];
                    steps[1..].iter_mut().for_each(uncharged);
                    return Ok(Step::Choose(Box::new(steps)));
                }
                _ => {}
            }
        }
        self.step(expr)
    }
}

fn pair(steps: Vec<Step>) -> Result<[Step; 2], Vec<Step>> {
    steps.try_into()
}

/// A branch of `?:` is not charged for being a chain.
fn uncharged(step: &mut Step) {
    if let Step::Path(path) = step {
        path.price = 0;
    }
}

fn start(base: Base, test: bool) -> Step {
    Step::Path(Path { base, links: Vec::new(), price: 1, test })
}

/// `base` with one more link: its own chain if it is one.
fn linked(base: Step, link: Link) -> Path {
    match base {
        Step::Path(mut path) if !path.test => {
            path.links.push(link);
            path
        }
        choice @ Step::Choose(_) => {
            Path { base: Base::Step(Box::new(choice)), links: vec![link], price: 0, test: false }
        }
        other => Path { base: Base::Step(Box::new(other)), links: vec![link], price: 1, test: false },
    }
}

fn list(steps: Vec<(Step, bool)>) -> Step {
    let constant = steps
        .iter()
        .map(|step| if let (Step::Constant(value), false) = step { Some(value.clone()) } else { None });
    match constant.collect::<Option<Vec<_>>>() {
        Some(constant) => Step::Constant(Value::list(constant)),
        None => Step::List(steps),
    }
}

fn constant(literal: &Literal) -> Value<'static> {
    match literal {
        Literal::Null => Value::Null,
        Literal::Bool(bool) => Value::Bool(*bool),
        Literal::Int(int) => Value::Int(*int),
        Literal::Uint(uint) => Value::Uint(*uint),
        Literal::Double(double) => Value::Double(*double),
        Literal::String(text) => Value::String(Text::Owned(text.as_str().into())),
        Literal::Bytes(bytes) => Value::Bytes(bytes.as_slice().into()),
    }
}

/// The elements of a constant list, if all can be keys and mean the same as keys.
fn constant_set(step: &Step) -> Option<BTreeSet<Key<'static>>> {
    let Step::Constant(Value::List(list)) = step else { return None };
    list.iter()
        .map(|item| {
            item.ok()
                .filter(|item| !matches!(item, Value::Double(double) if double.fract() != 0.0))
                .and_then(|item| Key::of(&item))
        })
        .collect()
}

impl From<EvalError> for Problem {
    fn from(error: EvalError) -> Problem {
        Problem { at: None, message: error.to_string() }
    }
}
