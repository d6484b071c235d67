//! Reduces the output of `balsa status`, and the machine's report. Their problems may quote a manifest or another program.

use anyhow::Result;
use serde_json::Value;

use super::fields::Allowed;
use super::phrases;

/// `problem` is reduced before this list applies.
const FIELDS: Allowed = Allowed {
    strings: "address alarms damage done folder health id kind location name not_after not_before peer_urls pressures previous \
        problem program remedy renew_at role run seen_from severity signer slow stale_pods time unconfirmed_endpoint url version",
    maps: "",
};
/// The findings follow the tables, and each starts with one of these.
const LABELS: [&str; 2] = ["ERROR    ", "warning  "];

pub fn of_text(screen: &str) -> Result<String> {
    let mut kept = String::new();
    let mut is_in_findings = false;
    for line in screen.lines() {
        let finding = LABELS.iter().find_map(|label| Some((label, line.strip_prefix(label)?)));
        is_in_findings |= finding.is_some();
        kept += &match finding {
            Some((label, problem)) => format!("{label}{}\n", phrases::of_finding(problem)),
            None if is_in_findings => format!("{:9}{}\n", "", phrases::of_foreign(line)),
            None => format!("{line}\n"),
        };
    }
    Ok(kept)
}

pub fn of_json(text: &str) -> Result<String> {
    let mut status: Value = serde_json::from_str(text)?;
    for finding in status.get_mut("findings").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(Value::String(problem)) = finding.get_mut("problem") {
            *problem = phrases::of_finding(problem);
        }
    }
    FIELDS.restrict(&mut status);
    Ok(format!("{status:#}\n"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_problem_keeps_its_first_sentence() {
        let problem = "m1: apply has errors:\n    a.yaml: Pod a: Invalid value: hunter2";
        let status = json!({
            "findings": [{ "severity": "error", "problem": problem }],
            "machines": [{ "name": "m1", "problems": [problem], "added_later": "hunter2" }],
            "problems": { "manifests": problem },
        });
        for kept in [of_json(&status.to_string()), of_text(&format!("MACHINE\nm1\n\nERROR    {problem}\n"))] {
            let kept = kept.unwrap();
            assert!(kept.contains("m1: apply has errors") && !kept.contains("hunter2"), "{kept}");
        }
    }
}
