//! Computes the RFC 6902 steps between two JSON values, with the old values.

use balsa_machinery::json_diff::{self, Difference, Segment, Style};
use serde_json::Value;

#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    pub op: &'static str,
    /// RFC 6901.
    pub path: String,
    pub old: Option<Value>,
    pub new: Option<Value>,
}

/// In the order of the paths. Elements of arrays are told apart by where they stand.
pub fn steps(old: &Value, new: &Value) -> Vec<Step> {
    json_diff::between(old, new, Style::Patch).into_iter().map(step).collect()
}

fn step(Difference { path, old, new }: Difference<'_>) -> Step {
    let op = match (old, new) {
        (None, _) => "add",
        (_, None) => "remove",
        (Some(_), Some(_)) => "replace",
    };
    let spell = |segment| match segment {
        Segment::Field(name) | Segment::NamedItem(name) => {
            format!("/{}", name.replace('~', "~0").replace('/', "~1"))
        }
        Segment::Position(at) => format!("/{at}"),
    };
    Step { op, path: path.into_iter().map(spell).collect(), old: old.cloned(), new: new.cloned() }
}

impl std::fmt::Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let path = if self.path.is_empty() { "(all)" } else { &self.path };
        write!(f, "{} {path}", self.op)?;
        match (&self.old, &self.new) {
            (Some(old), Some(new)) => write!(f, ": {old} -> {new}"),
            (Some(value), None) | (None, Some(value)) => write!(f, ": {value}"),
            (None, None) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_patch_reads_as_what_was_done() {
        let text = |old: Value, new: Value| -> Vec<String> {
            steps(&old, &new).iter().map(ToString::to_string).collect()
        };
        let old = serde_json::json!({"a": 1, "l": [1, 2, 3], "o": {"x/y": 1}, "gone": true});
        let new = serde_json::json!({"a": 2, "l": [1, 5], "o": {"x/y": 1, "z": null}});
        assert_eq!(
            text(old, new),
            [
                "replace /a: 1 -> 2",
                "remove /gone: true",
                "replace /l/1: 2 -> 5",
                "remove /l/2: 3",
                "add /o/z: null"
            ]
        );
        assert_eq!(text(1.into(), 1.into()), Vec::<String>::new());
        assert_eq!(text(1.into(), "x".into()), ["replace (all): 1 -> \"x\""]);
    }
}
