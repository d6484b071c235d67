//! Calls that are not functions: `has`, and all forms that iterate, become folds here.

use super::super::ast::{ACCUMULATOR, Expr, ExprKind, Fold, Literal, SORTED};
use super::super::problem::Problem;
use super::Parser;

/// `name(args)`, `at` its parenthesis.
pub fn global_call(
    parser: &mut Parser<'_>,
    at: u32,
    name: String,
    mut args: Vec<Expr>,
) -> Result<Expr, Problem> {
    if name != "has" || args.len() != 1 {
        return parser.call(at, &name, args);
    }
    let tested = args.remove(0);
    match tested.kind {
        ExprKind::Select { operand, field, test: false } => {
            parser.node(at, ExprKind::Select { operand, field, test: true })
        }
        _ => Err(Problem { at: Some(tested.at), message: "invalid argument to has() macro".into() }),
    }
}

/// `target.name(args)`, `at` its parenthesis.
pub fn member_call(
    parser: &mut Parser<'_>,
    at: u32,
    name: String,
    target: Expr,
    args: Vec<Expr>,
) -> Result<Expr, Problem> {
    let two_variables = match (name.as_str(), args.len()) {
        ("all" | "exists" | "exists_one" | "existsOne" | "filter", 2) | ("map", 2 | 3) => false,
        ("all" | "exists" | "exists_one" | "existsOne", 3)
        | ("transformList" | "transformMap" | "transformMapEntry", 3 | 4) => true,
        ("bind", 3)
            if parser.has_bindings && matches!(&target.kind, ExprKind::Ident(name) if name == "cel") =>
        {
            return bind(parser, at, args);
        }
        ("sortBy", 2) => return sort_by(parser, at, target, args),
        ("optMap" | "optFlatMap", 2) => return optional_map(parser, at, &name, target, args),
        _ => return parser.node(at, ExprKind::Call { function: name, target: Some(Box::new(target)), args }),
    };
    let mut args = args.into_iter();
    let first = args.next().ok_or_else(|| not_a_name(at))?;
    let not_simple = if matches!(name.as_str(), "map" | "filter") {
        "argument is not an identifier"
    } else {
        "argument must be a simple name"
    };
    let variable = variable(&first, not_simple)?;
    let second = if two_variables {
        let second = args.next().ok_or_else(|| not_a_name(at))?;
        let name = self::variable(&second, not_simple)?;
        if name == variable {
            return Err(Problem { at: Some(second.at), message: format!("duplicate variable name: {name}") });
        }
        Some(name)
    } else {
        None
    };
    let mut builder = Builder { parser, at };
    let last = args.next_back().ok_or_else(|| not_a_name(at))?;
    let parts = match name.as_str() {
        "all" => builder.all(last)?,
        "exists" => builder.exists(last)?,
        "exists_one" | "existsOne" => builder.exists_one(last)?,
        "filter" => builder.collect(first, Some(last))?,
        "map" | "transformList" => builder.collect(last, args.next())?,
        _ => {
            let key = if name == "transformMap" {
                Some(builder.node(ExprKind::Ident(variable.clone()))?)
            } else {
                None
            };
            builder.insert(key, last, args.next())?
        }
    };
    let [init, condition, step, result] = parts;
    builder.node(ExprKind::Fold(Box::new(Fold {
        range: target,
        accumulator: ACCUMULATOR.into(),
        variable,
        second,
        init,
        condition,
        step,
        result,
    })))
}

/// Names the list, makes a key for each item, and sorts by the keys.
fn sort_by(parser: &mut Parser<'_>, at: u32, target: Expr, args: Vec<Expr>) -> Result<Expr, Problem> {
    let list = parser.node(at, ExprKind::Ident(SORTED.into()))?;
    let keys = member_call(parser, at, "map".into(), list, args)?;
    let mut builder = Builder { parser, at };
    let list = Box::new(builder.node(ExprKind::Ident(SORTED.into()))?);
    let result = builder.node(ExprKind::Call {
        function: "@sortByAssociatedKeys".into(),
        target: Some(list),
        args: vec![keys],
    })?;
    binding(builder, SORTED.into(), target, result)
}

/// `cel.bind(name, value, result)`.
fn bind(parser: &mut Parser<'_>, at: u32, args: Vec<Expr>) -> Result<Expr, Problem> {
    let [name, value, result] = <[Expr; 3]>::try_from(args).map_err(|_| not_a_name(at))?;
    let name = variable(&name, "cel.bind() variable names must be simple identifiers")?;
    binding(Builder { parser, at }, name, value, result)
}

/// A fold without rounds, whose accumulator gives `value` a name in `result`.
fn binding(mut builder: Builder<'_, '_>, name: String, value: Expr, result: Expr) -> Result<Expr, Problem> {
    let range = builder.node(ExprKind::List(Vec::new()))?;
    let condition = builder.literal(Literal::Bool(false))?;
    let step = builder.node(ExprKind::Ident(name.clone()))?;
    let fold = Fold {
        range,
        accumulator: name,
        variable: "#unused".into(),
        second: None,
        init: value,
        condition,
        step,
        result,
    };
    builder.node(ExprKind::Fold(Box::new(fold)))
}

fn optional_map(
    parser: &mut Parser<'_>,
    at: u32,
    name: &str,
    target: Expr,
    args: Vec<Expr>,
) -> Result<Expr, Problem> {
    let mut args = args.into_iter();
    let (Some(first), Some(body)) = (args.next(), args.next()) else { return Err(not_a_name(at)) };
    let variable = variable(&first, &format!("{name}() variable name must be a simple identifier"))?;
    let flat = name == "optFlatMap";
    parser.node(at, ExprKind::OptionalMap { target: Box::new(target), variable, body: Box::new(body), flat })
}

fn variable(expr: &Expr, otherwise: &str) -> Result<String, Problem> {
    match &expr.kind {
        ExprKind::Ident(name) if name == "__result__" => Err(Problem {
            at: Some(expr.at),
            message: "iteration variable overwrites accumulator variable".into(),
        }),
        ExprKind::Ident(name) => Ok(name.clone()),
        _ => Err(Problem { at: Some(expr.at), message: otherwise.into() }),
    }
}

fn not_a_name(at: u32) -> Problem {
    Problem { at: Some(at), message: "argument must be a simple name".into() }
}

/// Makes the initial value, condition, step and result of a fold. The steps are stock's, since each node has a cost.
struct Builder<'p, 's> {
    parser: &'p mut Parser<'s>,
    at: u32,
}

impl Builder<'_, '_> {
    fn node(&mut self, kind: ExprKind) -> Result<Expr, Problem> {
        self.parser.node(self.at, kind)
    }

    fn accumulator(&mut self) -> Result<Expr, Problem> {
        self.node(ExprKind::Ident(ACCUMULATOR.into()))
    }

    fn literal(&mut self, literal: Literal) -> Result<Expr, Problem> {
        self.node(ExprKind::Literal(literal))
    }

    fn call(&mut self, function: &str, args: Vec<Expr>) -> Result<Expr, Problem> {
        self.parser.call(self.at, function, args)
    }

    fn all(&mut self, predicate: Expr) -> Result<[Expr; 4], Problem> {
        let so_far = self.accumulator()?;
        let condition = self.call("@not_strictly_false", vec![so_far])?;
        let so_far = self.accumulator()?;
        let step = self.call("_&&_", vec![so_far, predicate])?;
        Ok([self.literal(Literal::Bool(true))?, condition, step, self.accumulator()?])
    }

    fn exists(&mut self, predicate: Expr) -> Result<[Expr; 4], Problem> {
        let so_far = self.accumulator()?;
        let none = self.call("!_", vec![so_far])?;
        let condition = self.call("@not_strictly_false", vec![none])?;
        let so_far = self.accumulator()?;
        let step = self.call("_||_", vec![so_far, predicate])?;
        Ok([self.literal(Literal::Bool(false))?, condition, step, self.accumulator()?])
    }

    fn exists_one(&mut self, predicate: Expr) -> Result<[Expr; 4], Problem> {
        let (count, one) = (self.accumulator()?, self.literal(Literal::Int(1))?);
        let more = self.call("_+_", vec![count, one])?;
        let step = self.only_if(Some(predicate), more)?;
        let (count, one) = (self.accumulator()?, self.literal(Literal::Int(1))?);
        let result = self.call("_==_", vec![count, one])?;
        Ok([self.literal(Literal::Int(0))?, self.literal(Literal::Bool(true))?, step, result])
    }

    /// A list of `element` for each round, or for those where `filter` holds.
    fn collect(&mut self, element: Expr, filter: Option<Expr>) -> Result<[Expr; 4], Problem> {
        let so_far = self.accumulator()?;
        let one = self.node(ExprKind::List(vec![(element, false)]))?;
        let longer = self.call("_+_", vec![so_far, one])?;
        let step = self.only_if(filter, longer)?;
        Ok([
            self.node(ExprKind::List(Vec::new()))?,
            self.literal(Literal::Bool(true))?,
            step,
            self.accumulator()?,
        ])
    }

    /// A map of `key` to `value`, or of the entries of the map `value` if there is no key.
    fn insert(&mut self, key: Option<Expr>, value: Expr, filter: Option<Expr>) -> Result<[Expr; 4], Problem> {
        let mut args = vec![self.accumulator()?];
        args.extend(key);
        args.push(value);
        let larger = self.call("cel.@mapInsert", args)?;
        let step = self.only_if(filter, larger)?;
        Ok([
            self.node(ExprKind::Map(Vec::new()))?,
            self.literal(Literal::Bool(true))?,
            step,
            self.accumulator()?,
        ])
    }

    fn only_if(&mut self, filter: Option<Expr>, step: Expr) -> Result<Expr, Problem> {
        match filter {
            None => Ok(step),
            Some(filter) => {
                let unchanged = self.accumulator()?;
                self.call("_?_:_", vec![filter, step, unchanged])
            }
        }
    }
}
