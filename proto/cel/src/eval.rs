//! Runs the steps of a program.
//! Every step is charged, so that it ends; it recurses once a level of the program, whose
//! height the parser bounds.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::cost::{Cost, Meter, Price};
use super::error::{EvalError, failed, no_such_overload};
use super::library::Native;
use super::library::operators::{follow, missing, show};
use super::limits;
use super::plan::{Base, FoldStep, Link, LinkKey, Path, Step};
use super::value::{Items, Key, List, Map, Message, Text, Value};
use super::variables::Variables;

type Outcome<'a> = Result<Value<'a>, EvalError>;

pub struct Machine<'a, 'v> {
    variables: &'v Variables<'a>,
    /// Variables of folds. An accumulator can be an error that a later element makes good.
    locals: Vec<Outcome<'a>>,
    pub meter: Meter,
    /// Shared with the variables that are computed on the way.
    pub budget: Cost,
}

impl<'a, 'v> Machine<'a, 'v> {
    pub fn new(variables: &'v Variables<'a>, budget: Cost) -> Machine<'a, 'v> {
        Machine { variables, locals: Vec::new(), meter: Meter::new(budget), budget }
    }

    pub fn run(&mut self, step: &'a Step) -> Outcome<'a> {
        match step {
            Step::Constant(value) => Ok(value.clone()),
            Step::Path(path) => self.path(path),
            Step::Choose(steps) => match self.run(&steps[0])? {
                Value::Bool(true) => self.run(&steps[1]),
                Value::Bool(false) => self.run(&steps[2]),
                _ => Err(no_such_overload()),
            },
            Step::And(steps) => self.logical(steps, false),
            Step::Or(steps) => self.logical(steps, true),
            Step::Call { native, price, args } => self.call(*native, *price, args),
            Step::InSet { needle, set } => {
                let needle = self.run(needle)?;
                Ok(Value::Bool(Key::of(&needle).is_some_and(|key| set.contains(&key))))
            }
            Step::List(elements) => self.list(elements),
            Step::Map(entries) => self.map(entries),
            Step::Message { name, fields } => self.message(name, fields),
            Step::Fold(fold) => {
                let outer = self.locals.len();
                let result = self.fold(fold);
                self.locals.truncate(outer);
                result
            }
            Step::Push { accumulator, element } => self.push(*accumulator, element),
            Step::Insert { accumulator, args } => self.insert(*accumulator, args),
            Step::OptionalOr { steps, value } => match self.run(&steps[0])? {
                Value::Optional(Some(inner)) if *value => Ok(Value::clone(&inner)),
                found @ Value::Optional(Some(_)) => Ok(found),
                Value::Optional(None) => self.run(&steps[1]),
                _ => Err(no_such_overload()),
            },
            Step::OptionalMap { target, body, flat } => self.optional_map(target, body, *flat),
        }
    }

    fn call(&mut self, native: Native, price: Price, args: &'a [Step]) -> Outcome<'a> {
        let mut values = Vec::with_capacity(args.len());
        let mut error = None;
        for arg in args {
            match self.run(arg) {
                Ok(value) => {
                    self.meter.read(&value)?;
                    values.push(value);
                }
                // With one or two arguments, upstream computes and charges all the same.
                Err(EvalError::Failed(message)) if args.len() < 3 => {
                    values.push(Value::Null);
                    error = error.or(Some(EvalError::Failed(message)));
                }
                Err(error) => return Err(error),
            }
        }
        if error.is_some() || !price.needs_result() {
            let units = price.units(&values, None, &mut self.meter)?;
            self.meter.charge(units)?;
        }
        if let Some(error) = error {
            return Err(error);
        }
        self.meter.work(1)?;
        let result = native(&values, &mut self.meter);
        if price.needs_result() {
            let units = price.units(&values, result.as_ref().ok(), &mut self.meter)?;
            self.meter.charge(units)?;
        }
        nested(result?)
    }

    /// `&&` and `||`: either side can decide, whatever became of the other one.
    fn logical(&mut self, steps: &'a [Step; 2], decisive: bool) -> Outcome<'a> {
        let mut error = None;
        for step in steps {
            match self.run(step) {
                Ok(Value::Bool(value)) if value == decisive => return Ok(Value::Bool(decisive)),
                Ok(Value::Bool(_)) => {}
                Ok(_) => error = error.or(Some(no_such_overload())),
                Err(EvalError::Failed(message)) => error = error.or(Some(EvalError::Failed(message))),
                Err(limit) => return Err(limit),
            }
        }
        error.map_or(Ok(Value::Bool(!decisive)), Err)
    }

    fn path(&mut self, path: &'a Path) -> Outcome<'a> {
        let mut value = match &path.base {
            Base::Local(slot) => match &self.locals[*slot] {
                Ok(value) => value.clone(),
                Err(error) => {
                    let error = error.clone();
                    self.meter.work(error.to_string().len() as u64 / limits::BYTES_PER_STEP)?;
                    self.meter.charge(path.price)?;
                    return Err(error);
                }
            },
            Base::Global(name) => self.global(name)?,
            Base::Members(names) => self.members(names)?,
            Base::Step(step) => self.run(step)?,
        };
        if path.links.is_empty() {
            return self.charged(path.price, if path.test { Value::Bool(true) } else { value });
        }
        let mut optional = false;
        if let Value::Optional(inner) = value {
            optional = true;
            value = match inner {
                Some(inner) => Value::clone(&inner),
                None => return self.absent(path),
            };
        }
        for (index, link) in path.links.iter().enumerate() {
            optional |= link.optional;
            let key = self.key(link)?;
            self.meter.read(&key)?;
            let found = follow(&value, &key)?;
            // Bytes are decoded from base64 each time that they are looked at.
            if let Some(bytes @ Value::Bytes(_)) = &found {
                self.meter.read(bytes)?;
            }
            // An optional link that leads nowhere is free.
            if matches!(link.key, LinkKey::Constant(_)) && (found.is_some() || !optional || path.test) {
                self.meter.charge(1)?;
            }
            if path.test && index + 1 == path.links.len() {
                return self.charged(path.price, Value::Bool(found.is_some()));
            }
            value = match found {
                Some(found) => found,
                None if optional => return self.absent(path),
                None => {
                    self.meter.charge(path.price)?;
                    return Err(missing(&value, &key));
                }
            };
        }
        self.charged(path.price, if optional { Value::optional(value) } else { value })
    }

    fn absent(&mut self, path: &Path) -> Outcome<'a> {
        self.charged(path.price, if path.test { Value::Bool(false) } else { Value::Optional(None) })
    }

    fn charged(&mut self, units: u64, value: Value<'a>) -> Outcome<'a> {
        self.meter.charge(units)?;
        Ok(value)
    }

    fn key(&mut self, link: &'a Link) -> Outcome<'a> {
        match &link.key {
            LinkKey::Constant(key) => Ok(key.clone()),
            LinkKey::Step(step, price) => {
                let key = self.run(step)?;
                self.charged(*price, key)
            }
        }
    }

    fn global(&mut self, name: &str) -> Outcome<'a> {
        self.variables.get(name, &mut self.budget)
    }

    /// Leaves out a variable that fails, so that only its use fails.
    fn members(&mut self, names: &'a [String]) -> Outcome<'a> {
        self.meter.allocate((2 * names.len() * size_of::<Value<'_>>()) as u64)?;
        let mut values = BTreeMap::new();
        for name in names {
            let field = name.split_once('.').map_or(name.as_str(), |(_, field)| field);
            match self.global(name) {
                Ok(value) => drop(values.insert(Key::String(Text::Borrowed(field)), value)),
                Err(EvalError::Failed(_)) => {}
                Err(error) => return Err(error),
            }
        }
        nested(Value::map(values))
    }

    fn list(&mut self, elements: &'a [(Step, bool)]) -> Outcome<'a> {
        self.meter.allocate((elements.len() * size_of::<Value<'_>>()) as u64)?;
        let mut values = Vec::with_capacity(elements.len());
        for (element, optional) in elements {
            match (self.run(element)?, optional) {
                (Value::Optional(inner), true) => values.extend(inner.map(|inner| Value::clone(&inner))),
                (_, true) => return Err(no_such_overload()),
                (value, false) => values.push(value),
            }
        }
        self.meter.charge(10)?;
        nested(Value::list(values))
    }

    fn map(&mut self, entries: &'a [(Step, Step, bool)]) -> Outcome<'a> {
        self.meter.allocate((entries.len() * 2 * size_of::<Value<'_>>()) as u64)?;
        let mut values = BTreeMap::new();
        for (key, value, optional) in entries {
            let key = self.run(key)?;
            self.meter.read(&key)?;
            let value = match (self.run(value)?, optional) {
                (Value::Optional(Some(inner)), true) => Value::clone(&inner),
                (Value::Optional(None), true) => continue,
                (_, true) => return Err(no_such_overload()),
                (value, false) => value,
            };
            let Some(key) = Key::of(&key) else {
                return Err(failed(format!("unsupported key type: {}", key.type_name())));
            };
            if values.insert(key, value).is_some() {
                return Err(failed("Failed with repeated key"));
            }
        }
        self.meter.charge(30)?;
        nested(Value::map(values))
    }

    fn message(&mut self, name: &Arc<str>, fields: &'a [(Key<'static>, Step, bool)]) -> Outcome<'a> {
        self.meter.allocate((fields.len() * 2 * size_of::<Value<'_>>()) as u64)?;
        let mut values = BTreeMap::new();
        for (name, value, optional) in fields {
            let value = match (self.run(value)?, optional) {
                (Value::Optional(Some(inner)), true) => Value::clone(&inner),
                (Value::Optional(None), true) => continue,
                (_, true) => return Err(no_such_overload()),
                (value, false) => value,
            };
            values.insert(name.clone(), value);
        }
        self.meter.charge(40)?;
        nested(Value::Message(Message::new(name.clone(), values)))
    }

    fn fold(&mut self, fold: &'a FoldStep) -> Outcome<'a> {
        let range = self.run(&fold.range)?;
        let accumulator = self.locals.len();
        let init = self.run(&fold.init);
        self.locals.push(init);
        match range {
            Value::List(list) => {
                for index in 0..list.len() {
                    let element = list.get(index).unwrap_or_else(|| Err(no_such_overload()));
                    let first =
                        if fold.two_variables { Ok(Value::Int(index as i64)) } else { element.clone() };
                    if !self.round(fold, accumulator, first, fold.two_variables.then_some(element))? {
                        break;
                    }
                }
            }
            Value::Map(map) => {
                let keys = map.keys();
                self.meter.allocate((keys.len() * size_of::<Value<'_>>()) as u64)?;
                for key in keys {
                    let value = if fold.two_variables { map.get(&key) } else { None };
                    if !self.round(fold, accumulator, Ok(key.value()), value)? {
                        break;
                    }
                }
            }
            other => return Err(failed(format!("got '{}', expected iterable type", other.go_type()))),
        }
        self.locals.truncate(accumulator + 1);
        self.run(&fold.result)
    }

    /// One element. False once the condition does not hold any more.
    fn round(
        &mut self,
        fold: &'a FoldStep,
        accumulator: usize,
        first: Outcome<'a>,
        second: Option<Outcome<'a>>,
    ) -> Result<bool, EvalError> {
        self.meter.work(1)?;
        self.locals.truncate(accumulator + 1);
        self.locals.push(first);
        self.locals.extend(second);
        if let Some(condition) = &fold.condition
            && let Ok(Value::Bool(false)) = self.run(condition)
        {
            return Ok(false);
        }
        match self.run(&fold.step) {
            // Only `all` and `exists` have a condition, and only they can recover.
            Err(error) if fold.condition.is_none() || !matches!(error, EvalError::Failed(_)) => Err(error),
            outcome => {
                self.locals[accumulator] = outcome;
                Ok(true)
            }
        }
    }

    fn take(&mut self, accumulator: usize) -> Outcome<'a> {
        std::mem::replace(&mut self.locals[accumulator], Ok(Value::Null))
    }

    fn push(&mut self, accumulator: usize, element: &'a Step) -> Outcome<'a> {
        let element = self.run(element)?;
        // The variable, the list of one and the addition.
        self.meter.charge(12)?;
        self.meter.allocate(size_of::<Value<'_>>() as u64)?;
        let depth = element.depth().saturating_add(1);
        match self.take(accumulator)? {
            Value::List(List { items: Items::Values(mut values), kind, depth: former }) => {
                Arc::make_mut(&mut values).push(element);
                nested(Value::List(List { items: Items::Values(values), kind, depth: former.max(depth) }))
            }
            _ => Err(no_such_overload()),
        }
    }

    fn insert(&mut self, accumulator: usize, args: &'a [Step]) -> Outcome<'a> {
        let mut values = Vec::with_capacity(args.len());
        for arg in args {
            values.push(self.run(arg)?);
        }
        self.meter.charge(2)?;
        let Value::Map(Map::Values(mut entries, mut depth)) = self.take(accumulator)? else {
            return Err(no_such_overload());
        };
        let added = match <[Value<'a>; 2]>::try_from(values) {
            Ok([key, value]) => vec![(Key::of(&key).ok_or_else(no_such_overload)?, value)],
            Err(mut values) => match values.pop() {
                Some(Value::Map(map)) => {
                    let keys = map.keys().into_iter();
                    keys.filter_map(|key| map.get(&key).map(|value| Ok((key, value?))))
                        .collect::<Result<_, EvalError>>()?
                }
                _ => return Err(no_such_overload()),
            },
        };
        self.meter.allocate((added.len() * 2 * size_of::<Value<'_>>()) as u64)?;
        let target = Arc::make_mut(&mut entries);
        for (key, value) in added {
            depth = depth.max(value.depth().saturating_add(1));
            let shown = show(&key.clone().value());
            self.meter.work(shown.len() as u64 / limits::BYTES_PER_STEP)?;
            if target.insert(key, value).is_some() {
                return Err(failed(format!("insert failed: key {shown} already exists")));
            }
        }
        nested(Value::Map(Map::Values(entries, depth)))
    }

    fn optional_map(&mut self, target: &'a Step, body: &'a Step, flat: bool) -> Outcome<'a> {
        let before = self.meter.cost();
        let target = self.run(target)?;
        let cost = self.meter.cost() - before;
        let Value::Optional(inner) = target else { return Err(no_such_overload()) };
        self.meter.charge(1)?;
        let Some(inner) = inner else { return self.charged(1, Value::Optional(None)) };
        // Stock computes the optional again to take the value out.
        self.meter.charge(cost.saturating_add(1))?;
        let outer = self.locals.len();
        self.locals.push(Ok(Value::clone(&inner)));
        let result = self.run(body);
        self.locals.truncate(outer);
        let result = result?;
        if flat {
            return Ok(result);
        }
        self.meter.charge(1)?;
        nested(Value::optional(result))
    }
}

/// Refuses values that nest too deeply to be compared, printed and dropped by recursion.
fn nested(value: Value<'_>) -> Outcome<'_> {
    if value.depth() > limits::DEPTH { Err(EvalError::CostExceeded) } else { Ok(value) }
}
