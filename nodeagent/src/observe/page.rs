//! Writes samples in the text format of Prometheus, for series that exist only while a request is answered.

use std::fmt::{Display, Write};

#[derive(Default)]
pub struct Page {
    pub text: String,
    name: &'static str,
    /// It is written with the family's first sample.
    header: String,
}

impl Page {
    /// Begins a family, which is a counter if its name ends in `_total` and else a gauge.
    pub fn family(&mut self, name: &'static str, help: &str) {
        self.typed_family(name, if name.ends_with("_total") { "counter" } else { "gauge" }, help);
    }

    pub fn typed_family(&mut self, name: &'static str, kind: &str, help: &str) {
        (self.name, self.header) = (name, format!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
    }

    pub fn sample(&mut self, labels: impl Display, value: impl Display) {
        self.part("", labels, value);
    }

    /// Adds a sample whose name has a suffix, such as `_bucket`.
    pub fn part(&mut self, suffix: &str, labels: impl Display, value: impl Display) {
        let header = std::mem::take(&mut self.header);
        writeln!(self.text, "{header}{}{suffix}{{{labels}}} {value}", self.name)
            .expect("writing to a string cannot fail");
    }
}

pub fn labels(pairs: &[(&str, &str)]) -> String {
    let escaped = |value: &str| value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    pairs.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped(value))).collect::<Vec<_>>().join(",")
}
