//! Checks the names, fields and calls of an expression against their types.
//!
//! In: the tree, and the variables with their shapes. Out: for each node its type, and for each call which variants of
//! the function can be meant. What is `dyn` is left to the evaluator. Source: cel-go 0.26 checker.

use std::collections::BTreeMap;

use super::ast::{Expr, ExprKind, Field, Fold, Literal};
use super::environment::Environment;
use super::limits;
use super::message;
use super::problem::Problem;
use super::signatures::{self, Signature};
use super::types::{Known, Type};

/// Arguments whose types an error shows; no function takes as many.
const SHOWN_ARGUMENTS: usize = 16;

/// Indexed by the ids of nodes.
pub struct Checked {
    pub types: Vec<Type>,
    pub calls: Vec<Option<Call>>,
    /// For a name that is declared only through its fields, such as a policy's `variables`: their whole names.
    pub members: BTreeMap<usize, Vec<String>>,
}

/// A resolved call.
#[derive(Clone)]
pub struct Call {
    pub function: &'static str,
    /// `sets.contains(a, b)` looks like a call on `sets` and is none.
    pub is_member: bool,
    pub overloads: Vec<&'static str>,
}

pub fn check(expr: &Expr, nodes: usize, environment: &Environment) -> Result<Checked, Vec<Problem>> {
    let checked =
        Checked { types: vec![Type::Error; nodes], calls: vec![None; nodes], members: BTreeMap::new() };
    let steps = limits::CHECK_STEPS + limits::CHECK_STEPS_PER_NODE * nodes as u64;
    let known = Known::new(steps.min(limits::MOST_CHECK_STEPS));
    let mut checker = Checker { environment, known, scopes: Vec::new(), checked, problems: Vec::new() };
    checker.visit(expr);
    let Checker { known, mut checked, mut problems, .. } = checker;
    for ty in &mut checked.types {
        *ty = known.resolve(ty, true);
    }
    if known.is_exhausted() {
        let message = "the types of the expression are too complex to check: nest fewer lists and maps";
        return Err(vec![Problem { at: None, message: message.to_owned() }]);
    }
    problems.sort_by_key(|problem| problem.at);
    if problems.is_empty() { Ok(checked) } else { Err(problems) }
}

struct Checker<'e> {
    environment: &'e Environment,
    known: Known,
    /// Variables of folds, innermost last.
    scopes: Vec<(String, Type)>,
    checked: Checked,
    problems: Vec<Problem>,
}

impl Checker<'_> {
    fn complain(&mut self, at: u32, message: String) -> Type {
        if self.problems.len() < limits::PROBLEMS {
            self.problems.push(Problem { at: Some(at), message });
        }
        Type::Error
    }

    fn undeclared(&mut self, at: u32, name: &str) -> Type {
        self.complain(at, format!("undeclared reference to '{name}' (in container '')"))
    }

    fn mismatch(&mut self, at: u32, wanted: &Type, found: &Type) -> Type {
        let (wanted, found) = (self.known.resolve(wanted, true), self.known.resolve(found, true));
        self.complain(at, format!("expected type '{wanted}' but found '{found}'"))
    }

    fn visit(&mut self, expr: &Expr) -> Type {
        let ty = match &expr.kind {
            ExprKind::Literal(literal) => literal_type(literal),
            ExprKind::Ident(name) => match self.name(name) {
                Some(ty) => ty,
                None => self.whole_of_members(expr, name),
            },
            ExprKind::Select { operand, field, test } => self.select(expr, operand, field, *test),
            ExprKind::Call { function, target, args } => self.call(expr, function, target.as_deref(), args),
            ExprKind::List(elements) => {
                let mut joined = None;
                for (element, optional) in elements {
                    let ty = self.visit(element);
                    let ty = self.unwrapped(element.at, ty, *optional);
                    joined = Some(self.join(joined, ty));
                }
                Type::list(joined.unwrap_or_else(|| self.known.fresh()))
            }
            ExprKind::Map(entries) => {
                let mut joined: Option<(Type, Type)> = None;
                for entry in entries {
                    let (keys, values) = joined.unzip();
                    let key = self.visit(&entry.key);
                    let key = self.join(keys, key);
                    let value = self.visit(&entry.value);
                    let value = self.unwrapped(entry.value.at, value, entry.optional);
                    joined = Some((key, self.join(values, value)));
                }
                let (key, value) = joined.unwrap_or_else(|| (self.known.fresh(), self.known.fresh()));
                Type::map(key, value)
            }
            ExprKind::Message { name, fields } => self.message(expr.at, name, fields),
            ExprKind::Fold(fold) => self.fold(fold),
            ExprKind::OptionalMap { target, variable, body, flat } => {
                self.optional_map(target, variable, body, *flat)
            }
        };
        let ty = if self.known.afford(&ty, 0) { ty } else { Type::Error };
        self.checked.types[expr.id] = ty.clone();
        ty
    }

    fn message(&mut self, at: u32, name: &str, fields: &[Field]) -> Type {
        if !self.environment.makes_patches || !message::is_type(name) {
            return self.undeclared(at, name);
        }
        for field in fields {
            let found = self.visit(&field.value);
            let found = self.unwrapped(field.value.at, found, field.optional);
            let Some(wanted) = message::field_type(name, &field.name) else {
                self.complain(field.at, format!("undefined field '{}'", field.name));
                continue;
            };
            if !self.known.assignable(&[(&wanted, &found)]) {
                let found = self.known.resolve(&found, true);
                let complaint = format!(
                    "expected type of field '{}' is '{wanted}' but provided type is '{found}'",
                    field.name
                );
                self.complain(field.at, complaint);
            }
        }
        Type::Message(name.into())
    }

    fn name(&self, name: &str) -> Option<Type> {
        let local = self.scopes.iter().rev().find(|(known, _)| known == name).map(|(_, ty)| ty.clone());
        local
            .or_else(|| self.environment.get(name).map(|variable| variable.ty()))
            .or_else(|| signatures::type_value(name).map(|_| Type::Type))
    }

    /// The type inside of an element marked `?`.
    fn unwrapped(&mut self, at: u32, ty: Type, optional: bool) -> Type {
        match ty {
            Type::Optional(inner) if optional => (*inner).clone(),
            Type::Dyn | Type::Error => ty,
            _ if optional => self.mismatch(at, &Type::optional(ty.clone()), &ty),
            _ => ty,
        }
    }

    /// The common type of elements; the validator complains if there is none.
    fn join(&mut self, former: Option<Type>, ty: Type) -> Type {
        match former {
            None => ty,
            Some(former) if self.known.assignable(&[(&former, &ty)]) => former.most_general(ty),
            Some(_) => Type::Dyn,
        }
    }

    fn select(&mut self, expr: &Expr, operand: &Expr, field: &str, test: bool) -> Type {
        if !test
            && let Some(name) = expr.qualified_name()
            && !self
                .scopes
                .iter()
                .any(|(local, _)| name.starts_with(local.as_str()) && name[local.len()..].starts_with('.'))
            && let Some(ty) = self.name(&name)
        {
            return ty;
        }
        let ty = self.member(expr.at, operand, field).unwrap_or_else(|| {
            let operand = self.visit(operand);
            self.field(expr.at, &operand, field)
        });
        if test { Type::Bool } else { self.known.resolve(&ty, false) }
    }

    fn whole_of_members(&mut self, expr: &Expr, name: &str) -> Type {
        let prefix = format!("{name}.");
        let members: Vec<_> =
            self.environment.names().filter(|name| name.starts_with(&prefix)).map(str::to_owned).collect();
        if members.is_empty() {
            return self.undeclared(expr.at, name);
        }
        self.checked.members.insert(expr.id, members);
        Type::Opaque("kubernetes.variables")
    }

    /// The type of a field, if the operand is declared only through its fields, as a policy's `variables` is.
    /// The operand then gets no type.
    fn member(&mut self, at: u32, operand: &Expr, field: &str) -> Option<Type> {
        let ExprKind::Ident(object) = &operand.kind else { return None };
        if self.name(object).is_some() {
            return None;
        }
        let prefix = format!("{object}.");
        if let Some(variable) = self.environment.get(&format!("{prefix}{field}")) {
            return Some(variable.ty());
        }
        let has_fields = self.environment.names().any(|name| name.starts_with(&prefix));
        has_fields.then(|| self.complain(at, format!("undefined field '{field}'")))
    }

    /// The type of a field; optional if the operand is.
    fn field(&mut self, at: u32, operand: &Type, field: &str) -> Type {
        match self.known.resolve(operand, false) {
            Type::Optional(inner) => Type::optional(self.field(at, &inner, field)),
            Type::Map(inner) => inner.1.clone(),
            Type::Object(object) => match object.field(field) {
                Some(field) => field.shape.ty(),
                None => self.complain(at, format!("undefined field '{field}'")),
            },
            Type::Message(name) => match message::field_type(&name, field) {
                Some(ty) => ty,
                None => self.complain(at, format!("undefined field '{field}'")),
            },
            Type::Dyn | Type::Error => Type::Dyn,
            open @ Type::Variable(_) => {
                self.known.assignable(&[(&Type::Dyn, &open)]);
                Type::Dyn
            }
            other => {
                self.complain(at, format!("type '{other}' does not support field selection"));
                Type::Dyn
            }
        }
    }

    fn call(&mut self, expr: &Expr, function: &str, target: Option<&Expr>, args: &[Expr]) -> Type {
        if function == "_?._" {
            return self.optional_select(expr, args);
        }
        let mut types: Vec<Type> = args.iter().map(|arg| self.visit(arg)).collect();
        let Some(target) = target else {
            return match signatures::find(function) {
                Some(signatures) => self.resolve(expr, signatures, false, &types),
                None => self.undeclared(expr.at, function),
            };
        };
        let prefix =
            target.qualified_name().filter(|prefix| self.scopes.iter().all(|(local, _)| local != prefix));
        let knows = |prefix: &String| prefix != "jsonpatch" || self.environment.makes_patches;
        if let Some(signatures) =
            prefix.filter(knows).and_then(|prefix| signatures::find(&format!("{prefix}.{function}")))
        {
            return self.resolve(expr, signatures, false, &types);
        }
        types.insert(0, self.visit(target));
        match signatures::find(function) {
            Some(signatures) => self.resolve(expr, signatures, true, &types),
            None => self.undeclared(expr.at, function),
        }
    }

    fn optional_select(&mut self, expr: &Expr, args: &[Expr]) -> Type {
        let [operand, Expr { kind: ExprKind::Literal(Literal::String(field)), id, .. }] = args else {
            return self.complain(expr.at, "unsupported optional field selection".into());
        };
        self.checked.types[*id] = Type::String;
        self.checked.calls[expr.id] =
            Some(Call { function: "_?._", is_member: false, overloads: vec!["select_optional_field"] });
        if let Some(ty) = self.member(expr.at, operand, field) {
            return Type::optional(ty);
        }
        let operand = self.visit(operand);
        let ty = match self.field(expr.at, &operand, field) {
            optional @ Type::Optional(_)
                if matches!(self.known.resolve(&operand, false), Type::Optional(_)) =>
            {
                optional
            }
            ty => Type::optional(ty),
        };
        self.known.resolve(&ty, false)
    }

    /// Finds the variants of a function that the arguments fit, and the type of its result.
    fn resolve(
        &mut self,
        expr: &Expr,
        signatures: &'static [Signature],
        is_member: bool,
        args: &[Type],
    ) -> Type {
        let function = signatures[0].function;
        if matches!(function, "_&&_" | "_||_") {
            for (ty, arg) in args.iter().zip(args_of(expr)) {
                if !self.known.assignable(&[(ty, &Type::Bool)]) {
                    self.mismatch(arg.at, &Type::Bool, ty);
                }
            }
            self.checked.calls[expr.id] =
                Some(Call { function, is_member, overloads: vec![signatures[0].overload] });
            return Type::Bool;
        }
        let mut overloads = Vec::new();
        let mut result: Option<Type> = None;
        for signature in signatures
            .iter()
            .filter(|signature| signature.is_member == is_member && signature.args.len() == args.len())
        {
            let (wanted, returned) = signature.instance(&mut self.known);
            let pairs: Vec<(&Type, &Type)> = args.iter().zip(&wanted).collect();
            if !self.known.assignable(&pairs) {
                continue;
            }
            overloads.push(signature.overload);
            let returned = self.known.resolve(&returned, false);
            result = Some(match result {
                Some(former) if former != Type::Dyn && former != returned => Type::Dyn,
                Some(former) => former,
                None => returned,
            });
        }
        let Some(result) = result else {
            let shown: Vec<String> = args
                .iter()
                .take(SHOWN_ARGUMENTS)
                .map(|arg| self.known.resolve(arg, true).to_string())
                .collect();
            let shown = match shown.split_first() {
                Some((target, args)) if is_member => format!("{target}.({})", args.join(", ")),
                _ => format!("({})", shown.join(", ")),
            };
            return self.complain(
                expr.at,
                format!("found no matching overload for '{function}' applied to '{shown}'"),
            );
        };
        self.checked.calls[expr.id] = Some(Call { function, is_member, overloads });
        result
    }

    fn fold(&mut self, fold: &Fold) -> Type {
        let range = self.visit(&fold.range);
        let accumulator = self.visit(&fold.init);
        let mut variables = match self.known.resolve(&range, false) {
            Type::List(element) if fold.second.is_some() => vec![Type::Int, (*element).clone()],
            Type::List(element) => vec![(*element).clone()],
            Type::Map(inner) => vec![inner.0.clone(), inner.1.clone()],
            open @ (Type::Dyn | Type::Error | Type::Variable(_)) => {
                self.known.assignable(&[(&Type::Dyn, &open)]);
                vec![Type::Dyn, Type::Dyn]
            }
            other => {
                let problem = format!(
                    "expression of type '{other}' cannot be range of a comprehension (must be list, map, or dynamic)"
                );
                self.complain(fold.range.at, problem);
                vec![Type::Error, Type::Error]
            }
        };
        let outer = self.scopes.len();
        self.scopes.push((fold.accumulator.clone(), accumulator.clone()));
        if let (Some(second), Some(ty)) = (&fold.second, variables.pop_if(|_| fold.second.is_some())) {
            self.scopes.push((second.clone(), ty));
        }
        self.scopes.push((fold.variable.clone(), variables.swap_remove(0)));
        self.expect(&fold.condition, &Type::Bool);
        self.expect(&fold.step, &accumulator);
        self.scopes.truncate(outer + 1);
        let result = self.visit(&fold.result);
        self.scopes.truncate(outer);
        self.known.resolve(&result, false)
    }

    fn expect(&mut self, expr: &Expr, wanted: &Type) {
        let found = self.visit(expr);
        if !self.known.assignable(&[(wanted, &found)]) {
            self.mismatch(expr.at, wanted, &found);
        }
    }

    fn optional_map(&mut self, target: &Expr, variable: &str, body: &Expr, flat: bool) -> Type {
        let found = self.visit(target);
        let inner = self.known.fresh();
        if !self.known.assignable(&[(&found, &Type::optional(inner.clone()))]) {
            let found = self.known.resolve(&found, true);
            self.complain(
                target.at,
                format!("found no matching overload for 'hasValue' applied to '{found}.()'"),
            );
        }
        self.scopes.push((variable.into(), self.known.resolve(&inner, false)));
        let body_type = self.visit(body);
        self.scopes.pop();
        if !flat {
            return Type::optional(body_type);
        }
        let any = Type::optional(self.known.fresh());
        if !self.known.assignable(&[(&body_type, &any)]) {
            let (body_type, any) = (self.known.resolve(&body_type, true), self.known.resolve(&any, true));
            self.complain(
                body.at,
                format!("found no matching overload for '_?_:_' applied to '(bool, {body_type}, {any})'"),
            );
        }
        self.known.resolve(&any, false)
    }
}

fn args_of(expr: &Expr) -> &[Expr] {
    if let ExprKind::Call { args, .. } = &expr.kind { args } else { &[] }
}

fn literal_type(literal: &Literal) -> Type {
    match literal {
        Literal::Null => Type::Null,
        Literal::Bool(_) => Type::Bool,
        Literal::Int(_) => Type::Int,
        Literal::Uint(_) => Type::Uint,
        Literal::Double(_) => Type::Double,
        Literal::String(_) => Type::String,
        Literal::Bytes(_) => Type::Bytes,
    }
}
