//! Splits source text into tokens.
//! An unexpected character becomes [`Token::Bad`], which the parser reports.

use super::ast::Literal;

/// Names that the language keeps for itself.
pub(super) const RESERVED: [&str; 17] = [
    "as",
    "break",
    "const",
    "continue",
    "else",
    "for",
    "function",
    "if",
    "import",
    "let",
    "loop",
    "package",
    "namespace",
    "return",
    "var",
    "void",
    "while",
];

#[derive(Clone, Debug, PartialEq)]
pub enum Token {
    Ident(String),
    /// An identifier in backquotes, which Kubernetes does not support.
    Quoted,
    /// `true`, `false`, `null`, numbers, strings and bytes. Numbers have no sign yet.
    Literal(Literal),
    /// A whole number that fits an `int` only with a minus before it.
    MinInt,
    Symbol(&'static str),
    /// An error in the characters at this place.
    Bad(String),
    End,
}

/// A token and its place in code points.
#[derive(Clone, Debug)]
pub struct Placed {
    pub token: Token,
    pub at: u32,
    pub text_end: u32,
}

const SYMBOLS: [&str; 24] = [
    "==", "!=", "<=", ">=", "&&", "||", "<", ">", "+", "-", "*", "/", "%", "!", "?", ":", ".", ",", "(", ")",
    "[", "]", "{", "}",
];

pub fn tokens(source: &[char]) -> Vec<Placed> {
    let mut lexer = Lexer { source, at: 0 };
    let mut tokens = Vec::new();
    loop {
        lexer.skip_space();
        let at = lexer.at;
        let token = lexer.next();
        let last = token == Token::End;
        tokens.push(Placed { token, at: at as u32, text_end: lexer.at as u32 });
        if last {
            return tokens;
        }
    }
}

struct Lexer<'s> {
    source: &'s [char],
    at: usize,
}

impl Lexer<'_> {
    fn peek(&self, ahead: usize) -> Option<char> {
        self.source.get(self.at + ahead).copied()
    }

    fn starts(&self, text: &str) -> bool {
        text.chars().enumerate().all(|(index, char)| self.peek(index) == Some(char))
    }

    fn skip_space(&mut self) {
        while let Some(char) = self.peek(0) {
            if matches!(char, '\t' | ' ' | '\r' | '\n' | '\x0c') {
                self.at += 1;
            } else if char == '/' && self.peek(1) == Some('/') {
                while self.peek(0).is_some_and(|char| char != '\n') {
                    self.at += 1;
                }
            } else {
                return;
            }
        }
    }

    fn next(&mut self) -> Token {
        let Some(char) = self.peek(0) else { return Token::End };
        let prefix = self.source[self.at..]
            .iter()
            .take(2)
            .take_while(|char| matches!(char, 'r' | 'R' | 'b' | 'B'))
            .count();
        if matches!(self.peek(prefix), Some('"' | '\'')) {
            return self.string(prefix);
        }
        if char.is_ascii_digit() || (char == '.' && self.peek(1).is_some_and(|next| next.is_ascii_digit())) {
            return self.number();
        }
        if char.is_ascii_alphabetic() || char == '_' {
            let word = self.take_while(|char| char.is_ascii_alphanumeric() || char == '_');
            return match word.as_str() {
                "true" => Token::Literal(Literal::Bool(true)),
                "false" => Token::Literal(Literal::Bool(false)),
                "null" => Token::Literal(Literal::Null),
                "in" => Token::Symbol("in"),
                _ => Token::Ident(word),
            };
        }
        if char == '`' {
            self.at += 1;
            let name = self.take_while(|char| {
                char.is_ascii_alphanumeric() || matches!(char, '_' | '.' | '-' | '/' | ' ')
            });
            if self.peek(0) == Some('`') && !name.is_empty() {
                self.at += 1;
                return Token::Quoted;
            }
            return Token::Bad("token recognition error at: '`'".into());
        }
        match SYMBOLS.into_iter().find(|symbol| self.starts(symbol)) {
            Some(symbol) => {
                self.at += symbol.len();
                Token::Symbol(symbol)
            }
            None => {
                self.at += 1;
                Token::Bad(format!("token recognition error at: '{char}'"))
            }
        }
    }

    fn take_while(&mut self, mut wanted: impl FnMut(char) -> bool) -> String {
        let start = self.at;
        while self.peek(0).is_some_and(&mut wanted) {
            self.at += 1;
        }
        self.source[start..self.at].iter().collect()
    }

    fn number(&mut self) -> Token {
        if self.starts("0x") && self.peek(2).is_some_and(|char| char.is_ascii_hexdigit()) {
            self.at += 2;
            let digits = self.take_while(|char| char.is_ascii_hexdigit());
            return self.whole(&digits, 16);
        }
        let mut text = self.take_while(|char| char.is_ascii_digit());
        let mut double = false;
        if self.peek(0) == Some('.') && self.peek(1).is_some_and(|char| char.is_ascii_digit()) {
            double = true;
            self.at += 1;
            text = text + "." + &self.take_while(|char| char.is_ascii_digit());
        }
        let sign = usize::from(matches!(self.peek(1), Some('+' | '-')));
        if matches!(self.peek(0), Some('e' | 'E'))
            && self.peek(1 + sign).is_some_and(|char| char.is_ascii_digit())
        {
            double = true;
            text.push('e');
            text.extend(self.source[self.at + 1..self.at + 1 + sign].iter());
            self.at += 1 + sign;
            text += &self.take_while(|char| char.is_ascii_digit());
        }
        if !double {
            return self.whole(&text, 10);
        }
        match text.parse::<f64>() {
            Ok(number) if number.is_finite() => Token::Literal(Literal::Double(number)),
            _ => Token::Bad("invalid double literal".into()),
        }
    }

    fn whole(&mut self, digits: &str, base: u32) -> Token {
        let number = u64::from_str_radix(digits, base);
        if matches!(self.peek(0), Some('u' | 'U')) {
            self.at += 1;
            return number.map_or(Token::Bad("invalid uint literal".into()), |number| {
                Token::Literal(Literal::Uint(number))
            });
        }
        match number {
            Ok(number) if number == i64::MIN.unsigned_abs() => Token::MinInt,
            Ok(number) => i64::try_from(number).map_or(Token::Bad("invalid int literal".into()), |number| {
                Token::Literal(Literal::Int(number))
            }),
            Err(_) => Token::Bad("invalid int literal".into()),
        }
    }

    fn string(&mut self, prefix: usize) -> Token {
        let marks: String =
            self.source[self.at..self.at + prefix].iter().map(char::to_ascii_lowercase).collect();
        let (raw, bytes) = (marks.contains('r'), marks.contains('b'));
        if matches!(marks.as_str(), "rb" | "rr" | "bb") {
            self.at += 1;
            return Token::Ident(marks[..1].into());
        }
        let start = self.at;
        self.at += prefix;
        let Some(quote) = self.peek(0) else { return Token::End };
        let triple = self.peek(1) == Some(quote) && self.peek(2) == Some(quote);
        let fence = if triple { 3 } else { 1 };
        self.at += fence;
        let content = self.at;
        loop {
            match self.peek(0) {
                Some('\\') if !raw && self.peek(1).is_some() => self.at += 2,
                Some(char) if char == quote && (0..fence).all(|ahead| self.peek(ahead) == Some(quote)) => {
                    break;
                }
                Some('\n' | '\r') | None if !triple || self.peek(0).is_none() => {
                    let text: String = self.source[start..self.at.min(self.source.len())].iter().collect();
                    return Token::Bad(format!("token recognition error at: '{text}'"));
                }
                _ => self.at += 1,
            }
        }
        let text: String = self.source[content..self.at]
            .iter()
            .collect::<String>()
            .replace("\r\n", "\n")
            .replace('\r', "\n");
        self.at += fence;
        let unescaped = if raw { Ok(text.into_bytes()) } else { unescape(&text, bytes) };
        match unescaped {
            Err(problem) => Token::Bad(problem.into()),
            Ok(content) if bytes => Token::Literal(Literal::Bytes(content)),
            Ok(content) => String::from_utf8(content)
                .map_or(Token::Bad("unable to unescape string".into()), |text| {
                    Token::Literal(Literal::String(text))
                }),
        }
    }
}

/// Resolves backslashes. In bytes, `\x` and octal escapes are one byte; in strings, one code point.
fn unescape(text: &str, bytes: bool) -> Result<Vec<u8>, &'static str> {
    const BROKEN: &str = "unable to unescape string";
    let mut out = Vec::with_capacity(text.len());
    let mut chars = text.chars();
    let mut buffer = [0; 4];
    while let Some(char) = chars.next() {
        if char != '\\' {
            out.extend_from_slice(char.encode_utf8(&mut buffer).as_bytes());
            continue;
        }
        let escape = chars.next().ok_or(BROKEN)?;
        let code = match escape {
            'a' => 7,
            'b' => 8,
            'f' => 12,
            'n' => 10,
            'r' => 13,
            't' => 9,
            'v' => 11,
            '\\' | '\'' | '"' | '`' | '?' => escape as u32,
            'x' | 'X' => digits(&mut chars, 2, 16).ok_or(BROKEN)?,
            'u' if !bytes => digits(&mut chars, 4, 16).ok_or(BROKEN)?,
            'U' if !bytes => digits(&mut chars, 8, 16).ok_or(BROKEN)?,
            '0'..='3' => {
                (escape as u32 - '0' as u32) * 64
                    + digits(&mut chars, 2, 8).ok_or("unable to unescape octal sequence in string")?
            }
            _ => return Err(BROKEN),
        };
        match u8::try_from(code) {
            Ok(byte) if bytes => out.push(byte),
            _ => out.extend_from_slice(
                char::from_u32(code).ok_or("invalid unicode code point")?.encode_utf8(&mut buffer).as_bytes(),
            ),
        }
    }
    Ok(out)
}

fn digits(chars: &mut std::str::Chars<'_>, count: usize, base: u32) -> Option<u32> {
    let mut value = 0_u32;
    for _ in 0..count {
        value = value.checked_mul(base)? + chars.next()?.to_digit(base)?;
    }
    Some(value)
}
