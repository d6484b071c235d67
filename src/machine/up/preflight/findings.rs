//! The list of errors and warnings, and how it is printed.

use anyhow::{Result, bail};
use clap::ValueEnum;

use crate::cluster::settings::Check;

#[derive(Clone, Default)]
pub struct Findings {
    ignored: Vec<Check>,
    errors: Vec<String>,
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
        let list = if is_ignored { &mut self.warnings } else { &mut self.errors };
        list.push(format!("[{}] {}", name.get_name(), text.into()));
    }

    /// An error that cannot be ignored.
    pub fn fatal(&mut self, text: String) {
        self.errors.push(text);
    }

    pub fn warning(&mut self, text: impl Into<String>) {
        self.warnings.push(text.into());
    }

    pub fn verdict(&self) -> Result<()> {
        let lines = |label: &str, texts: &[String]| {
            texts.iter().map(|it| format!("\n  {label}: {it}")).collect::<String>()
        };
        if !self.errors.is_empty() {
            bail!(
                "this machine cannot start; nothing was changed{}{}",
                lines("error", &self.errors),
                lines("warning", &self.warnings)
            );
        }
        Ok(())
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
