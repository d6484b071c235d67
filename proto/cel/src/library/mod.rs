//! Implements the functions, one file for each library.
//! Each takes what it can and says `no such overload` to the rest, since what
//! has no schema has no type before it runs. Their types are in `signatures.txt`.

mod authz;
mod compare;
mod convert;
pub mod format;
mod index;
mod jsonpatch;
mod lists;
mod named;
mod net;
pub mod operators;
mod optional;
mod quantity;
pub mod regex;
mod semver;
mod strings;
pub mod time;
pub mod url;

use super::cost::Meter;
use super::error::EvalError;
use super::value::{Opaque, Text, Value};

pub type Outcome<'a> = Result<Value<'a>, EvalError>;
pub type Native = for<'a> fn(&[Value<'a>], &mut Meter) -> Outcome<'a>;

/// The function of a name, which for operators is that of stock (`_+_`).
pub fn find(name: &str) -> Option<Native> {
    let libraries: [fn(&str) -> Option<Native>; 15] = [
        operators::find,
        convert::find,
        strings::find,
        lists::find,
        time::find,
        regex::find,
        optional::find,
        quantity::find,
        net::find,
        url::find,
        semver::find,
        named::find,
        format::find,
        authz::find,
        jsonpatch::find,
    ];
    libraries.into_iter().find_map(|library| library(name))
}

/// A text that was made, once there is room for it.
fn text<'a>(text: String, meter: &mut Meter) -> Outcome<'a> {
    meter.allocate(text.len() as u64)?;
    Ok(Value::text(text))
}

/// A part of a text: the same memory, if the text is data.
fn part<'a>(whole: &Text<'a>, range: std::ops::Range<usize>, meter: &mut Meter) -> Outcome<'a> {
    match whole {
        Text::Borrowed(whole) => Ok(Value::String(Text::Borrowed(whole.get(range).unwrap_or_default()))),
        Text::Owned(whole) => text(whole.get(range).unwrap_or_default().to_owned(), meter),
    }
}
