//! Matches regular expressions in Go's syntax (RE2).
//! It serves `pattern` in schemas, and `matches`, `find` and `findAll`.
//!
//! A pattern is parsed straight into a program over code points and run by a Pike VM. The crate `regex` is not used: its
//! automata work on bytes and copy a Unicode class for each repetition, so `\pL{256}` takes megabytes, and a search cannot be
//! stopped. Here a class is stored once, and both compiling and searching spend from a [`Budget`].
//!
//! Promised: Go's verdict, error text and leftmost-first match, but for what `docs/divergence.md` lists. Nothing recurses.

mod class;
mod former;
mod parse;
mod program;
mod search;

#[cfg(test)]
mod pattern_test;

use std::ops::Range;

use super::limits;
use class::Class;
use program::Instruction;
use search::Search;

/// A compiled regular expression.
#[derive(Debug)]
pub struct Pattern {
    code: Box<[Instruction]>,
    classes: Box<[Class]>,
}

/// Why a text is not a pattern. Display is Go's text.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum PatternError {
    #[error("error parsing regexp: {reason}: `{part}`")]
    Syntax { reason: &'static str, part: String },
    /// Compiling needs more than [`limits::PATTERN_SIZE`], or more than the budget has left.
    #[error("error parsing regexp: expression too large: `{0}`")]
    TooLarge(String),
}

/// The steps that compiling and searching may still take. A step writes or runs one instruction: a few nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Budget(u64);

/// The budget is used up.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
#[error("the budget for regular expressions is used up")]
pub struct Exhausted;

impl Budget {
    pub fn new(steps: u64) -> Budget {
        Budget(steps)
    }

    pub fn left(self) -> u64 {
        self.0
    }

    /// Takes the steps, or all that is left if that is too little.
    pub fn spend(&mut self, steps: usize) -> Result<(), Exhausted> {
        let left = self.0.checked_sub(steps as u64);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or(Exhausted)
    }
}

impl Pattern {
    pub fn compile(source: &str, budget: &mut Budget) -> Result<Pattern, PatternError> {
        within_size_limit(budget, |budget| parse::parse(source, budget))
    }

    /// Compiles a pattern that Go refuses and Balsa 0.1 accepted, with the meaning that it had there. Only for stored schemas:
    /// the parser of that syntax has no budget.
    pub fn compile_former(source: &str, budget: &mut Budget) -> Option<Pattern> {
        within_size_limit(budget, |budget| former::parse(source, budget))
    }

    /// The memory that it holds.
    pub fn bytes(&self) -> usize {
        let classes: usize = self.classes.iter().map(Class::bytes).sum();
        size_of::<Pattern>() + size_of_val(&*self.code) + classes
    }

    pub fn is_match(&self, text: &str, budget: &mut Budget) -> Result<bool, Exhausted> {
        Search::new(self, text, budget)?.finds_any()
    }

    /// The byte ranges of all matches that do not overlap. An empty match right after another match does not count.
    pub fn matches<'s>(
        &'s self,
        text: &'s str,
        budget: &'s mut Budget,
    ) -> Result<impl Iterator<Item = Result<Range<usize>, Exhausted>> + 's, Exhausted> {
        Search::new(self, text, budget)
    }
}

fn within_size_limit<T>(budget: &mut Budget, compile: impl FnOnce(&mut Budget) -> T) -> T {
    let allowed = budget.0.min(limits::PATTERN_SIZE);
    let mut own = Budget(allowed);
    let compiled = compile(&mut own);
    budget.0 -= allowed - own.0;
    compiled
}
