//! Formats a compile error and its position as upstream does.

use super::limits;

/// One error of a compilation. `at` is a place in code points; errors without one concern the whole expression.
#[derive(Clone, Debug, PartialEq)]
pub struct Problem {
    pub at: Option<u32>,
    pub message: String,
}

/// Lines of this many characters and more are not shown.
const SNIPPET_CHARS: usize = 16_384;

/// One below the other, as many as [`limits::PROBLEMS_BYTES`] allows.
pub fn show_all(problems: &[Problem], source: &[char]) -> String {
    let mut shown = Vec::new();
    let mut bytes = 0;
    for (at, problem) in problems.iter().enumerate() {
        if bytes > limits::PROBLEMS_BYTES {
            shown.push(format!("{} more errors were truncated", problems.len() - at));
            break;
        }
        let text = problem.show(source);
        bytes += text.len();
        shown.push(text);
    }
    shown.join("\n")
}

impl Problem {
    /// The message with its place, the line of source and a mark below the place.
    pub fn show(&self, source: &[char]) -> String {
        let Some(at) = self.at else { return format!("ERROR: <input>:-1:0: {}", self.message) };
        let before = &source[..(at as usize).min(source.len())];
        let line = before.iter().filter(|char| **char == '\n').count();
        let start = before.iter().rposition(|char| *char == '\n').map_or(0, |newline| newline + 1);
        let column = before.len() - start;
        let mut shown = format!("ERROR: <input>:{}:{}: {}", line + 1, column + 1, self.message);
        let text: Vec<char> = source[start..].iter().take_while(|char| **char != '\n').copied().collect();
        if text.len() <= SNIPPET_CHARS {
            let wide = |char: Option<&char>| char.is_some_and(|char| !char.is_ascii());
            shown += "\n | ";
            shown.extend(text.iter().map(|char| if *char == '\t' { ' ' } else { *char }));
            shown += "\n | ";
            shown
                .extend(text.iter().take(column).map(|char| if wide(Some(char)) { '\u{ff0e}' } else { '.' }));
            shown.push(if wide(text.get(column)) { '\u{ff3e}' } else { '^' });
        }
        shown
    }
}
