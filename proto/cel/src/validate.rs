//! Checks literals at compile time.
//! It finds durations, timestamps, patterns and format strings that are wrong, and
//! lists and maps whose elements are of several types.

use super::ast::{Expr, ExprKind, Literal};
use super::check::Checked;
use super::library::{format, time};
use super::limits;
use super::pattern::{Budget, Pattern, PatternError};
use super::problem::Problem;
use super::types::Type;

pub fn validate(expr: &Expr, checked: &Checked) -> Vec<Problem> {
    let mut validator =
        Validator { checked, problems: Vec::new(), patterns: Budget::new(limits::CONSTANT_PATTERN_STEPS) };
    validator.visit(expr, false);
    validator.problems.sort_by_key(|problem| problem.at);
    validator.problems
}

struct Validator<'c> {
    checked: &'c Checked,
    problems: Vec<Problem>,
    patterns: Budget,
}

impl Validator<'_> {
    /// The arguments of `format` may be of several types: `mixed` is set within them.
    fn visit(&mut self, expr: &Expr, mixed: bool) {
        if self.problems.len() >= limits::PROBLEMS {
            return;
        }
        let mut mixed = mixed;
        match &expr.kind {
            ExprKind::Call { function, target, args } => {
                self.literal_argument(function, args);
                if function == "format" {
                    mixed = true;
                    self.format(expr, target.as_deref(), args);
                }
            }
            ExprKind::List(elements) if !mixed => {
                let types = elements.iter().map(|(element, optional)| (element, self.ty(element, *optional)));
                let problem = different(types.collect());
                self.problems.extend(problem);
            }
            ExprKind::Map(entries) if !mixed => {
                let keys =
                    different(entries.iter().map(|entry| (&entry.key, self.ty(&entry.key, false))).collect());
                let values = different(
                    entries
                        .iter()
                        .map(|entry| (&entry.value, self.ty(&entry.value, entry.optional)))
                        .collect(),
                );
                self.problems.extend(keys.into_iter().chain(values));
            }
            _ => {}
        }
        expr.children(|child| self.visit(child, mixed));
    }

    fn ty(&self, expr: &Expr, optional: bool) -> Type {
        match &self.checked.types[expr.id] {
            Type::Optional(inner) if optional => (**inner).clone(),
            ty => ty.clone(),
        }
    }

    fn literal_argument(&mut self, function: &str, args: &[Expr]) {
        let Some(Expr { at, kind: ExprKind::Literal(Literal::String(text)), .. }) = args.first() else {
            return;
        };
        let valid = match function {
            "duration" => time::parse_duration(text).is_ok(),
            "timestamp" => time::parse_timestamp(text).is_ok(),
            // The planner reports a pattern that is too large, and says so.
            "matches" => {
                !matches!(Pattern::compile(text, &mut self.patterns), Err(PatternError::Syntax { .. }))
            }
            _ => true,
        };
        if !valid {
            self.problems.push(Problem { at: Some(*at), message: format!("invalid {function} argument") });
        }
    }

    fn format(&mut self, call: &Expr, target: Option<&Expr>, args: &[Expr]) {
        let Some(Expr { kind: ExprKind::Literal(Literal::String(template)), .. }) = target else { return };
        let [Expr { kind: ExprKind::List(args), .. }] = args else { return };
        let types: Vec<&Type> = args.iter().map(|(arg, _)| &self.checked.types[arg.id]).collect();
        if let Err((argument, message)) = format::check(template, &types) {
            let at = argument.and_then(|index| args.get(index)).map_or(call.at, |(arg, _)| arg.at);
            self.problems.push(Problem { at: Some(at), message });
        }
    }
}

/// The first element that has another type than the one before all.
fn different(elements: Vec<(&Expr, Type)>) -> Option<Problem> {
    let (_, first) = elements.first()?;
    let (element, found) = elements.iter().find(|(_, ty)| ty != first)?;
    Some(Problem { at: Some(element.at), message: format!("expected type '{first}' but found '{found}'") })
}
