//! Numbers and texts as Go prints them, and numbers as its JSON decoder types them.

use serde_json::{Number, Value};

/// The decoder makes an int64 of a literal without fraction that fits, and a float64 of any other.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Typed {
    Int(i64),
    Float(f64),
}

impl Typed {
    pub(super) fn of(number: &Number) -> Typed {
        match number.as_i64() {
            Some(int) => Typed::Int(int),
            None => Typed::Float(number.as_f64().unwrap_or(f64::INFINITY)),
        }
    }

    pub(super) fn as_f64(self) -> f64 {
        match self {
            Typed::Int(int) => int as f64,
            Typed::Float(float) => float,
        }
    }

    pub(super) fn is_whole(self) -> bool {
        match self {
            Typed::Int(_) => true,
            Typed::Float(float) => is_whole(float),
        }
    }
}

/// A whole number that JSON carries without loss, give or take a rounding error.
pub(super) fn is_whole(float: f64) -> bool {
    const MOST: f64 = ((1_u64 << 53) - 1) as f64;
    const RELATIVE_ERROR: f64 = 1e-9;
    if !(-MOST..=MOST).contains(&float) {
        return false;
    }
    let whole = float.trunc();
    float == whole || (whole > 0.0 && (float - whole) / (float + whole) < RELATIVE_ERROR)
}

/// `%v` of a float64: `1.5`, `3`, `1e+21`, `1e-05`.
pub(super) fn float_text(float: f64) -> String {
    let size = float.abs();
    if size == 0.0 || (1e-4..1e21).contains(&size) {
        return format!("{float}");
    }
    let text = format!("{float:e}");
    match text.split_once('e') {
        Some((digits, exponent)) => {
            let (sign, exponent) = match exponent.strip_prefix('-') {
                Some(exponent) => ('-', exponent),
                None => ('+', exponent),
            };
            format!("{digits}e{sign}{exponent:0>2}")
        }
        None => text,
    }
}

/// `%v` of a JSON value: strings without quotes.
pub(in crate::custom) fn json_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => match Typed::of(number) {
            Typed::Int(int) => int.to_string(),
            Typed::Float(float) => float_text(float),
        },
        other => other.to_string(),
    }
}

/// `%q` of a string, as far as JSON and Go agree.
pub(super) fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::{float_text, is_whole};

    #[test]
    fn floats_print_as_go_prints_them() {
        for (float, text) in
            [(1.5, "1.5"), (3.0, "3"), (1e20, "100000000000000000000"), (1e21, "1e+21"), (0.00001, "1e-05")]
        {
            assert_eq!(float_text(float), text);
        }
    }

    #[test]
    fn a_rounding_error_makes_no_fraction() {
        assert!(is_whole(4.0) && is_whole(-4.0) && is_whole(3.000_000_000_1));
        assert!(!is_whole(4.5) && !is_whole(0.5) && !is_whole(1e300));
    }

    #[test]
    fn whole_numbers_that_fit_become_integers() {
        let mut value = serde_json::json!({"a": [1.0, -0.0, 1.5, 1e18, 1e30]});
        balsa_schema::drop_zero_fractions(&mut value);
        assert_eq!(value, serde_json::json!({"a": [1, 0, 1.5, 1_000_000_000_000_000_000_i64, 1e30]}));
    }
}
