//! The syntax of Go's regular expressions, read in one pass into a program. Open groups are kept on the heap.
//!
//! Source: the grammar and the error texts of Go 1.26's `regexp/syntax`.

use super::class::Class;
use super::program::{Assertion, Instruction, Piece, Repetition};
use super::{Budget, Exhausted, Pattern, PatternError};

/// The largest count of a repetition, and the largest product of nested counts. Go's value.
const MOST_COPIES: u32 = 1000;
/// Steps for each byte of the source, which covers the allocations for a group or a class.
const STEPS_PER_BYTE: usize = 4;
/// Steps for finding a Unicode class by its name.
const LOOKUP_STEPS: usize = 200;

const BAD_RANGE: &str = "invalid character class range";
const BAD_COUNT: &str = "invalid repeat count";

pub(super) fn parse(source: &str, budget: &mut Budget) -> Result<Pattern, PatternError> {
    let parser = Parser {
        source,
        at: 0,
        budget,
        last_posix_end: source.rfind(":]"),
        flags: Flags::default(),
        group: Group::default(),
        outer: Vec::new(),
        classes: Vec::new(),
    };
    parser.pattern().map_err(|failure| match failure {
        Failure::Syntax(reason, part) => PatternError::Syntax { reason, part: part.to_owned() },
        Failure::TooLarge => PatternError::TooLarge(source.to_owned()),
    })
}

enum Failure<'s> {
    /// The reason, and the part of the source that it is about.
    Syntax(&'static str, &'s str),
    TooLarge,
}

impl From<Exhausted> for Failure<'_> {
    fn from(_: Exhausted) -> Self {
        Failure::TooLarge
    }
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multiline: bool,
    dot_takes_newline: bool,
    is_ungreedy: bool,
}

/// A group whose end has not been read yet.
#[derive(Default)]
struct Group {
    /// The alternatives before the last `|`.
    branches: Vec<Piece>,
    /// The current alternative without its last item.
    sequence: Piece,
    /// The item that a repetition would apply to.
    last: Option<Piece>,
}

struct Parser<'s, 'b> {
    source: &'s str,
    at: usize,
    budget: &'b mut Budget,
    /// Where the last `:]` is, so that a `[:` without one is recognized without a search.
    last_posix_end: Option<usize>,
    flags: Flags,
    group: Group,
    /// The groups around `group`, each with the flags that apply in it.
    outer: Vec<(Group, Flags)>,
    classes: Vec<Class>,
}

impl<'s> Parser<'s, '_> {
    fn pattern(mut self) -> Result<Pattern, Failure<'s>> {
        self.budget.spend(self.source.len().saturating_mul(STEPS_PER_BYTE))?;
        let mut previous_repetition = None;
        while self.at < self.source.len() {
            let start = self.at;
            match self.repetition()? {
                Some(repetition) => {
                    if let Some(previous) = previous_repetition.replace(start) {
                        return Err(self.error("invalid nested repetition operator", previous));
                    }
                    self.repeat(repetition, start)?;
                }
                None => {
                    previous_repetition = None;
                    self.item()?;
                }
            }
        }
        if !self.outer.is_empty() {
            return Err(Failure::Syntax("missing closing )", self.source));
        }
        let code = self.end_group()?.code.into();
        Ok(Pattern { code, classes: self.classes.into() })
    }

    fn rest(&self) -> &'s str {
        &self.source[self.at..]
    }

    fn take(&mut self) -> Option<char> {
        let next = self.rest().chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }

    fn eat(&mut self, text: &str) -> bool {
        let found = self.rest().starts_with(text);
        if found {
            self.at += text.len();
        }
        found
    }

    /// An error about the source from `start` to the current position.
    fn error(&self, reason: &'static str, start: usize) -> Failure<'s> {
        Failure::Syntax(reason, &self.source[start..self.at])
    }

    fn item(&mut self) -> Result<(), Failure<'s>> {
        let start = self.at;
        match self.take() {
            Some('(') => self.open_group(start)?,
            Some(')') => {
                let (outer, flags) = self.outer.pop().ok_or(Failure::Syntax("unexpected )", self.source))?;
                let inner = self.end_group()?;
                (self.group, self.flags) = (outer, flags);
                self.push(inner)?;
            }
            Some('|') => self.end_branch()?,
            Some('^') if self.flags.is_multiline => self.push_assertion(Assertion::LineStart)?,
            Some('^') => self.push_assertion(Assertion::TextStart)?,
            Some('$') if self.flags.is_multiline => self.push_assertion(Assertion::LineEnd)?,
            Some('$') => self.push_assertion(Assertion::TextEnd)?,
            Some('.') => {
                let excluded = if self.flags.dot_takes_newline { Vec::new() } else { vec![(0x0a, 0x0a)] };
                self.push_class(Class::of(excluded).negated())?;
            }
            Some('[') => {
                let class = self.brackets(start)?;
                self.push_class(class)?;
            }
            Some('\\') => {
                self.at = start;
                self.backslash()?;
            }
            Some(literal) => self.push_literal(literal.into())?,
            None => {}
        }
        Ok(())
    }

    fn backslash(&mut self) -> Result<(), Failure<'s>> {
        for (text, assertion) in [
            ("\\A", Assertion::TextStart),
            ("\\z", Assertion::TextEnd),
            ("\\b", Assertion::WordBoundary),
            ("\\B", Assertion::NoWordBoundary),
        ] {
            if self.eat(text) {
                return Ok(self.push_assertion(assertion)?);
            }
        }
        if self.eat("\\Q") {
            while !self.eat("\\E")
                && let Some(literal) = self.take()
            {
                self.push_literal(literal.into())?;
            }
        } else if let Some(class) = self.escaped_class()? {
            self.push_class(class)?;
        } else {
            let literal = self.escaped_char()?;
            self.push_literal(literal)?;
        }
        Ok(())
    }

    /// Reads a repetition operator if one comes next. A brace that opens none is a literal.
    fn repetition(&mut self) -> Result<Option<Repetition>, Failure<'s>> {
        let start = self.at;
        let (least, most, length) = match self.rest().as_bytes().first() {
            Some(b'*') => (0, None, 1),
            Some(b'+') => (1, None, 1),
            Some(b'?') => (0, Some(1), 1),
            _ => match counts(self.rest()) {
                Some((least, most, after)) => (least, most, self.rest().len() - after.len()),
                None => return Ok(None),
            },
        };
        self.at += length;
        if !(least..=MOST_COPIES).contains(&most.unwrap_or(least)) {
            return Err(self.error(BAD_COUNT, start));
        }
        Ok(Some(Repetition { least, most, is_greedy: self.eat("?") == self.flags.is_ungreedy }))
    }

    fn repeat(&mut self, repetition: Repetition, start: usize) -> Result<(), Failure<'s>> {
        let Some(item) = self.group.last.take() else {
            return Err(self.error("missing argument to repetition operator", start));
        };
        if item.copies * repetition.most.unwrap_or(repetition.least) > MOST_COPIES {
            return Err(self.error(BAD_COUNT, start));
        }
        self.group.last = Some(item.repeated(repetition, self.budget)?);
        Ok(())
    }

    /// Reads what follows `(`: nothing, a name, or flags. Nothing is captured, since no caller asks for groups.
    fn open_group(&mut self, start: usize) -> Result<(), Failure<'s>> {
        let outer_flags = self.flags;
        let name = ["?P<", "?<"].into_iter().find(|opening| {
            self.rest().strip_prefix(opening).is_some_and(|name_and_more| !name_and_more.is_empty())
        });
        if let Some(opening) = name {
            self.at += opening.len();
            self.group_name(start)?;
        } else if self.eat("?") && self.read_flags(start)? == ')' {
            return Ok(());
        }
        self.outer.push((std::mem::take(&mut self.group), outer_flags));
        Ok(())
    }

    fn group_name(&mut self, start: usize) -> Result<(), Failure<'s>> {
        let name = self.rest().split_once('>').map(|(name, _)| name);
        self.at = name.map_or(self.source.len(), |name| self.at + name.len() + 1);
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        match name {
            Some(name) if !name.is_empty() && name.bytes().all(is_word) => Ok(()),
            _ => Err(self.error("invalid named capture", start)),
        }
    }

    /// Reads `i-s:` or `i-s)`, and returns the character that ends it.
    fn read_flags(&mut self, start: usize) -> Result<char, Failure<'s>> {
        let mut enables = true;
        let mut needs_flag = false;
        loop {
            let next = self.take();
            match next {
                Some('i') => self.flags.ignores_case = enables,
                Some('m') => self.flags.is_multiline = enables,
                Some('s') => self.flags.dot_takes_newline = enables,
                Some('U') => self.flags.is_ungreedy = enables,
                Some('-') if enables => enables = false,
                Some(end @ (':' | ')')) if !needs_flag => return Ok(end),
                _ => return Err(self.error("invalid or unsupported Perl syntax", start)),
            }
            needs_flag = next == Some('-');
        }
    }

    /// Reads what follows `[`.
    fn brackets(&mut self, start: usize) -> Result<Class, Failure<'s>> {
        let is_negated = self.eat("^");
        let mut ranges = Vec::new();
        // A closing bracket that comes first is a member.
        loop {
            let member = match self.posix_class()? {
                Some(class) => class,
                None => match self.escaped_class()? {
                    Some(class) => class,
                    None => self.range(start)?,
                },
            };
            ranges.extend_from_slice(member.ranges());
            if self.eat("]") {
                let class = Class::of(ranges);
                return Ok(if is_negated { class.negated() } else { class });
            }
        }
    }

    /// `a` or `a-z` inside the brackets that open at `brackets`.
    fn range(&mut self, brackets: usize) -> Result<Class, Failure<'s>> {
        let start = self.at;
        let first = self.range_end(brackets)?;
        let is_range = !matches!(self.rest().as_bytes(), [_] | [_, b']', ..]) && self.eat("-");
        let last = if is_range { self.range_end(brackets)? } else { first };
        if last < first {
            return Err(self.error(BAD_RANGE, start));
        }
        Ok(self.with_flags(Class::of(vec![(first, last)]), false)?)
    }

    fn range_end(&mut self, brackets: usize) -> Result<u32, Failure<'s>> {
        if self.rest().starts_with('\\') {
            return self.escaped_char();
        }
        self.take().map(u32::from).ok_or_else(|| self.error("missing closing ]", brackets))
    }

    /// `[:alpha:]` or `[:^alpha:]`, if one comes next.
    fn posix_class(&mut self) -> Result<Option<Class>, Failure<'s>> {
        let start = self.at;
        let inside = self.rest().strip_prefix("[:").filter(|_| self.last_posix_end >= Some(start + 2));
        let Some((name, _)) = inside.and_then(|inside| inside.split_once(":]")) else { return Ok(None) };
        self.at += name.len() + 4;
        let (name, is_negated) = without_caret(name);
        let class = Class::posix(name).ok_or_else(|| self.error(BAD_RANGE, start))?;
        Ok(Some(self.with_flags(class, is_negated)?))
    }

    /// `\d`, `\pL`, `\p{Greek}` or a negation of one, if it comes next.
    fn escaped_class(&mut self) -> Result<Option<Class>, Failure<'s>> {
        let start = self.at;
        let [b'\\', letter, ..] = *self.rest().as_bytes() else { return Ok(None) };
        let is_negated = letter.is_ascii_uppercase();
        if let Some(class) = Class::perl(letter.to_ascii_lowercase().into()) {
            self.at += 2;
            return Ok(Some(self.with_flags(class, is_negated)?));
        }
        if !self.eat("\\p") && !self.eat("\\P") {
            return Ok(None);
        }
        let name = if self.eat("{") {
            let name = self.rest().split_once('}').map(|(name, _)| name);
            self.at = name.map_or(self.source.len(), |name| self.at + name.len() + 1);
            name.unwrap_or_default()
        } else {
            self.take();
            &self.source[start + 2..self.at]
        };
        self.budget.spend(LOOKUP_STEPS)?;
        let (name, has_caret) = without_caret(name);
        let class = Class::unicode(name).ok_or_else(|| self.error(BAD_RANGE, start))?;
        Ok(Some(self.with_flags(class, is_negated != has_caret)?))
    }

    /// Reads a backslash and what follows as one code point.
    fn escaped_char(&mut self) -> Result<u32, Failure<'s>> {
        let start = self.at;
        self.take();
        let letter = self.take().ok_or(Failure::Syntax("trailing backslash at end of expression", ""))?;
        let point = match letter {
            'a' => Some(0x07),
            't' => Some(0x09),
            'n' => Some(0x0a),
            'v' => Some(0x0b),
            'f' => Some(0x0c),
            'r' => Some(0x0d),
            'x' => self.hexadecimal(),
            '0'..='7' => self.octal(start + 1),
            _ => (letter.is_ascii() && !letter.is_ascii_alphanumeric()).then_some(letter.into()),
        };
        point.ok_or_else(|| self.error("invalid escape sequence", start))
    }

    /// Up to three digits, of which the one at `first` has been read. A lone `\1` would be a backreference, which Go lacks.
    fn octal(&mut self, first: usize) -> Option<u32> {
        self.at += self.rest().bytes().take(2).take_while(|digit| matches!(digit, b'0'..=b'7')).count();
        let digits = &self.source[first..self.at];
        u32::from_str_radix(digits, 8).ok().filter(|point| digits.len() > 1 || *point == 0)
    }

    /// Two digits, or any number of them in braces.
    fn hexadecimal(&mut self) -> Option<u32> {
        if !self.eat("{") {
            let (high, low) = (self.take()?, self.take()?);
            return Some(high.to_digit(16)? * 16 + low.to_digit(16)?);
        }
        let mut point = None;
        while !self.eat("}") {
            let longer = point.unwrap_or(0) * 16 + self.take()?.to_digit(16)?;
            if longer > u32::from(char::MAX) {
                return None;
            }
            point = Some(longer);
        }
        point
    }

    /// Folds before it negates: `(?i)[^k]` does not match `K`.
    fn with_flags(&mut self, class: Class, is_negated: bool) -> Result<Class, Exhausted> {
        self.budget.spend(class.ranges().len())?;
        let class = if self.flags.ignores_case { class.folded(self.budget)? } else { class };
        Ok(if is_negated { class.negated() } else { class })
    }

    fn push_literal(&mut self, point: u32) -> Result<(), Exhausted> {
        if !self.flags.ignores_case {
            return self.push(Piece::of(Instruction::Char(point)));
        }
        let cases = Class::of(vec![(point, point)]).folded(self.budget)?;
        self.push_class(cases)
    }

    fn push_class(&mut self, class: Class) -> Result<(), Exhausted> {
        self.classes.push(class);
        self.push(Piece::of(Instruction::Class(self.classes.len() as u32 - 1)))
    }

    fn push_assertion(&mut self, assertion: Assertion) -> Result<(), Exhausted> {
        self.push(Piece::of(Instruction::Assert(assertion)))
    }

    fn push(&mut self, item: Piece) -> Result<(), Exhausted> {
        let previous = self.group.last.replace(item).unwrap_or_default();
        self.group.sequence.append(previous, self.budget)
    }

    fn end_branch(&mut self) -> Result<(), Exhausted> {
        let mut branch = std::mem::take(&mut self.group.sequence);
        branch.append(self.group.last.take().unwrap_or_default(), self.budget)?;
        self.group.branches.push(branch);
        Ok(())
    }

    fn end_group(&mut self) -> Result<Piece, Exhausted> {
        self.end_branch()?;
        Piece::either(std::mem::take(&mut self.group.branches), self.budget)
    }
}

/// The counts of `{3}`, `{3,}` or `{3,5}` at the start of `text`, and the text after them.
fn counts(text: &str) -> Option<(u32, Option<u32>, &str)> {
    let (least, rest) = count(text.strip_prefix('{')?)?;
    if let Some(after) = rest.strip_prefix(",}") {
        return Some((least, None, after));
    }
    let (most, rest) = rest.strip_prefix(',').map_or(Some((least, rest)), count)?;
    Some((least, Some(most), rest.strip_prefix('}')?))
}

/// A number without leading zeros. It saturates.
fn count(text: &str) -> Option<(u32, &str)> {
    let (digits, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let is_number = !matches!(digits.as_bytes(), [] | [b'0', _, ..]);
    is_number.then(|| (digits.parse().unwrap_or(u32::MAX), rest))
}

fn without_caret(name: &str) -> (&str, bool) {
    name.strip_prefix('^').map_or((name, false), |name| (name, true))
}
