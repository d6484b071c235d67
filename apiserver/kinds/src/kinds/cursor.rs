//! A cursor on one field of an object under validation: its value, its path, and the list that collects errors.
//!
//! An absent field reads as null, empty or zero, as it does in Go. The path is spelled out only for an error, so moving
//! through a valid object allocates nothing.

use std::cell::RefCell;
use std::collections::HashSet;

use balsa_machinery::json::quantity;
use balsa_machinery::{Quantity, names};
use balsa_schema::error::{FieldError, FieldErrorKind};
use serde_json::Value;

use crate::check::{Errors, IMMUTABLE, NOT_NEGATIVE, ratchet};
use crate::walk::join;

/// Returns the complaints about a name; see [`names`].
pub(super) type NameRule = fn(&str) -> Vec<String>;

#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    pub value: &'a Value,
    parent: Option<&'a Cursor<'a>>,
    step: Step<'a>,
    errors: &'a RefCell<Errors>,
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Member(&'a str),
    Index(usize),
    Key(&'a str),
}

/// Runs a rule on a whole object.
pub(super) fn judge(object: &Value, rule: impl FnOnce(Cursor)) -> Errors {
    judge_at(object, "", rule)
}

/// Runs a rule on a change; the rule also gets the old object. Errors that the old object has by itself are tolerated.
pub(super) fn judge_change(new: &Value, old: &Value, rule: impl Fn(Cursor, &Value)) -> Errors {
    let mut errors = judge(new, |new| rule(new, old));
    if !errors.is_empty() {
        ratchet(&mut errors, &judge(old, |unchanged| rule(unchanged, old)));
    }
    errors
}

/// Runs a rule that calls [`Cursor::warn`], and returns its warnings.
pub(super) fn collect_warnings(object: &Value, rule: impl FnOnce(Cursor)) -> impl Iterator<Item = String> {
    judge(object, rule).into_iter().map(|found| match found.field.as_str() {
        "" => found.detail,
        path => format!("{path}: {}", found.detail),
    })
}

/// Runs a rule on the part of an object that is at `path`.
pub(super) fn judge_at(value: &Value, path: &str, rule: impl FnOnce(Cursor)) -> Errors {
    let errors = RefCell::default();
    rule(Cursor { value, parent: None, step: Step::Member(path), errors: &errors });
    errors.into_inner()
}

/// Moving and reading.
impl<'a> Cursor<'a> {
    /// Moves to a member, or along a dotted path of members.
    pub fn at(&'a self, path: &'a str) -> Cursor<'a> {
        self.below(Step::Member(path), path.split('.').fold(self.value, |value, name| &value[name]))
    }

    pub fn get(&'a self, path: &'a str) -> Option<Cursor<'a>> {
        Some(self.at(path)).filter(Cursor::is_set)
    }

    /// Moves to an entry of a map.
    pub fn key(&'a self, key: &'a str) -> Cursor<'a> {
        self.below(Step::Key(key), &self.value[key])
    }

    pub fn items(&'a self) -> impl Iterator<Item = Cursor<'a>> {
        let items = self.value.as_array().into_iter().flatten();
        items.enumerate().map(|(index, item)| self.below(Step::Index(index), item))
    }

    pub fn entries(&'a self) -> impl Iterator<Item = (&'a str, Cursor<'a>)> {
        let entries = self.value.as_object().into_iter().flatten();
        entries.map(|(key, value)| (key.as_str(), self.below(Step::Key(key), value)))
    }

    /// Keeps the path and takes another value: stock reports some fields under a path that is not their own.
    pub fn holding(self, value: &'a Value) -> Cursor<'a> {
        Cursor { value, ..self }
    }

    fn below(&'a self, step: Step<'a>, value: &'a Value) -> Cursor<'a> {
        Cursor { value, parent: Some(self), step, errors: self.errors }
    }

    pub fn path(&self) -> String {
        let above = self.parent.map(Cursor::path).unwrap_or_default();
        match self.step {
            Step::Member(name) => join(&above, name),
            Step::Index(index) => format!("{above}[{index}]"),
            Step::Key(key) => format!("{above}[{key}]"),
        }
    }

    pub fn is_set(&self) -> bool {
        !self.value.is_null()
    }

    pub fn has(&self, path: &str) -> bool {
        self.at(path).is_set()
    }

    pub fn text(&self) -> &'a str {
        self.value.as_str().unwrap_or_default()
    }

    /// Returns the text of a member, which may outlive this cursor.
    pub fn text_of(&self, member: &str) -> &'a str {
        self.value[member].as_str().unwrap_or_default()
    }

    pub fn int(&self) -> i64 {
        self.value.as_i64().unwrap_or_default()
    }

    pub fn is_true(&self) -> bool {
        *self.value == true
    }

    pub fn quantity(&self) -> Option<Quantity> {
        quantity(self.value)
    }

    /// Counts the bytes of a text, the items of a list or the entries of a map.
    pub fn len(&self) -> usize {
        match self.value {
            Value::String(text) => text.len(),
            Value::Array(items) => items.len(),
            Value::Object(entries) => entries.len(),
            Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Reporting one error.
impl Cursor<'_> {
    pub fn report(&self, error: FieldError) {
        self.errors.borrow_mut().push(error);
    }

    /// Only for rules that run under [`collect_warnings`].
    pub fn warn(&self, detail: &str) {
        self.forbidden(detail);
    }

    pub fn missing(&self, detail: &str) {
        self.report(FieldError::required(self.path(), detail));
    }

    pub fn forbidden(&self, detail: &str) {
        self.report(FieldError::forbidden(self.path(), detail));
    }

    pub fn invalid(&self, detail: impl Into<String>) {
        self.invalid_as(self.value.clone(), detail);
    }

    pub fn invalid_as(&self, shown: impl Into<Value>, detail: impl Into<String>) {
        self.report(FieldError::invalid(self.path(), shown, detail));
    }

    /// Reports the field without its value.
    pub fn invalid_whole(&self, detail: &str) {
        self.report(FieldError {
            kind: FieldErrorKind::InvalidWhole,
            ..FieldError::required(self.path(), detail)
        });
    }

    pub fn duplicate(&self, shown: impl Into<Value>) {
        self.report(FieldError::duplicate(self.path(), shown));
    }

    pub fn too_long(&self, limit_bytes: usize) {
        self.report(FieldError::too_long(self.path(), limit_bytes));
    }
}

/// Checks. Those that return a `bool` tell whether the field passed.
impl Cursor<'_> {
    /// The text, list or map is not empty.
    pub fn required(&self) -> bool {
        self.required_because("")
    }

    pub fn required_because(&self, detail: &str) -> bool {
        if self.is_empty() {
            self.missing(detail);
        }
        !self.is_empty()
    }

    pub fn require_all(&self, members: &[&str]) {
        for member in members {
            self.at(member).required();
        }
    }

    pub fn forbid_all(&self, members: &[&str], detail: &str) {
        members.iter().filter_map(|member| self.get(member)).for_each(|found| found.forbidden(detail));
    }

    /// The rule sees an absent name as an empty one.
    pub fn name(&self, rule: NameRule) {
        self.name_as(self.text(), rule);
    }

    pub fn name_as(&self, name: &str, rule: NameRule) {
        rule(name).into_iter().for_each(|why| self.invalid_as(name, why));
    }

    pub fn required_name(&self, rule: NameRule) {
        if self.required() {
            self.name(rule);
        }
    }

    pub fn optional_name(&self, rule: NameRule) {
        if !self.is_empty() {
            self.name(rule);
        }
    }

    pub fn one_of(&self, allowed: &[&str]) {
        if !allowed.contains(&self.text()) {
            self.report(FieldError::not_supported(self.path(), self.text(), allowed));
        }
    }

    pub fn optional_one_of(&self, allowed: &[&str]) {
        if self.is_set() {
            self.one_of(allowed);
        }
    }

    pub fn within(&self, low: i64, high: i64) {
        if self.is_set() && !(low..=high).contains(&self.int()) {
            self.invalid(names::in_range(low, high));
        }
    }

    /// Takes a port number, which is zero if absent, or the name of a port.
    pub fn port(&self) {
        match self.value {
            Value::String(_) => self.name(names::port_name),
            _ => names::port_number(self.int()).into_iter().for_each(|why| self.invalid_as(self.int(), why)),
        }
    }

    pub fn none_negative(&self, members: &[&str]) {
        members.iter().for_each(|member| self.at(member).not_negative());
    }

    /// Takes a path below a domain, such as the name of a controller.
    pub fn domain_path(&self) {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "/-._~%!$&'()*+,;=:".contains(c);
        match self.text().split_once('/') {
            _ if self.is_empty() => self.missing(""),
            None | Some(("", _) | (_, "")) => {
                self.invalid("must be a domain-prefixed path (such as \"acme.io/foo\")")
            }
            Some((domain, path)) => {
                self.name_as(domain, names::dns_subdomain);
                if !path.chars().all(is_plain) {
                    self.invalid_as(
                        path,
                        r"Invalid path (regex used for validation is '[A-Za-z0-9/\-._~%!$&'()*+,;=:]+')",
                    );
                }
            }
        }
    }

    /// Takes a number or a quantity.
    pub fn not_negative(&self) {
        if self.quantity().is_some_and(|amount| amount.is_negative()) {
            self.invalid(NOT_NEGATIVE);
        }
    }

    /// Takes a number, which is zero if absent.
    pub fn positive(&self) {
        if self.int() <= 0 {
            self.invalid_as(self.int(), "must be greater than zero");
        }
    }

    /// Takes a quantity, which may be absent.
    pub fn positive_amount(&self, detail: &str) {
        if self.quantity().is_some_and(|amount| amount.is_negative() || amount.is_zero()) {
            self.invalid(detail);
        }
    }

    pub fn at_least(&self, limit: i64) {
        if self.is_set() && self.int() < limit {
            self.invalid(format!("must be greater than or equal to {limit}"));
        }
    }

    /// `reason` ends the complaint, and may be empty.
    pub fn at_most(&self, limit: i64, reason: &str) {
        if self.is_set() && self.int() > limit {
            self.invalid(format!("must be less than or equal to {limit} {reason}").trim_end());
        }
    }

    pub fn at_most_bytes(&self, limit: usize) -> bool {
        if self.len() > limit {
            self.too_long(limit);
        }
        self.len() <= limit
    }

    pub fn at_most_items(&self, limit: usize) -> bool {
        if self.len() > limit {
            self.report(FieldError::too_many(self.path(), self.len(), limit));
        }
        self.len() <= limit
    }

    /// Runs the rule on each item, unless there are too many.
    pub fn list(&self, limit: usize, mut rule: impl FnMut(Cursor)) {
        if self.at_most_items(limit) {
            self.items().for_each(&mut rule);
        }
    }

    /// As [`Cursor::list`], for items that differ in their member `key`; an empty key compares whole items.
    pub fn set(&self, limit: usize, key: &str, rule: impl FnMut(Cursor)) {
        self.list(limit, rule);
        let mut seen = HashSet::new();
        for item in self.items().filter(|_| self.len() <= limit) {
            let identity = if key.is_empty() { item.value } else { &item.value[key] };
            if !seen.insert(identity) {
                item.duplicate(identity.clone());
            }
        }
    }

    /// No two items have the same text in this member.
    pub fn unique(&self, member: &str) {
        let mut seen = HashSet::new();
        for item in self.items().filter(|item| !seen.insert(item.text_of(member))) {
            item.at(member).duplicate(item.text_of(member));
        }
    }

    pub fn unchanged(&self, old: &Value) {
        if self.value != old {
            self.invalid(IMMUTABLE);
        }
    }

    /// Runs a rule, and tells whether it reported nothing.
    pub fn passes(self, rule: impl FnOnce(Cursor)) -> bool {
        let before = self.errors.borrow().len();
        rule(self);
        self.errors.borrow().len() == before
    }

    pub fn if_set(self, rule: impl FnOnce(Cursor)) {
        if self.is_set() {
            rule(self);
        }
    }

    /// Runs a check in the style of [`crate::check`], if the field is set.
    pub fn check(&self, rule: impl FnOnce(&Value, &str, &mut Errors)) {
        if self.is_set() {
            rule(self.value, &self.path(), &mut self.errors.borrow_mut());
        }
    }
}
