//! Finds where a JSON value may end, in a body that arrives in pieces.
//!
//! Each byte is read once. Parsing the whole buffer after each piece would take quadratic time on a body of tiny pieces. The
//! parser still decides whether the value is valid.

/// The state after the bytes that were scanned so far.
#[derive(Debug, Default)]
pub struct ValueEnd {
    scanned_bytes: usize,
    depth: usize,
    has_begun: bool,
    in_string: bool,
    is_escaped: bool,
}

impl ValueEnd {
    /// Whether `buffer` holds the end of its first value. The buffer may only grow between two calls.
    pub fn is_in(&mut self, buffer: &[u8]) -> bool {
        while let Some(byte) = buffer.get(self.scanned_bytes) {
            self.scanned_bytes += 1;
            if self.ends_with(*byte) {
                return true;
            }
        }
        false
    }

    fn ends_with(&mut self, byte: u8) -> bool {
        if self.in_string {
            self.in_string = self.is_escaped || byte != b'"';
            self.is_escaped = !self.is_escaped && byte == b'\\';
            return !self.in_string && self.depth == 0;
        }
        // White space ends a bare word, such as `null`.
        if byte.is_ascii_whitespace() {
            return self.has_begun && self.depth == 0;
        }
        self.has_begun = true;
        match byte {
            b'"' => self.in_string = true,
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' if self.depth <= 1 => return true,
            b'}' | b']' => self.depth -= 1,
            _ => {}
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_is_found_at_the_last_byte_and_not_before() {
        for value in [r#" {"a":[{},"}\"]\\"], "b": 1 }"#, "[]", r#""a\"b""#, "\n null ", "}"] {
            let mut end = ValueEnd::default();
            let found = (0..=value.len()).find(|bytes| end.is_in(&value.as_bytes()[..*bytes]));
            assert_eq!(found, Some(value.len()), "{value}");
        }
    }
}
