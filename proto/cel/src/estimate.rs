//! Estimates the highest cost of an expression for the largest data that its schema allows.
//!
//! Definitions with rules that can cost too much are refused, so these must be stock's numbers, odd ones included.
//! Source: cel-go 0.26 checker/cost.go, k8s.io/apiserver 0.36 pkg/cel/library/cost.go.

mod functions;
mod range;

use std::collections::HashMap;

use super::ast::{Entry, Expr, ExprKind, Fold, Literal};
use super::check::Checked;
use super::environment::{Environment, Variable};
use super::shape::Shape;
use super::types::Type;
use range::Range;

/// Cost units, saturated.
pub fn most(expr: &Expr, checked: &Checked, environment: &Environment) -> u64 {
    let root = match environment.get("self").or(environment.get("device")) {
        Some(Variable::Shaped(shape) | Variable::Optional(shape)) => Some(&**shape),
        _ => None,
    };
    let mut estimator = Estimator {
        checked,
        root,
        paths: HashMap::new(),
        sizes: HashMap::new(),
        entries: HashMap::new(),
        scopes: Vec::new(),
    };
    estimator.cost(expr).most
}

struct Estimator<'e> {
    checked: &'e Checked,
    root: Option<&'e Shape>,
    /// Where nodes are in the data, by their ids.
    paths: HashMap<usize, Position<'e>>,
    sizes: HashMap<usize, Range>,
    entries: HashMap<usize, Entries>,
    scopes: Vec<Local<'e>>,
}

/// Where a path such as `self.spec.@items` leads in the schema.
#[derive(Clone, Copy)]
enum Position<'e> {
    /// The path is empty. Its first step will count as the variable, whatever its name.
    Start,
    At(&'e Shape),
    Unknown,
}

/// Sizes of the keys and values in a list or map.
#[derive(Clone, Copy)]
struct Entries {
    is_list: bool,
    key: Range,
    value: Range,
}

struct Local<'e> {
    name: String,
    path: Position<'e>,
    size: Option<Range>,
    entries: Option<Entries>,
}

impl<'e> Estimator<'e> {
    fn cost(&mut self, expr: &Expr) -> Range {
        match &expr.kind {
            ExprKind::Literal(_) => Range::exactly(0),
            ExprKind::Ident(name) => {
                let path =
                    self.local(name).map_or_else(|| self.below(Position::Start, name), |local| local.path);
                self.paths.insert(expr.id, path);
                Range::exactly(1)
            }
            ExprKind::Select { operand, test: true, .. } => self.cost(operand),
            ExprKind::Select { operand, field, .. } => {
                let cost = self.cost(operand);
                self.paths.insert(expr.id, self.below(self.path(operand), field));
                let counts = matches!(self.ty(operand), Type::Map(_) | Type::Object(_));
                if counts { cost.plus(Range::exactly(1)) } else { cost }
            }
            ExprKind::Call { target, args, .. } => self.call(expr, target.as_deref(), args),
            ExprKind::List(elements) => {
                let mut cost = Range::exactly(10);
                let mut value = if elements.is_empty() { Range::exactly(0) } else { Range::NOTHING };
                for (element, _) in elements {
                    cost = cost.plus(self.cost(element));
                    value = value.or(self.size_or_any(element));
                }
                self.entries.insert(expr.id, Entries { is_list: true, key: Range::exactly(1), value });
                cost
            }
            ExprKind::Map(entries) => self.map(expr, entries),
            ExprKind::Message { fields, .. } => {
                fields.iter().fold(Range::exactly(40), |cost, field| cost.plus(self.cost(&field.value)))
            }
            ExprKind::Fold(fold) => self.fold(expr, fold),
            ExprKind::OptionalMap { target, variable, body, flat } => {
                let target_cost = self.cost(target);
                let size = self.size(target);
                self.push(variable, self.path(target), size, None);
                // An empty list and the value make the variable.
                let then = target_cost
                    .plus(Range::exactly(11))
                    .plus(self.cost(body))
                    .plus(Range::exactly(u64::from(!flat)));
                self.scopes.pop();
                target_cost.plus(Range::exactly(1)).plus(then.or(Range::exactly(1)))
            }
        }
    }

    fn map(&mut self, expr: &Expr, entries: &[Entry]) -> Range {
        let mut cost = Range::exactly(30);
        let start = if entries.is_empty() { Range::exactly(0) } else { Range::NOTHING };
        let (mut key, mut value) = (start, start);
        for entry in entries {
            cost = cost.plus(self.cost(&entry.key)).plus(self.cost(&entry.value));
            key = key.or(self.size_or_any(&entry.key));
            value = value.or(self.size_or_any(&entry.value));
        }
        self.entries.insert(expr.id, Entries { is_list: false, key, value });
        cost
    }

    fn fold(&mut self, expr: &Expr, fold: &Fold) -> Range {
        let cost = self.cost(&fold.range).plus(self.cost(&fold.init));
        let outer = self.scopes.len();
        let size = self.size(&fold.init);
        self.push(&fold.accumulator, self.path(&fold.init), size, self.entries_of(&fold.init));
        if fold.is_binding() {
            let cost = cost.plus(self.cost(&fold.result));
            self.copy_sizes(expr, &fold.result);
            self.scopes.truncate(outer);
            return cost;
        }
        let inner = self.entries_of(&fold.range);
        let is_list =
            inner.map_or_else(|| matches!(self.ty(&fold.range), Type::List(_)), |inner| inner.is_list);
        let path = |step: &str| self.below(self.path(&fold.range), step);
        let first = if is_list { if fold.second.is_some() { "@indices" } else { "@items" } } else { "@keys" };
        let first_size =
            inner.map(|inner| if is_list && fold.second.is_none() { inner.value } else { inner.key });
        let (first, second) = (path(first), path(if is_list { "@items" } else { "@values" }));
        self.push(&fold.variable, first, first_size, None);
        if let Some(name) = &fold.second {
            self.push(name, second, inner.map(|inner| inner.value), None);
        }
        let round = self.cost(&fold.condition).plus(self.cost(&fold.step));
        self.scopes.truncate(outer + 1);
        let cost = cost.plus(self.cost(&fold.result));
        self.scopes.truncate(outer);
        let count = self.size_or_any(&fold.range);
        match fold.init.kind {
            ExprKind::List(_) | ExprKind::Map(_) => {
                self.sizes.insert(expr.id, count);
                if let Some(entries) = self.entries_of(&fold.step) {
                    self.entries.insert(expr.id, entries);
                }
            }
            _ => {
                if let Some(size) = self.size(&fold.init) {
                    self.sizes.insert(expr.id, size);
                }
            }
        }
        cost.plus(count.times(round))
    }

    fn push(&mut self, name: &str, path: Position<'e>, size: Option<Range>, entries: Option<Entries>) {
        self.scopes.push(Local { name: name.to_owned(), path, size, entries });
    }

    fn local(&self, name: &str) -> Option<&Local<'e>> {
        self.scopes.iter().rev().find(|local| local.name == name)
    }

    fn ty(&self, expr: &Expr) -> &Type {
        &self.checked.types[expr.id]
    }

    fn path(&self, expr: &Expr) -> Position<'e> {
        if let ExprKind::Ident(name) = &expr.kind
            && let Some(local) = self.local(name)
        {
            return local.path;
        }
        self.paths.get(&expr.id).copied().unwrap_or(Position::Start)
    }

    fn below(&self, position: Position<'e>, step: &str) -> Position<'e> {
        let shape = match position {
            Position::Start => self.root,
            Position::At(shape) => shape.below(&[step.to_owned()]),
            Position::Unknown => None,
        };
        shape.map_or(Position::Unknown, Position::At)
    }

    fn copy_sizes(&mut self, to: &Expr, from: &Expr) {
        if let Some(size) = self.size(from) {
            self.sizes.insert(to.id, size);
        }
        if let Some(entries) = self.entries_of(from) {
            self.entries.insert(to.id, entries);
        }
    }

    fn entries_of(&self, expr: &Expr) -> Option<Entries> {
        let local = || if let ExprKind::Ident(name) = &expr.kind { self.local(name)?.entries } else { None };
        self.entries.get(&expr.id).copied().or_else(local)
    }

    fn size_or_any(&mut self, expr: &Expr) -> Range {
        self.size(expr).unwrap_or(Range::ANY)
    }

    /// Characters or items of a value, as far as anything tells.
    fn size(&mut self, expr: &Expr) -> Option<Range> {
        if let Some(size) = self.sizes.get(&expr.id) {
            return Some(*size);
        }
        let literal = match &expr.kind {
            ExprKind::Literal(Literal::String(text)) => Some(text.chars().count()),
            ExprKind::Literal(Literal::Bytes(bytes)) => Some(bytes.len()),
            ExprKind::Literal(_) => Some(1),
            ExprKind::List(elements) => Some(elements.len()),
            ExprKind::Map(entries) => Some(entries.len()),
            _ => None,
        };
        if let Some(size) = literal {
            return Some(Range::exactly(size as u64));
        }
        if let Some(size) = self.path(expr).size() {
            self.sizes.insert(expr.id, size);
            return Some(size);
        }
        if is_scalar(self.ty(expr)) {
            return Some(Range::exactly(1));
        }
        if let ExprKind::Ident(name) = &expr.kind { self.local(name)?.size } else { None }
    }
}

impl Position<'_> {
    /// The size that the schema allows here.
    fn size(self) -> Option<Range> {
        if let Position::At(shape) = self { Some(Range::up_to(shape.most)) } else { None }
    }
}

fn is_scalar(ty: &Type) -> bool {
    match ty {
        Type::Bool | Type::Double | Type::Duration | Type::Int | Type::Timestamp | Type::Uint => true,
        Type::Optional(inner) => is_scalar(inner),
        _ => false,
    }
}
