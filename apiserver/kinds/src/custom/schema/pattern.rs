//! Regular expressions of schemas: compiled when a value meets them, the last ones kept.
//!
//! A schema may have hundreds, of which few are ever used: so they are not part of the compiled schema.

use std::sync::{Arc, LazyLock};

use balsa_cel::limits::{PATTERN_SIZE, REGEX_BYTES};
use balsa_cel::pattern::{Budget, Pattern, PatternError};

use crate::custom::kept::Kept;

/// Weighed in bytes.
static KEPT: LazyLock<Kept<Box<str>, Arc<Pattern>>> = LazyLock::new(|| Kept::new(REGEX_BYTES));
/// The least weight of a pattern. Making room looks at every entry, so there must not be too many.
const LEAST_BYTES: usize = 4096;

/// Whether the pattern of a stored schema occurs in the text. Once the budget is used up, the answer means nothing.
pub(super) fn matches(source: &str, text: &str, budget: &mut Budget) -> Result<bool, PatternError> {
    // Finding it hashes the source.
    let _ = budget.spend(source.len() / 8);
    let pattern = match KEPT.get(source) {
        Some(pattern) => pattern,
        None => {
            let pattern = Arc::new(compile_stored(source, budget)?);
            KEPT.put(source.into(), pattern.clone(), LEAST_BYTES.max(source.len() + pattern.bytes()));
            pattern
        }
    };
    Ok(pattern.is_match(text, budget) == Ok(true))
}

/// Why a new schema may not have the pattern.
pub(super) fn complaint(source: &str) -> Option<PatternError> {
    Pattern::compile(source, &mut Budget::new(PATTERN_SIZE)).err()
}

/// Why a stored schema with the pattern is not structural. Such a schema validates nothing, so a pattern that is only too large
/// does not count: the values that meet it are refused instead.
pub(super) fn stored_complaint(source: &str) -> Option<PatternError> {
    let error = compile_stored(source, &mut Budget::new(2 * PATTERN_SIZE)).err();
    error.filter(|error| matches!(error, PatternError::Syntax { .. }))
}

fn compile_stored(source: &str, budget: &mut Budget) -> Result<Pattern, PatternError> {
    Pattern::compile(source, budget).or_else(|error| match error {
        PatternError::Syntax { .. } => Pattern::compile_former(source, budget).ok_or(error),
        PatternError::TooLarge(_) => Err(error),
    })
}
