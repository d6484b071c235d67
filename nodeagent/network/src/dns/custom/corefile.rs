//! Parses the syntax of a Corefile: lines of words, each with an optional block in braces. Pure.

use crate::limits::DNS_CUSTOM_DEPTH;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Directive {
    pub line: usize,
    pub name: String,
    pub arguments: Vec<String>,
    pub block: Vec<Directive>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}")]
pub(super) struct SyntaxError {
    pub line: usize,
    problem: &'static str,
}

enum Token {
    Word(String),
    Open,
    Close,
    LineEnd,
}

/// Each token has the number of its line.
type Tokens = std::vec::IntoIter<(usize, Token)>;

pub(super) fn parse(text: &str) -> Result<Vec<Directive>, SyntaxError> {
    block(&mut tokens(text)?.into_iter(), &[])
}

/// `opened` holds the lines of the braces that are open.
fn block(tokens: &mut Tokens, opened: &[usize]) -> Result<Vec<Directive>, SyntaxError> {
    let mut directives = Vec::new();
    let mut current: Option<Directive> = None;
    while let Some((line, token)) = tokens.next() {
        let error = |problem| SyntaxError { line, problem };
        match token {
            Token::Word(word) => match &mut current {
                Some(directive) => directive.arguments.push(word),
                None => {
                    current = Some(Directive { line, name: word, arguments: Vec::new(), block: Vec::new() })
                }
            },
            // The zones of a server block go on after a comma.
            Token::LineEnd => directives.extend(current.take_if(|one| {
                !(opened.is_empty() && one.arguments.last().unwrap_or(&one.name).ends_with(','))
            })),
            Token::Open if opened.len() == DNS_CUSTOM_DEPTH => {
                return Err(error("blocks are nested too deeply"));
            }
            Token::Open => {
                let head = current.take().ok_or_else(|| error("a { must be on the line of its directive"))?;
                directives.push(Directive { block: block(tokens, &[opened, &[line]].concat())?, ..head });
            }
            Token::Close if opened.is_empty() => return Err(error("this } closes no block")),
            Token::Close => {
                directives.extend(current);
                return Ok(directives);
            }
        }
    }
    directives.extend(current);
    match opened.last() {
        Some(&line) => Err(SyntaxError { line, problem: "this { is not closed" }),
        None => Ok(directives),
    }
}

/// A brace counts only as a word of its own, and quoted text may span lines.
fn tokens(text: &str) -> Result<Vec<(usize, Token)>, SyntaxError> {
    let mut tokens = Vec::new();
    let mut line = 1;
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '\n' => {
                tokens.push((line, Token::LineEnd));
                1
            }
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '"' => {
                let end =
                    closing_quote(rest).ok_or(SyntaxError { line, problem: "this quote is not closed" })?;
                tokens.push((line, Token::Word(rest[1..end].to_owned())));
                end + 1
            }
            _ if first.is_whitespace() => first.len_utf8(),
            _ => {
                let end = rest.find(|next: char| next.is_whitespace() || next == '#').unwrap_or(rest.len());
                let token = match &rest[..end] {
                    "{" => Token::Open,
                    "}" => Token::Close,
                    word => Token::Word(word.to_owned()),
                };
                tokens.push((line, token));
                end
            }
        };
        line += rest[..length].matches('\n').count();
        rest = &rest[length..];
    }
    Ok(tokens)
}

/// `text` starts with the opening quote.
fn closing_quote(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    for (index, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'"' && !is_escaped {
            return Some(index);
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    None
}
