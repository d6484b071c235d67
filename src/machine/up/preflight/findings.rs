//! The list of errors and warnings, and how it is printed.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use clap::ValueEnum;

use crate::cluster::settings::Check;
use crate::host::part::Part;

#[derive(Clone, Default)]
pub struct Findings {
    ignored: Vec<Check>,
    /// The optional part that the next errors would keep from starting. With `None`, they stop the machine.
    pub part: Option<Part>,
    errors: Vec<(Option<Part>, String)>,
    warnings: Vec<String>,
}

impl Findings {
    pub fn ignoring(checks: &[Check]) -> Self {
        Self { ignored: checks.to_vec(), ..Self::default() }
    }

    /// An ignored error becomes a warning.
    pub fn error(&mut self, check: Check, text: impl Into<String>) {
        let is_ignored = self.ignored.contains(&check) || self.ignored.contains(&Check::All);
        let name = check.to_possible_value().expect("no check is skipped");
        let text = format!("[{}] {}", name.get_name(), text.into());
        if is_ignored { self.warning(text) } else { self.fatal(text) }
    }

    /// An error that cannot be ignored.
    pub fn fatal(&mut self, text: String) {
        if !self.errors.iter().any(|(_, known)| *known == text) {
            self.errors.push((self.part, text));
        }
    }

    pub fn warning(&mut self, text: impl Into<String>) {
        self.warnings.push(text.into());
    }

    /// Fails with the whole list if there is any error.
    pub fn verdict(&self) -> Result<()> {
        if !self.errors.is_empty() {
            bail!("this machine cannot start; nothing was changed{}", self.list());
        }
        Ok(())
    }

    /// The parts without which the machine would start, or `None` if it would not start.
    pub fn unfit_parts(&self) -> Option<BTreeSet<Part>> {
        self.errors.iter().map(|(part, _)| *part).collect()
    }

    pub fn errors(&self) -> impl Iterator<Item = &str> {
        self.errors.iter().map(|(_, text)| text.as_str())
    }

    /// Each finding starts a new, indented line.
    pub fn list(&self) -> String {
        let errors = self.errors().map(|text| format!("\n  error: {text}"));
        errors.chain(self.warnings.iter().map(|text| format!("\n  warning: {text}"))).collect()
    }

    pub fn print_warnings(&self) {
        self.warnings.iter().for_each(|warning| println!("warning: {warning}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_come_first_and_ignored_ones_are_warnings() {
        let mut findings = Findings::ignoring(&[Check::Clock]);
        findings.warning("slow");
        findings.error(Check::Clock, "late");
        findings.verdict().unwrap();
        findings.error(Check::Ports, "taken");
        expect_test::expect![[r#"
            this machine cannot start; nothing was changed
              error: [ports] taken
              warning: slow
              warning: [clock] late"#]]
        .assert_eq(&findings.verdict().unwrap_err().to_string());
    }
}
