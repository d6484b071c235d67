//! Charges an evaluation by upstream's cost table, and bounds the work that the table misses.
//! Source: cel-go 0.26 interpreter/runtimecost.go, k8s.io/apiserver 0.36 pkg/cel/library/cost.go.

use super::error::EvalError;
use super::limits;
use super::pattern::Budget;
use super::value::Value;

/// The budget of several evaluations: all rules of an object, or all expressions of a policy.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Cost {
    remaining: i64,
    /// What is left of [`limits::SHARED_STEPS`].
    steps: u64,
}

impl Cost {
    pub fn new(units: i64) -> Cost {
        Cost { remaining: units, steps: limits::SHARED_STEPS }
    }

    /// Negative once an evaluation needed more than there was.
    pub fn remaining(self) -> i64 {
        self.remaining
    }

    pub fn is_spent(self) -> bool {
        self.remaining <= 0
    }
}

/// Counts one evaluation.
#[derive(Debug)]
pub struct Meter {
    cost: u64,
    limit: u64,
    steps: u64,
    bytes: u64,
}

impl Meter {
    /// For one evaluation out of `budget`.
    pub fn new(budget: Cost) -> Meter {
        let left = u64::try_from(budget.remaining).unwrap_or(0);
        Meter { cost: 0, limit: left.min(limits::PER_CALL_COST), steps: 0, bytes: 0 }
    }

    /// For what the compiler computes in advance, which stock does not count.
    pub fn for_constants() -> Meter {
        Meter { cost: 0, limit: limits::PER_CALL_COST, steps: 0, bytes: 0 }
    }

    pub fn cost(&self) -> u64 {
        self.cost
    }

    pub fn charge(&mut self, units: u64) -> Result<(), EvalError> {
        self.cost = self.cost.saturating_add(units);
        if self.cost > self.limit { Err(EvalError::CostExceeded) } else { Ok(()) }
    }

    /// Counts work that has no price: elements compared, text searched.
    pub fn work(&mut self, steps: u64) -> Result<(), EvalError> {
        self.steps = self.steps.saturating_add(steps);
        if self.steps > limits::STEPS { Err(EvalError::CostExceeded) } else { Ok(()) }
    }

    /// Counts one pass over a text or over bytes.
    pub fn read(&mut self, value: &Value<'_>) -> Result<(), EvalError> {
        self.work(value.text_bytes() / limits::BYTES_PER_STEP)
    }

    /// Compiles or runs a pattern with the steps that are left, and counts those that it took.
    pub fn search<R>(&mut self, run: impl FnOnce(&mut Budget) -> R) -> Result<R, EvalError> {
        // One more than is left, so that a pattern that uses up its budget also ends the evaluation.
        let allowed = (limits::STEPS.saturating_sub(self.steps) + 1) * limits::PATTERN_STEPS_PER_STEP;
        let mut budget = Budget::new(allowed);
        let result = run(&mut budget);
        self.work((allowed - budget.left()).div_ceil(limits::PATTERN_STEPS_PER_STEP))?;
        Ok(result)
    }

    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Counts memory before it is taken.
    pub fn allocate(&mut self, bytes: u64) -> Result<(), EvalError> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > limits::MEMORY_BYTES { Err(EvalError::CostExceeded) } else { Ok(()) }
    }

    /// Takes what was used out of the budget. The error says which limit was reached first.
    pub fn settle<T>(self, budget: &mut Cost, result: Result<T, EvalError>) -> Result<T, EvalError> {
        let used = i64::try_from(self.cost).unwrap_or(i64::MAX);
        // A refused allocation or step was not made, however large it was.
        let steps =
            self.steps.min(limits::STEPS) + self.bytes.min(limits::MEMORY_BYTES) / limits::BYTES_PER_STEP;
        if used > budget.remaining || steps > budget.steps {
            budget.remaining = -1;
            return Err(EvalError::OutOfBudget);
        }
        budget.remaining -= used;
        budget.steps -= steps;
        result
    }
}

/// How the cost of a call follows from its arguments.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Price {
    One,
    /// Reads the first argument once: a tenth of its size.
    Read,
    /// Reads it and writes as much.
    ReadTwice,
    /// Visits everything in the first argument.
    Visit,
    /// Reads both, as when they are joined.
    ReadBoth,
    /// Compares up to the end of the shorter one.
    Compare,
    Equal,
    SearchList,
    SearchText,
    Regex,
    /// Reads the result twice.
    Write,
    ContainsIp {
        text: bool,
    },
    ContainsCidr {
        text: bool,
    },
    /// A named format, which has the cost of a long regular expression.
    Validate,
    /// Two checks are as much as one expression can have.
    Authorize,
    Selector,
    /// Makes a list as long as the result.
    MakeList,
    Flatten,
    /// Compares each item with each, as sorting and `distinct` may.
    CompareAll {
        argument: usize,
    },
    Sets {
        times: u64,
    },
}

impl Price {
    /// The price of a function. `overload` is its variant, if the types tell which one it is.
    pub fn of(function: &str, overload: Option<&str>) -> Price {
        match function {
            "check" => Price::Authorize,
            "fieldSelector" | "labelSelector" => Price::Selector,
            "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" => Price::Visit,
            "url" | "lowerAscii" | "upperAscii" | "substring" | "trim" | "jsonpatch.escapeKey" => Price::Read,
            "cidr" | "isIP" | "isCIDR" | "quantity" | "isQuantity" | "semver" | "isSemver" => Price::Read,
            "ip" => {
                if overload == Some("cidr_ip") {
                    Price::One
                } else {
                    Price::Read
                }
            }
            "replace" | "split" | "ip.isCanonical" => Price::ReadTwice,
            "join" => Price::Write,
            "find" | "findAll" => Price::Regex,
            "containsIP" => Price::ContainsIp { text: overload == Some("cidr_contains_ip_string") },
            "containsCIDR" => Price::ContainsCidr { text: overload == Some("cidr_contains_cidr_string") },
            "validate" => Price::Validate,
            "_==_" | "_!=_" => Price::Equal,
            "sets.contains" | "sets.intersects" => Price::Sets { times: 1 },
            "sets.equivalent" => Price::Sets { times: 2 },
            "slice" | "reverse" | "lists.range" if overload.is_some() => Price::MakeList,
            "flatten" if overload.is_some() => Price::Flatten,
            "distinct" | "sort" if overload.is_some() => Price::CompareAll { argument: 0 },
            "@sortByAssociatedKeys" if overload.is_some() => Price::CompareAll { argument: 1 },
            _ => match overload.unwrap_or_default() {
                "starts_with_string" | "ends_with_string" | "string_to_bytes" | "bytes_to_string"
                | "strings_quote" | "string_format" => Price::Read,
                "in_list" => Price::SearchList,
                "add_string" | "add_bytes" => Price::ReadBoth,
                "matches_string" => Price::Regex,
                "contains_string" => Price::SearchText,
                overload if is_ordering(overload) => Price::Compare,
                _ => Price::One,
            },
        }
    }

    /// Whether the cost is only known after the call. All other costs are charged first, so that they prevent the work.
    pub fn needs_result(self) -> bool {
        matches!(self, Price::Write | Price::MakeList)
    }

    pub fn units(
        self,
        args: &[Value<'_>],
        result: Option<&Value<'_>>,
        meter: &mut Meter,
    ) -> Result<u64, EvalError> {
        let size = |index: usize| args.get(index).map_or(1, Value::size);
        Ok(match self {
            Price::One => 1,
            Price::Read => tenth(size(0)),
            Price::ReadTwice => tenth(size(0).saturating_mul(2)),
            Price::Visit => args.first().map_or(Ok(0), |value| visit(value, meter))?,
            Price::ReadBoth => tenth(size(0).saturating_add(size(1))),
            Price::Equal if matches!(args.first(), Some(Value::Opaque(_))) => 1,
            Price::Equal | Price::Compare => tenth(size(0).min(size(1))),
            Price::SearchList => size(1),
            Price::SearchText => tenth(size(0)).saturating_mul(tenth(size(1))),
            Price::Regex => regex(size(0), size(1)),
            Price::Write => tenth(result.map_or(1, Value::size).saturating_mul(2)),
            Price::ContainsIp { text } => tenth(2 * size(0)) + if text { tenth(size(1)) } else { 0 },
            Price::ContainsCidr { text } => {
                tenth(2 * size(0)) + tenth(size(0)) + 1 + if text { tenth(size(1)) } else { 0 }
            }
            Price::Validate => regex(size(1), size(0)),
            Price::Authorize => 350_000,
            Price::MakeList => result.map_or(1, Value::size).saturating_add(11),
            Price::Flatten => {
                let depth = if let Some(Value::Int(depth)) = args.get(1) {
                    u64::try_from(*depth).unwrap_or(0)
                } else {
                    1
                };
                size(0).saturating_mul(depth).saturating_add(11)
            }
            Price::CompareAll { argument } => {
                let pairs = size(argument).saturating_mul(size(argument));
                let first = if let Some(Value::List(list)) = args.get(argument) {
                    list.get(0).transpose()?
                } else {
                    None
                };
                let reading =
                    if matches!(first, Some(Value::String(_) | Value::Bytes(_))) { pairs / 10 } else { 0 };
                pairs.saturating_mul(2).saturating_add(reading).saturating_add(11)
            }
            Price::Sets { times } => size(0).saturating_mul(size(1)).saturating_mul(times).saturating_add(1),
            Price::Selector => 10 + tenth(size(1)) + size(1).div_ceil(2) * 50,
        })
    }
}

pub(super) fn is_ordering(overload: &str) -> bool {
    let ordered = overload.strip_prefix("less_").or_else(|| overload.strip_prefix("greater_"));
    ordered.is_some_and(|rest| matches!(rest.strip_prefix("equals_").unwrap_or(rest), "string" | "bytes"))
}

/// The cost of reading so many characters once.
fn tenth(size: u64) -> u64 {
    size.div_ceil(10)
}

fn regex(text: u64, pattern: u64) -> u64 {
    tenth(text.saturating_add(1)).saturating_mul(pattern.div_ceil(4))
}

/// A tenth of all text in a value, and one for everything else.
fn visit(value: &Value<'_>, meter: &mut Meter) -> Result<u64, EvalError> {
    meter.work(1)?;
    let mut total = 0_u64;
    match value {
        Value::String(text) => total = text.len() as u64 / 10,
        Value::Bytes(bytes) => total = bytes.len() as u64 / 10,
        Value::List(list) => {
            for item in list.iter() {
                total = total.saturating_add(visit(&item?, meter)?);
            }
        }
        Value::Map(map) => {
            for key in map.keys() {
                let value = map.get(&key).transpose()?;
                total = total.saturating_add(visit(&key.value(), meter)?);
                total = total.saturating_add(value.map_or(Ok(0), |value| visit(&value, meter))?);
            }
        }
        _ => total = 1,
    }
    Ok(total)
}
