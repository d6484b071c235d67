//! The instructions of a pattern, and how pieces of a program are combined.
//!
//! Jumps are relative, so a piece can be copied anywhere. A thread has matched when it runs past the last instruction.

use super::{Budget, Exhausted};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Instruction {
    /// Consumes this code point.
    Char(u32),
    /// Consumes a code point of the class with this index.
    Class(u32),
    Assert(Assertion),
    /// Continues at both offsets; the first has priority.
    Fork(i32, i32),
    Jump(i32),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Assertion {
    TextStart,
    TextEnd,
    LineStart,
    LineEnd,
    WordBoundary,
    NoWordBoundary,
}

#[derive(Clone, Copy)]
pub(super) struct Repetition {
    pub least: u32,
    /// None has no limit.
    pub most: Option<u32>,
    pub is_greedy: bool,
}

/// The program of a part of a pattern. The default matches the empty text.
#[derive(Default)]
pub(super) struct Piece {
    pub code: Vec<Instruction>,
    /// It cannot match the empty text.
    consumes: bool,
    /// The largest product of the counts of nested repetitions in it; 0 if it has none.
    pub copies: u32,
}

impl Piece {
    pub fn of(instruction: Instruction) -> Piece {
        let consumes = matches!(instruction, Instruction::Char(_) | Instruction::Class(_));
        Piece { code: vec![instruction], consumes, copies: 0 }
    }

    pub fn append(&mut self, next: Piece, budget: &mut Budget) -> Result<(), Exhausted> {
        self.consumes |= next.consumes;
        self.copies = self.copies.max(next.copies);
        if self.code.is_empty() {
            self.code = next.code;
        } else {
            budget.spend(next.code.len())?;
            self.code.extend(next.code);
        }
        Ok(())
    }

    /// Any of the branches; earlier ones have priority.
    pub fn either(mut branches: Vec<Piece>, budget: &mut Budget) -> Result<Piece, Exhausted> {
        let last = branches.pop().unwrap_or_default();
        if branches.is_empty() {
            return Ok(last);
        }
        let length = branches.iter().map(|branch| branch.code.len() + 2).sum::<usize>() + last.code.len();
        budget.spend(length)?;
        let mut all = Piece { code: Vec::with_capacity(length), ..last };
        for branch in branches {
            all.consumes &= branch.consumes;
            all.copies = all.copies.max(branch.copies);
            all.code.push(Instruction::Fork(1, offset(branch.code.len() + 2)));
            all.code.extend(branch.code);
            all.code.push(Instruction::Jump(offset(length - all.code.len())));
        }
        all.code.extend(last.code);
        Ok(all)
    }

    pub fn repeated(self, repetition: Repetition, budget: &mut Budget) -> Result<Piece, Exhausted> {
        let Repetition { least, most, is_greedy } = repetition;
        let count = most.unwrap_or(least.max(1));
        let size = self.code.len();
        budget.spend((size + 2).saturating_mul(count as usize))?;
        let fork = |more: i32, done: i32| {
            if is_greedy { Instruction::Fork(more, done) } else { Instruction::Fork(done, more) }
        };
        let mut code = self.code.repeat(least as usize);
        let body = offset(size);
        match most {
            Some(most) => {
                for left in (1..=(most - least) as usize).rev() {
                    code.push(fork(1, offset(left * (size + 1))));
                    code.extend(&self.code);
                }
            }
            None if least > 0 => code.push(fork(-body, 1)),
            // As `(x+)?` if the body can be empty, so that an empty round keeps its priority: `(|a)*` matches nothing of `a`.
            None => {
                code.push(fork(1, body + 2));
                code.extend(&self.code);
                code.push(if self.consumes { Instruction::Jump(-body - 1) } else { fork(-body, 1) });
            }
        }
        let copies = self.copies.max(1).saturating_mul(count);
        Ok(Piece { code, consumes: self.consumes && least > 0, copies })
    }
}

fn offset(length: usize) -> i32 {
    i32::try_from(length).expect("the budget bounds the length of a program")
}
