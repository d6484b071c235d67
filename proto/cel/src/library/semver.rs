//! Semantic versions.

use std::cmp::Ordering;
use std::sync::Arc;

use semver::Version;

use super::super::error::{failed, no_such_overload};
use super::super::value::Value;
use super::{Native, Opaque, Outcome};

pub fn find(name: &str) -> Option<Native> {
    Some(match name {
        "semver" => |args, _| match parse(args) {
            Some(Ok(version)) => Ok(Value::Opaque(Opaque::Semver(Arc::new(version)))),
            Some(Err(problem)) => Err(failed(problem)),
            None => Err(no_such_overload()),
        },
        "isSemver" => {
            |args, _| parse(args).map(|parsed| Value::Bool(parsed.is_ok())).ok_or_else(no_such_overload)
        }
        "major" => |args, _| number(args, |version| version.major),
        "minor" => |args, _| number(args, |version| version.minor),
        "patch" => |args, _| number(args, |version| version.patch),
        _ => return None,
    })
}

pub fn order(args: &[Value<'_>]) -> Option<Ordering> {
    let [Value::Opaque(Opaque::Semver(left)), Value::Opaque(Opaque::Semver(right))] = args else {
        return None;
    };
    Some(left.cmp_precedence(right))
}

fn number<'a>(args: &[Value<'a>], number: fn(&Version) -> u64) -> Outcome<'a> {
    let [Value::Opaque(Opaque::Semver(version))] = args else { return Err(no_such_overload()) };
    Ok(Value::Int(number(version) as i64))
}

/// The version of `(text)` or `(text, normalize)`; None if the arguments are others.
fn parse(args: &[Value<'_>]) -> Option<Result<Version, String>> {
    let text = match args {
        [Value::String(text)] | [Value::String(text), Value::Bool(false)] => text.to_string(),
        [Value::String(text), Value::Bool(true)] => match normalize(text) {
            Ok(text) => text,
            Err(problem) => return Some(Err(problem)),
        },
        _ => return None,
    };
    let complaint = || match text.splitn(3, '.').count() {
        _ if text.is_empty() => "Version string empty".to_owned(),
        1 | 2 => "No Major.Minor.Patch elements found".to_owned(),
        _ => format!("Invalid version: {text}"),
    };
    Some(Version::parse(&text).map_err(|_| complaint()))
}

/// `v1.02` as `1.2.0`.
fn normalize(text: &str) -> Result<String, String> {
    let text = text.strip_prefix('v').unwrap_or(text);
    let mut parts: Vec<String> = text
        .splitn(3, '.')
        .map(|part| match part.trim_start_matches('0') {
            short if part.len() > 1 && !short.starts_with(|char: char| char.is_ascii_digit()) => {
                format!("0{short}")
            }
            short if part.len() > 1 => short.to_owned(),
            _ => part.to_owned(),
        })
        .collect();
    if parts.len() < 3 && parts.last().is_some_and(|last| last.contains(['+', '-'])) {
        return Err("short version cannot contain PreRelease/Build meta data".to_owned());
    }
    parts.resize(3, "0".to_owned());
    Ok(parts.join("."))
}
