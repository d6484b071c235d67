//! `$(VAR)` in commands, arguments, environment and subPathExpr.
//!
//! `$(NAME)` becomes the value when NAME is known and stays as it is when not; `$$` is a `$` that expands nothing.
//! Variables can refer to each other, so a short spec can expand exponentially. Text of a pod passes a `Budget` first.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Container, ExecAction};

use crate::limits;

/// The kernel stores a pointer and a terminating zero with each argument and variable.
const STRING_OVERHEAD_BYTES: usize = 9;

/// The room that is left for the environment and the arguments of one process.
pub(crate) struct Budget {
    left_bytes: usize,
}

#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "the environment and the command take more than {} bytes after $(NAME) is expanded, which is more than the kernel \
     accepts: pass large values in a volume, or set enableServiceLinks: false",
    limits::PROCESS_ARGUMENT_BYTES
)]
pub struct TooLarge;

impl Budget {
    pub(crate) fn new() -> Self {
        Self { left_bytes: limits::PROCESS_ARGUMENT_BYTES }
    }

    /// Takes the room for one string of this length.
    pub(crate) fn take(&mut self, bytes: usize) -> Result<(), TooLarge> {
        let needed = bytes.saturating_add(STRING_OVERHEAD_BYTES);
        self.left_bytes = self.left_bytes.checked_sub(needed).ok_or(TooLarge)?;
        Ok(())
    }

    /// Allocates only if the result fits.
    pub(crate) fn expand(
        &mut self,
        text: &str,
        variables: &BTreeMap<String, String>,
    ) -> Result<String, TooLarge> {
        self.take(expanded_len(text, variables))?;
        Ok(expand(text, variables))
    }
}

/// The result has no bound of its own.
pub fn expand(text: &str, variables: &BTreeMap<String, String>) -> String {
    pieces(text, variables).collect()
}

pub(crate) fn expanded_len(text: &str, variables: &BTreeMap<String, String>) -> usize {
    pieces(text, variables).fold(0, |sum, piece| sum.saturating_add(piece.len()))
}

/// The parts of the result, in time that is linear in `text`.
fn pieces<'a>(text: &'a str, variables: &'a BTreeMap<String, String>) -> impl Iterator<Item = &'a str> {
    // Without this, each unclosed `$(` would search the whole rest.
    let after_last_close = text.rsplit(')').next().unwrap_or(text).len();
    let mut rest = text;
    std::iter::from_fn(move || {
        let (piece, length) = match rest.as_bytes() {
            [] => return None,
            [b'$', b'$', ..] => ("$", 2),
            [b'$', b'(', ..] if rest.len() > after_last_close => {
                let close = rest.find(')')?;
                (variables.get(&rest[2..close]).map_or(&rest[..=close], String::as_str), close + 1)
            }
            [b'$', ..] => ("$", 1),
            _ => {
                let length = rest.find('$').unwrap_or(rest.len());
                (&rest[..length], length)
            }
        };
        rest = &rest[length..];
        Some(piece)
    })
}

/// Expands `$(NAME)` in the command of a probe. As in stock, only the values that stand in the spec count.
pub(crate) fn probe_command(action: &ExecAction, container: &Container) -> Result<Vec<String>, TooLarge> {
    let known = container
        .env
        .iter()
        .flatten()
        .map(|it| (it.name.clone(), it.value.clone().unwrap_or_default()))
        .collect();
    let mut budget = Budget::new();
    action.command.iter().flatten().map(|word| budget.expand(word, &known)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_unknown_escaped_and_unclosed() {
        let variables = BTreeMap::from([("A".to_owned(), "1".to_owned())]);
        let cases = [
            ("x $(A) y", "x 1 y"),
            ("$(B)", "$(B)"),
            ("$$(A)", "$(A)"),
            ("$$$(A)", "$1"),
            ("cost $5 $", "cost $5 $"),
            ("$(A", "$(A"),
            ("$A", "$A"),
            ("$(A)é$($$$(A", "1é$($$(A"),
            (")$(", ")$("),
            ("$()$($(A))", "$()$($(A))"),
        ];
        for (text, expected) in cases {
            assert_eq!(expand(text, &variables), expected, "{text}");
            assert_eq!(expanded_len(text, &variables), expected.len(), "{text}");
        }
    }
}
