//! A number against the bounds, the factor and the format of its schema.

use std::cmp::Ordering;

use serde_json::{Number, Value};

use super::complaint::{Complaint, Outcome};
use super::format::Format;
use super::node::{Fact, Kind, Node};
use super::number::{Typed, float_text, is_whole};

pub(super) fn judge(node: &Node, format: Option<&Format>, number: &Number, path: &str) -> Outcome {
    let judge = Judge { node, format, path, number: Typed::of(number), value: number };
    let mut outcome = Outcome { matches: 1, ..Outcome::default() };
    let find = |pick: fn(&Fact) -> Option<f64>| node.facts.iter().find_map(pick);
    let checked = judge.out_of_range("Checked", judge.number);
    let multiple = find(|fact| if let Fact::MultipleOf(factor) = fact { Some(factor.get()) } else { None });
    let minimum = find(|fact| if let Fact::Minimum(limit) = fact { Some(limit.get()) } else { None });
    let maximum = find(|fact| if let Fact::Maximum(limit) = fact { Some(limit.get()) } else { None });
    checked.into_iter().for_each(|complaint| outcome.add(complaint));
    let multiple = multiple.into_iter().flat_map(|factor| judge.multiple(factor));
    let minimum = minimum.into_iter().flat_map(|limit| judge.bound(&LEAST, limit));
    let maximum = maximum.into_iter().flat_map(|limit| judge.bound(&MOST, limit));
    multiple.chain(minimum).chain(maximum).for_each(|complaint| outcome.add(complaint));
    outcome
}

/// One end of the allowed range.
struct End {
    word: &'static str,
    outside: Ordering,
    exclusive: Fact,
    should_be: &'static str,
    should_be_exclusively: &'static str,
}

static LEAST: End = End {
    word: "Minimum boundary",
    outside: Ordering::Less,
    exclusive: Fact::MinimumIsExclusive,
    should_be: "be greater than or equal to",
    should_be_exclusively: "be greater than",
};
static MOST: End = End {
    word: "Maximum boundary",
    outside: Ordering::Greater,
    exclusive: Fact::MaximumIsExclusive,
    should_be: "be less than or equal to",
    should_be_exclusively: "be less than",
};

struct Judge<'a> {
    node: &'a Node,
    format: Option<&'a Format>,
    path: &'a str,
    number: Typed,
    value: &'a Number,
}

impl Judge<'_> {
    fn bound(&self, end: &End, limit: f64) -> Vec<Complaint> {
        let misplaced = self.out_of_range(end.word, Typed::Float(limit));
        // Whole numbers are compared as such, but for a bound that is none.
        let (order, shown) = match self.number {
            Typed::Int(int) if misplaced.is_none() => {
                (Some(int.cmp(&(limit as i64))), (limit as i64).to_string())
            }
            number => (number.as_f64().partial_cmp(&limit), float_text(limit)),
        };
        let exclusive = self.node.facts.contains(&end.exclusive);
        let exceeds = order == Some(end.outside) || (exclusive && order == Some(Ordering::Equal));
        let should = if exclusive { end.should_be_exclusively } else { end.should_be };
        let complaint = exceeds.then(|| self.should(&format!("{should} {shown}")));
        misplaced.into_iter().chain(complaint).collect()
    }

    fn multiple(&self, factor: f64) -> Vec<Complaint> {
        let misplaced = self.out_of_range("MultipleOf", Typed::Float(factor));
        let (is_multiple, shown) = match self.number {
            Typed::Int(int) if misplaced.is_none() => match factor as i64 {
                ..=0 => return vec![Complaint::factor(self.path, Value::from(factor as i64))],
                whole => (int % whole == 0, whole.to_string()),
            },
            _ if factor <= 0.0 => return vec![Complaint::factor(self.path, Value::from(factor))],
            number => {
                let float = number.as_f64();
                let times = if factor < 1.0 { 1.0 / factor * float } else { float / factor };
                (is_whole(times), float_text(factor))
            }
        };
        let complaint = (!is_multiple).then(|| self.should(&format!("be a multiple of {shown}")));
        misplaced.into_iter().chain(complaint).collect()
    }

    fn should(&self, what: &str) -> Complaint {
        Complaint::should(self.path, what, Value::Number(self.value.clone()))
    }

    /// A number that the type and format of the schema cannot hold: the value itself, or one of the schema.
    fn out_of_range(&self, what: &str, number: Typed) -> Option<Complaint> {
        // Numbers that may also be strings have no format.
        let kind = if self.node.int_or_string { Kind::Open } else { self.node.kind };
        let format = self.format.map(Format::written);
        let fits = match (kind, format) {
            (Kind::Integer, format) => {
                let whole = whole(number);
                whole.is_some_and(|int| format != Some("int32") || i32::try_from(int).is_ok())
            }
            (Kind::Number, Some("float")) => number.as_f64().abs() <= f64::from(f32::MAX),
            _ => true,
        };
        if fits {
            return None;
        }
        let format = match format {
            Some(format) => format!("with format {format}"),
            None => "(default format)".to_owned(),
        };
        let (kind, path) = (kind.word(), self.path);
        Some(Complaint::general(format!("{what} value must be of type {kind} {format} in {path}")))
    }
}

fn whole(number: Typed) -> Option<i64> {
    /// 2^63, the first float that no int64 holds.
    const BEYOND: f64 = 9_223_372_036_854_775_808.0;
    match number {
        Typed::Int(int) => Some(int),
        Typed::Float(float) if float.fract() == 0.0 && (-BEYOND..BEYOND).contains(&float) => {
            Some(float as i64)
        }
        Typed::Float(_) => None,
    }
}
