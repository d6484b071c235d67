//! Judges a history that another program wrote as JSON lines: registers, append-only lists and sets.
//!
//! Each key is judged by itself, and its writes tell its type. `docs/reference/experiments.md` has the format.

mod collection;
mod line;
#[cfg(test)]
mod outside_test;

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};

use crate::history::History;
use crate::properties::{Check, linearizable};
use crate::report::Verdict;
use line::{Ended, Line, Op};

/// The search keeps one bit per operation for each of its steps.
const REGISTER_OPERATIONS_MAX: usize = 5000;

pub fn judge(text: &str) -> Result<(History, Verdict)> {
    let lines = line::parse(text)?;
    let (mut by_key, mut checks) = (BTreeMap::<&str, Vec<&Line>>::new(), BTreeMap::<_, Check>::new());
    lines.iter().for_each(|line| by_key.entry(&line.key).or_default().push(line));
    for (key, lines) in by_key {
        let mut written = lines
            .iter()
            .map(|line| if line.op == Op::Cas { Op::Write } else { line.op })
            .filter(|op| *op != Op::Read);
        let first = written.next();
        if written.any(|op| Some(op) != first) {
            bail!("the key {key:?} has writes of several types: use write and cas, or append, or add");
        }
        match first {
            Some(Op::Append) => collection::check(&lines, checks.entry("lists").or_default())?,
            Some(Op::Add) => collection::check(&lines, checks.entry("sets").or_default())?,
            None if lines.iter().any(|line| line.value.is_array()) => {
                collection::check(&lines, checks.entry("sets").or_default())?
            }
            _ => check_register(key, &lines, checks.entry("registers").or_default()),
        }
    }
    ensure!(!checks.is_empty(), "the history has no operations");
    let has = |is_read: bool| {
        lines
            .iter()
            .any(|line| line.result == Ended::Ok && (line.op == Op::Cas || (line.op == Op::Read) == is_read))
    };
    if !(has(true) && has(false)) {
        checks.values_mut().for_each(|check| {
            check.undecided.push("a verdict needs a write and a read that succeeded".to_owned())
        });
    }
    let history = History { operations: lines.iter().map(Line::operation).collect(), ..History::default() };
    let verdict = Verdict::of(&history, checks);
    Ok((history, verdict))
}

fn check_register(key: &str, lines: &[&Line], check: &mut Check) {
    if lines.len() > REGISTER_OPERATIONS_MAX {
        return check.undecided.push(format!(
            "{key} has more than {REGISTER_OPERATIONS_MAX} operations: move on to a new key sooner"
        ));
    }
    let found = linearizable::check(&History {
        operations: lines.iter().map(|line| line.operation()).collect(),
        ..History::default()
    });
    check.looked_at += found.looked_at;
    check.violations.extend(found.violations);
    check.undecided.extend(found.undecided);
}
