//! Checks that a grow-only set or an append-only list is linearizable.
//!
//! Elements are unique, so the reads give the order: sorted by size, each must extend the one before, and the writes of its new
//! elements lie between the two. It remains to check that no operation had returned before an earlier one of that order was called.

use std::collections::{BTreeMap, HashSet};

use anyhow::{Result, ensure};

use super::line::{Ended, Line, Op, plain};
use crate::properties::Check;

/// An anomaly has a description, and the operations that show it.
type Anomaly<'a> = (String, Vec<&'a Line>);
type Read<'a> = (&'a Line, Vec<String>);

/// The lines are those of one key. Only its first anomaly is reported, since later ones mostly follow from it.
pub fn check(lines: &[&Line], check: &mut Check) -> Result<()> {
    let (mut writes, mut reads) = (BTreeMap::new(), Vec::new());
    for &line in lines.iter().filter(|line| line.result != Ended::Fail) {
        let Line { key, value, .. } = line;
        if line.op != Op::Read {
            ensure!(
                writes.insert(plain(value), line).is_none(),
                "{value} is written to {key:?} twice: use unique values"
            );
        } else if line.result == Ended::Ok {
            ensure!(
                value.is_array() || value.is_null(),
                "a read of {key:?} must have an array as its value, not {value}"
            );
            reads.push((line, Vec::from_iter(value.as_array().into_iter().flatten().map(plain))));
        }
    }
    check.looked_at += writes.len() + reads.len();
    reads.sort_by_key(|(line, elements)| (elements.len(), line.call_us));
    if let Err((text, shown)) = order(writes, &reads).and_then(|order| follows_real_time(&order)) {
        let operations = Vec::from_iter(shown.into_iter().map(Line::operation));
        let described = operations.iter().map(|operation| format!("\n  {:.300}", operation.describe()));
        check.violated(text + &String::from_iter(described), operations);
    }
    Ok(())
}

fn order<'a>(
    mut writes: BTreeMap<String, &'a Line>,
    reads: &[Read<'a>],
) -> Result<Vec<&'a Line>, Anomaly<'a>> {
    let is_list = writes.values().any(|line| line.op == Op::Append);
    let (mut order, mut known, mut earlier) = (Vec::new(), HashSet::new(), &[][..]);
    for (read, elements) in reads {
        let seen: HashSet<&String> = elements.iter().collect();
        if seen.len() < elements.len() {
            return Err(("a read has an element twice:".to_owned(), vec![read]));
        }
        if !known.is_subset(&seen) || (is_list && !elements.starts_with(earlier)) {
            return Err((
                "two reads disagree, since neither extends the other:".to_owned(),
                order.pop().into_iter().chain([*read]).collect(),
            ));
        }
        let first_new = order.len();
        for element in elements.iter().filter(|element| !known.contains(element)) {
            let unwritten = || {
                (format!("{element} was read, but it was never written or its write failed:"), vec![*read])
            };
            order.push(writes.remove(element).ok_or_else(unwritten)?);
        }
        if !is_list {
            order[first_new..].sort_by_key(|write| write.call_us);
        }
        order.push(read);
        (known, earlier) = (seen, elements);
    }
    let mut unseen = Vec::from_iter(writes.into_values());
    unseen.sort_by_key(|write| write.call_us);
    Ok([order, unseen].concat())
}

fn follows_real_time<'a>(order: &[&'a Line]) -> Result<(), Anomaly<'a>> {
    let Some(mut latest) = order.first().copied() else { return Ok(()) };
    for &line in order {
        if line.result == Ended::Ok && line.return_us <= latest.call_us {
            let text = match (line.op, latest.op) {
                (Op::Read, Op::Read) => "a read lacks what an earlier read had:",
                (_, Op::Read) => "a read lacks a write that was acknowledged before it:",
                (Op::Read, _) => "a read has an element that was written only later:",
                _ => "a write took effect before an earlier one, which may be lost:",
            };
            return Err((text.to_owned(), vec![line, latest]));
        }
        latest = std::cmp::max_by_key(latest, line, |line| line.call_us);
    }
    Ok(())
}
