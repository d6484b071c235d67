//! Matches regular expression paths and applies `rewrite-target`, as ingress-nginx does.

use regex::bytes::{Regex, RegexBuilder};

use crate::limits::PATTERN_PROGRAM_BYTES;

/// A dot is left out, since plain paths have dots too.
const OPERATORS: [char; 10] = ['*', '+', '?', '(', '[', '{', '|', '^', '$', '\\'];

/// Matches from the start of a path, in any case.
#[derive(Clone)]
pub struct Pattern(Regex);

/// A path or URL in which `$1` to `$9` stand for the groups of a pattern.
#[derive(Clone)]
pub struct Template(String);

pub fn has_operator(path: &str) -> bool {
    path.contains(OPERATORS)
}

/// The text with which every match of a regular expression or glob begins.
pub fn stem(pattern: &str) -> &str {
    let end = pattern.find(|letter| letter == '.' || OPERATORS.contains(&letter)).unwrap_or(pattern.len());
    let mut depth = 0;
    let has_alternatives = pattern.chars().any(|letter| {
        depth += i32::from(letter == '(') - i32::from(letter == ')');
        letter == '|' && depth <= 0
    });
    let mut stem = pattern[..end].chars();
    if pattern[end..].starts_with(['*', '?', '{']) {
        stem.next_back();
    }
    if has_alternatives { "" } else { stem.as_str() }
}

impl Pattern {
    pub fn compile(path: &str) -> Result<Self, &'static str> {
        let mut builder = RegexBuilder::new(&format!("^(?:{path})"));
        builder.unicode(false).case_insensitive(true).dot_matches_new_line(true);
        builder.size_limit(PATTERN_PROGRAM_BYTES).dfa_size_limit(PATTERN_PROGRAM_BYTES);
        builder.build().map(Self).or(Err("is malformed or too large, or uses look-around or back-references"))
    }

    pub fn matches(&self, path: &str) -> bool {
        self.0.is_match(path.as_bytes())
    }
}

impl Template {
    pub fn parse(text: &str) -> Result<Self, String> {
        let template = Self(text.to_owned());
        if !text.split('$').skip(1).all(|rest| rest.starts_with(|letter| matches!(letter, '1'..='9'))) {
            return Err("the only variables are $1 to $9".to_owned());
        }
        if !(text.starts_with(['/', '$']) || template.is_url())
            || text.contains(|letter: char| letter.is_ascii_control() || letter == ' ')
        {
            return Err("give a path or a URL, without spaces".to_owned());
        }
        Ok(template)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A URL redirects the client.
    pub fn is_url(&self) -> bool {
        self.0.starts_with("http://") || self.0.starts_with("https://")
    }

    /// The request's `query` follows that of the template, unless the template ends with a question mark.
    pub fn fill(&self, pattern: Option<&Pattern>, path: &str, query: Option<&str>) -> String {
        let groups = pattern.and_then(|pattern| pattern.0.captures(path.as_bytes()));
        let (template, query) = self.0.strip_suffix('?').map_or((self.as_str(), query), |rest| (rest, None));
        let mut pieces = template.split('$');
        let mut filled = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let (digit, rest) = piece.split_at(1);
            let group = groups.as_ref().and_then(|groups| groups.get(digit.parse().ok()?));
            let text = String::from_utf8_lossy(group.map(|group| group.as_bytes()).unwrap_or_default());
            if filled.contains('?') {
                filled += &text.replace('&', "%26").replace('+', "%2B");
            } else {
                filled += &text;
            }
            filled += rest;
        }
        if !self.is_url() && !filled.starts_with('/') {
            filled.insert(0, '/');
        }
        if let Some(query) = query {
            filled.push(if filled.contains('?') { '&' } else { '?' });
            filled += query;
        }
        filled
    }
}
