//! Patterns that only Balsa 0.1 accepted, such as `\u00e9`, `a++` and `(?x)`: it passed them to the crate `regex`.
//!
//! Stored definitions may have them, and their objects must still be validated.

use regex_syntax::hir::{self, Hir, HirKind, Look};

use super::class::Class;
use super::program::{Assertion, Instruction, Piece, Repetition};
use super::{Budget, Pattern};
use crate::go_regex::translate;

pub(super) fn parse(source: &str, budget: &mut Budget) -> Option<Pattern> {
    let tree = regex_syntax::parse(&translate(source)).ok()?;
    let mut classes = Vec::new();
    let code = piece(&tree, &mut classes, budget)?.code.into();
    Some(Pattern { code, classes: classes.into() })
}

/// Recurses as deep as the tree, which its parser limits to 250 levels.
fn piece(tree: &Hir, classes: &mut Vec<Class>, budget: &mut Budget) -> Option<Piece> {
    let mut pieces = |trees: &[Hir]| -> Option<Vec<Piece>> {
        trees.iter().map(|tree| piece(tree, classes, budget)).collect()
    };
    match tree.kind() {
        HirKind::Empty => Some(Piece::default()),
        HirKind::Literal(literal) => {
            let chars = std::str::from_utf8(&literal.0).ok()?.chars();
            sequence(chars.map(|char| Piece::of(Instruction::Char(char.into()))).collect(), budget)
        }
        HirKind::Class(class) => {
            let class = match class {
                hir::Class::Unicode(class) => Class::from(class),
                hir::Class::Bytes(class) => Class::from(&class.to_unicode_class()?),
            };
            budget.spend(class.ranges().len()).ok()?;
            classes.push(class);
            Some(Piece::of(Instruction::Class(classes.len() as u32 - 1)))
        }
        HirKind::Look(look) => assertion(*look).map(Instruction::Assert).map(Piece::of),
        HirKind::Repetition(hir::Repetition { min, max, greedy, sub }) => {
            let repetition = Repetition { least: *min, most: *max, is_greedy: *greedy };
            piece(sub, classes, budget)?.repeated(repetition, budget).ok()
        }
        HirKind::Capture(group) => piece(&group.sub, classes, budget),
        HirKind::Concat(items) => sequence(pieces(items)?, budget),
        HirKind::Alternation(branches) => Piece::either(pieces(branches)?, budget).ok(),
    }
}

fn sequence(items: Vec<Piece>, budget: &mut Budget) -> Option<Piece> {
    let mut all = Piece::default();
    items.into_iter().try_for_each(|item| all.append(item, budget)).ok()?;
    Some(all)
}

fn assertion(look: Look) -> Option<Assertion> {
    match look {
        Look::Start => Some(Assertion::TextStart),
        Look::End => Some(Assertion::TextEnd),
        Look::StartLF | Look::StartCRLF => Some(Assertion::LineStart),
        Look::EndLF | Look::EndCRLF => Some(Assertion::LineEnd),
        Look::WordAscii => Some(Assertion::WordBoundary),
        Look::WordAsciiNegate => Some(Assertion::NoWordBoundary),
        _ => None,
    }
}
