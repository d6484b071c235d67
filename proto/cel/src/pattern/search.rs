//! Runs the program of a pattern over a text: all threads advance together, in the order of their priority.
//!
//! An instruction runs at most once for each position, so a search takes at most (instructions × code points) steps.

use std::ops::Range;

use super::program::{Assertion, Instruction};
use super::{Budget, Exhausted, Pattern};

/// As an iterator, it gives the matches from left to right.
pub(super) struct Search<'s> {
    pattern: &'s Pattern,
    text: &'s str,
    budget: &'s mut Budget,
    /// For each instruction, the last round in which it ran.
    ran_in: Vec<u64>,
    round: u64,
    /// The instructions that the current thread has still to try at this position.
    pending: Vec<usize>,
    /// Threads that consumed the current code point.
    advanced: Vec<Thread>,
    /// Where the next search begins; None after the end.
    from: Option<usize>,
    last_end: Option<usize>,
}

#[derive(Clone, Copy)]
struct Thread {
    instruction: usize,
    /// Where its match began.
    start: usize,
}

/// The code points on both sides of a position.
#[derive(Clone, Copy)]
struct Around {
    before: Option<char>,
    after: Option<char>,
}

#[derive(Clone, Copy, PartialEq)]
enum Wanted {
    AnyMatch,
    PreferredMatch,
}

impl<'s> Search<'s> {
    pub fn new(pattern: &'s Pattern, text: &'s str, budget: &'s mut Budget) -> Result<Search<'s>, Exhausted> {
        budget.spend(pattern.code.len() / 16)?;
        Ok(Search {
            pattern,
            text,
            budget,
            ran_in: vec![0; pattern.code.len()],
            round: 0,
            pending: Vec::new(),
            advanced: Vec::new(),
            from: Some(0),
            last_end: None,
        })
    }

    pub fn finds_any(mut self) -> Result<bool, Exhausted> {
        Ok(self.find(0, Wanted::AnyMatch)?.is_some())
    }

    fn find(&mut self, mut at: usize, wanted: Wanted) -> Result<Option<Range<usize>>, Exhausted> {
        let is_anchored = self.pattern.code.first() == Some(&Instruction::Assert(Assertion::TextStart));
        let mut before = self.text[..at].chars().next_back();
        let mut threads = Vec::new();
        let mut found = None;
        loop {
            let around = Around { before, after: self.text[at..].chars().next() };
            if found.is_none() && (at == 0 || !is_anchored) {
                threads.push(Thread { instruction: 0, start: at });
            }
            self.round += 1;
            self.advanced.clear();
            for thread in &threads {
                // A match ends all threads of lower priority.
                if self.run(*thread, around)? {
                    found = Some(thread.start..at);
                    break;
                }
            }
            std::mem::swap(&mut threads, &mut self.advanced);
            let is_decided = match found {
                Some(_) => wanted == Wanted::AnyMatch || threads.is_empty(),
                None => is_anchored && threads.is_empty(),
            };
            let Some(consumed) = around.after.filter(|_| !is_decided) else { return Ok(found) };
            at += consumed.len_utf8();
            before = Some(consumed);
        }
    }

    /// Follows a thread up to the instructions that consume. True if it has matched.
    fn run(&mut self, thread: Thread, around: Around) -> Result<bool, Exhausted> {
        self.pending.clear();
        self.pending.push(thread.instruction);
        while let Some(at) = self.pending.pop() {
            self.budget.spend(1)?;
            let Some(instruction) = self.pattern.code.get(at) else { return Ok(true) };
            if std::mem::replace(&mut self.ran_in[at], self.round) == self.round {
                continue;
            }
            let target = |offset: i32| at.wrapping_add_signed(offset as isize);
            let next = Thread { instruction: at + 1, start: thread.start };
            match (*instruction, around.after.map(u32::from)) {
                (Instruction::Char(wanted), Some(found)) if wanted == found => self.advanced.push(next),
                (Instruction::Class(index), Some(found))
                    if self.pattern.classes[index as usize].contains(found) =>
                {
                    self.advanced.push(next);
                }
                (Instruction::Assert(assertion), _) if around.satisfies(assertion) => {
                    self.pending.push(at + 1)
                }
                (Instruction::Fork(first, second), _) => self.pending.extend([target(second), target(first)]),
                (Instruction::Jump(offset), _) => self.pending.push(target(offset)),
                (Instruction::Char(_) | Instruction::Class(_) | Instruction::Assert(_), _) => {}
            }
        }
        Ok(false)
    }
}

impl Iterator for Search<'_> {
    type Item = Result<Range<usize>, Exhausted>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let from = self.from.take()?;
            let found = match self.find(from, Wanted::PreferredMatch) {
                Ok(found) => found?,
                Err(exhausted) => return Some(Err(exhausted)),
            };
            self.from = if found.end == from {
                self.text[from..].chars().next().map(|skipped| from + skipped.len_utf8())
            } else {
                Some(found.end)
            };
            if self.last_end.replace(found.end) != Some(found.end) {
                return Some(Ok(found));
            }
        }
    }
}

impl Around {
    fn satisfies(self, assertion: Assertion) -> bool {
        let is_word =
            |side: Option<char>| side.is_some_and(|char| char.is_ascii_alphanumeric() || char == '_');
        match assertion {
            Assertion::TextStart => self.before.is_none(),
            Assertion::TextEnd => self.after.is_none(),
            Assertion::LineStart => matches!(self.before, None | Some('\n')),
            Assertion::LineEnd => matches!(self.after, None | Some('\n')),
            Assertion::WordBoundary => is_word(self.before) != is_word(self.after),
            Assertion::NoWordBoundary => is_word(self.before) == is_word(self.after),
        }
    }
}
