//! Label selectors: the string form (`app=web,tier in (a,b),!legacy`) and the structured `metav1.LabelSelector`.
//!
//! A selector is a conjunction. The empty selector matches everything.
//! Source: Kubernetes API conventions, "Label selectors".

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;

use super::{labels, names};

/// A conjunction of requirements on labels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selector {
    requirements: Vec<Requirement>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Requirement {
    key: String,
    operator: Operator,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Operator {
    In(Vec<String>),
    /// Also matches objects that lack the key.
    NotIn(Vec<String>),
    Exists,
    DoesNotExist,
    GreaterThan(i64),
    LessThan(i64),
}

/// Why a selector text was refused.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("unable to parse requirement: {0}")]
pub struct ParseError(String);

impl Selector {
    /// Matches every object.
    pub fn everything() -> Self {
        Self::default()
    }

    /// True if no label can make it refuse an object.
    pub fn is_everything(&self) -> bool {
        self.requirements.is_empty()
    }

    /// Parses the query-parameter form.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        let mut requirements = Vec::new();
        for part in split_outside_parentheses(text) {
            let part = part.trim();
            if part.is_empty() {
                if text.trim().is_empty() {
                    continue;
                }
                return Err(ParseError("found '', expected: identifier after ','".to_owned()));
            }
            requirements.push(Requirement::parse(part)?);
        }
        Ok(Self { requirements })
    }

    /// Equality with every given label, as a `spec.selector` map means it.
    pub fn from_map(labels: &BTreeMap<String, String>) -> Self {
        let requirements = labels
            .iter()
            .map(|(key, value)| Requirement { key: key.clone(), operator: Operator::In(vec![value.clone()]) })
            .collect();
        Self { requirements }
    }

    /// The structured form; an unknown operator or a missing value list is refused.
    pub fn from_label_selector(selector: &LabelSelector) -> Result<Self, ParseError> {
        let mut built = Self::from_map(selector.match_labels.as_ref().unwrap_or(&BTreeMap::new()));
        for expression in selector.match_expressions.iter().flatten() {
            let values = expression.values.clone().unwrap_or_default();
            let operator = match expression.operator.as_str() {
                "In" if !values.is_empty() => Operator::In(values),
                "NotIn" if !values.is_empty() => Operator::NotIn(values),
                "Exists" => Operator::Exists,
                "DoesNotExist" => Operator::DoesNotExist,
                other => return Err(ParseError(format!("{other:?} is not a valid label selector operator"))),
            };
            built.requirements.push(Requirement { key: expression.key.clone(), operator });
        }
        Ok(built)
    }

    /// The structured form: key, operator and values. Comparisons of numbers have none, and are left out.
    pub fn expressions(&self) -> impl Iterator<Item = (&str, &'static str, &[String])> {
        self.requirements.iter().filter_map(|requirement| {
            let (operator, values) = match &requirement.operator {
                Operator::In(values) => ("In", values.as_slice()),
                Operator::NotIn(values) => ("NotIn", values.as_slice()),
                Operator::Exists => ("Exists", &[][..]),
                Operator::DoesNotExist => ("DoesNotExist", &[][..]),
                Operator::GreaterThan(_) | Operator::LessThan(_) => return None,
            };
            Some((requirement.key.as_str(), operator, values))
        })
    }

    /// Whether an object with these labels is selected.
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.matches_with(|key| labels.get(key).map(String::as_str))
    }

    /// As [`Selector::matches`], over any way to look up a label.
    pub fn matches_with<'a>(&self, lookup: impl Fn(&str) -> Option<&'a str>) -> bool {
        self.requirements.iter().all(|requirement| requirement.matches(lookup(&requirement.key)))
    }
}

impl Requirement {
    fn parse(part: &str) -> Result<Self, ParseError> {
        if let Some(key) = part.strip_prefix('!') {
            return Self::new(key, Operator::DoesNotExist);
        }
        if let Some(open) = part.find('(') {
            return Self::parse_set(part, open);
        }
        for (token, build) in COMPARISONS {
            if let Some((key, value)) = part.split_once(token) {
                let value = value.trim();
                check_value(value)?;
                return Self::new(key, build(value)?);
            }
        }
        if part.split_whitespace().count() > 1 {
            return Err(ParseError(format!("found '{part}', expected: in, notin, =, ==, !=, gt, lt")));
        }
        Self::new(part, Operator::Exists)
    }

    fn parse_set(part: &str, open: usize) -> Result<Self, ParseError> {
        let Some((list, rest)) = part[open + 1..].split_once(')') else {
            return Err(ParseError(format!("found '{part}', expected: ',' or ')'")));
        };
        if !rest.is_empty() {
            return Err(ParseError(format!("found '{}', expected: ',' or 'end of string'", rest.trim())));
        }
        let values: Vec<String> = list.split(',').map(|value| value.trim().to_owned()).collect();
        for value in &values {
            check_value(value)?;
        }
        let mut head = part[..open].split_whitespace();
        match (head.next(), head.next(), head.next()) {
            (Some(key), Some("in"), None) => Self::new(key, Operator::In(values)),
            (Some(key), Some("notin"), None) => Self::new(key, Operator::NotIn(values)),
            _ => Err(ParseError(format!("found '{}', expected: 'in' or 'notin'", part[..open].trim()))),
        }
    }

    fn new(key: &str, operator: Operator) -> Result<Self, ParseError> {
        let key = key.trim();
        refuse_if_wrong(key, &names::qualified(key))?;
        Ok(Self { key: key.to_owned(), operator })
    }

    fn matches(&self, value: Option<&str>) -> bool {
        let number = || value?.parse::<i64>().ok();
        match &self.operator {
            Operator::In(values) => labels::satisfies("In", values, value),
            Operator::NotIn(values) => labels::satisfies("NotIn", values, value),
            Operator::Exists => value.is_some(),
            Operator::DoesNotExist => value.is_none(),
            Operator::GreaterThan(bound) => number().is_some_and(|number| number > *bound),
            Operator::LessThan(bound) => number().is_some_and(|number| number < *bound),
        }
    }
}

type Build = fn(&str) -> Result<Operator, ParseError>;

/// Longest token first: `!=` and `==` contain `=`.
const COMPARISONS: [(&str, Build); 5] = [
    ("!=", |value| Ok(Operator::NotIn(vec![value.to_owned()]))),
    ("==", |value| Ok(Operator::In(vec![value.to_owned()]))),
    ("=", |value| Ok(Operator::In(vec![value.to_owned()]))),
    (">", |value| Ok(Operator::GreaterThan(parse_bound(value)?))),
    ("<", |value| Ok(Operator::LessThan(parse_bound(value)?))),
];

fn parse_bound(value: &str) -> Result<i64, ParseError> {
    value.parse().map_err(|_| {
        ParseError(format!("for 'Gt', 'Lt' operators, the value must be an integer, got {value:?}"))
    })
}

fn check_value(value: &str) -> Result<(), ParseError> {
    refuse_if_wrong(value, &names::label_value(value))
}

fn refuse_if_wrong(text: &str, complaints: &[String]) -> Result<(), ParseError> {
    if complaints.is_empty() {
        return Ok(());
    }
    Err(ParseError(format!("<nil>: Invalid value: {text:?}: {}", complaints.join("; "))))
}

fn split_outside_parentheses(text: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0i32;
    text.split(move |character| {
        match character {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        character == ',' && depth == 0
    })
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, requirement) in self.requirements.iter().enumerate() {
            if position > 0 {
                f.write_str(",")?;
            }
            let key = &requirement.key;
            match &requirement.operator {
                Operator::In(values) if values.len() == 1 => write!(f, "{key}={}", values[0])?,
                Operator::In(values) => write!(f, "{key} in ({})", values.join(","))?,
                Operator::NotIn(values) if values.len() == 1 => write!(f, "{key}!={}", values[0])?,
                Operator::NotIn(values) => write!(f, "{key} notin ({})", values.join(","))?,
                Operator::Exists => f.write_str(key)?,
                Operator::DoesNotExist => write!(f, "!{key}")?,
                Operator::GreaterThan(bound) => write!(f, "{key}>{bound}")?,
                Operator::LessThan(bound) => write!(f, "{key}<{bound}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Labels are written as a selector of equalities.
    fn check(selector: &str, labels: &str, expected: bool) {
        let labels = labels
            .split_terminator(',')
            .map(|pair| pair.split_once('=').expect("labels of a test are key=value"))
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect();
        let parsed = Selector::parse(selector).expect("selector of a test parses");
        assert_eq!(parsed.matches(&labels), expected, "{selector} on {labels:?}");
        assert_eq!(Selector::parse(&parsed.to_string()), Ok(parsed), "{selector} round-trips");
    }

    #[test]
    fn matches_as_documented() {
        check("", "a=b", true);
        check("a=b", "a=b", true);
        check("a==b", "a=c", false);
        check("a!=b", "", true);
        check("a!=b", "a=b", false);
        check("a in (x, y),c", "a=y,c=1", true);
        check("a in (x,y)", "", false);
        check("a notin (x,y)", "", true);
        check("a notin (x,y)", "a=x", false);
        check("!a", "", true);
        check("!a", "a=1", false);
        check("a>5", "a=6", true);
        check("a<5", "a=6", false);
        check("app.kubernetes.io/name=web", "app.kubernetes.io/name=web", true);
    }

    /// Ignoring the rest would select more objects than the user meant.
    #[test]
    fn refuses_text_after_a_set() {
        for text in ["a in (b) c=d", "a notin (b)c", "a in (b))"] {
            assert!(Selector::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn refuses_what_is_not_a_selector() {
        let keys = ["/a", "a b/c", "A/b", "a/b/c", "a!/b"];
        for text in ["a=b,,c", "a in (b", "a of (b)", "a b", "=b", "a=-b", "a>x"].into_iter().chain(keys) {
            assert!(Selector::parse(text).is_err(), "{text}");
        }
    }
}
