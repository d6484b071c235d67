//! Reduces each line of a log to its time, its level, names, and known [`phrases`].

use std::sync::LazyLock;

use anyhow::Result;
use balsa_machinery::json::text;
use regex::{Captures, Regex};
use serde_json::Value;

use super::fields::{Allowed, is_listed};
use super::phrases::{self, GAP};

/// `msg` is reduced before this list applies.
const FIELDS: Allowed = Allowed {
    strings: "address api_service audit_id caller client container controller definition driver file folder key kind lease level \
        member method msg name namespace node object part path peer plugin pod resource server service took ts uid verb volume \
        webhook",
    maps: "",
};
/// The warnings and errors of these crates quote neither an object nor a container, so they are kept whole.
const TRUSTED_CRATES: &str = "balsa_store balsa_network";

const TIME: &str = r"\d{4}-\d\d-\d\dT[0-9:.,]+(?:Z|[+-][0-9:]+)";
/// The time, the host, and the program with its pid.
static JOURNAL_HEAD: LazyLock<Regex> = LazyLock::new(|| compile(&format!(r"^{TIME} \S+ [\w.-]+\[\d+\]: ")));
/// A line of `--log-format text`. Spans stand between the level and the module.
static TEXT_LINE: LazyLock<Regex> = LazyLock::new(|| {
    compile(&format!(
        r"^(?<head>{TIME} +[A-Z]+) (?:\w+\{{.*?\}}: ?)*(?<module>balsa\w*(?:::\w+)*): (?<message>.*)"
    ))
});
/// How a command starts its errors and warnings.
static LABEL: LazyLock<Regex> = LazyLock::new(|| compile(r"^ *(?:(?:balsa|warning|error): )+"));
/// The start of a line of containerd or of the kernel.
static HEAD: LazyLock<Regex> =
    LazyLock::new(|| compile(&format!(r#"^(?:time="{TIME}" level=[a-z]+|{TIME}) "#)));

fn compile(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the patterns are tested")
}

pub fn of_balsa(log: &str) -> Result<String> {
    Ok(each_line(log, &JOURNAL_HEAD, balsa_line))
}

/// For the logs of containerd and of the kernel.
pub fn of_foreign(log: &str) -> Result<String> {
    Ok(each_line(log, &HEAD, phrases::of_foreign))
}

/// Lines of which nothing is left are dropped, unless they have the level of an error.
fn each_line(log: &str, head: &Regex, reduce: fn(&str) -> String) -> String {
    let mut kept = String::new();
    let mut dropped = 0_usize;
    for line in log.lines() {
        let (head, rest) = line.split_at(head.find(line).map_or(0, |found| found.end()));
        let rest = reduce(rest);
        if (rest.is_empty() || rest == GAP) && !head.contains("level=error") {
            dropped += 1;
        } else {
            kept += &format!("{head}{rest}\n");
        }
    }
    if dropped > 0 {
        kept += &format!("{GAP} lines without a known phrase were left out: {dropped}\n");
    }
    kept
}

fn balsa_line(line: &str) -> String {
    if let Ok(entry @ Value::Object(_)) = serde_json::from_str(line)
        && !text(&entry, "/caller").is_empty()
    {
        return json_line(entry).to_string();
    }
    if let Some(parts) = TEXT_LINE.captures(line) {
        return text_line(&parts);
    }
    match LABEL.find(line) {
        Some(label) => format!("{}{}", label.as_str(), phrases::of_own(&line[label.end()..])),
        None => phrases::of_foreign(line),
    }
}

fn json_line(mut entry: Value) -> Value {
    let krate = text(&entry, "/caller").split("::").next().unwrap_or_default();
    if is_listed(TRUSTED_CRATES, krate) && is_listed("warn error", text(&entry, "/level")) {
        return entry;
    }
    let reduce = if krate.starts_with("balsa") { phrases::of_own } else { phrases::of_foreign };
    entry["msg"] = reduce(text(&entry, "/msg")).into();
    FIELDS.restrict(&mut entry);
    entry
}

fn text_line(parts: &Captures<'_>) -> String {
    format!("{} {}: {}", &parts["head"], &parts["module"], phrases::of_own(&parts["message"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn balsa_s_lines_keep_their_sentence_and_names() {
        for (line, wanted) in [
            (
                r#"{"caller":"balsa_nodeagent::worker","level":"warn","msg":"not started: hunter2","pod":"a/b","error":"hunter2: timed out"}"#,
                &["not started", "a/b", "timed out"][..],
            ),
            (
                r#"{"caller":"h2::codec","level":"debug","msg":"send hunter2","frame":"hunter2"}"#,
                &["h2::codec"],
            ),
            (r#"{"caller":"balsa_store::a","level":"debug","msg":"put","value":"hunter2"}"#, &["put"]),
            (
                r#"{"caller":"balsa_store::a","level":"error","msg":"stop","error":"bad record 7"}"#,
                &["bad record 7"],
            ),
            (r#"{"name":"hunter2"}"#, &["left out: 1"]),
            (
                r#"2027-01-02T03:04:05.6Z  WARN pod{name="hunter2"}: balsa_nodeagent::worker: not started error=exec hunter2"#,
                &["WARN balsa_nodeagent::worker: not started"],
            ),
            ("balsa: cannot read config.yaml: unknown value hunter2", &["balsa: cannot read config.yaml"]),
            ("error: invalid value 'hunter2' for '--token'", &["invalid value"]),
            ("  balsa join 10.0.0.1 --token hunter2", &["10.0.0.1"]),
            ("Ignoring invalid environment assignment 'export PW=hunter2'", &["left out: 1"]),
        ] {
            for head in ["", "2027-01-02T03:04:05+0000 m1 balsa[7]: "] {
                let kept = of_balsa(&format!("{head}{line}\n")).unwrap();
                assert!(!kept.contains("hunter2") && wanted.iter().all(|it| kept.contains(it)), "{kept}");
            }
        }
    }

    #[test]
    fn other_lines_keep_their_time_and_cause() {
        let log = r#"time="2027-01-02T03:04:05.6Z" level=error msg="StartContainer for \"ab\" failed" error="exec: \"db hunter2\": permission denied"
2027-01-02T03:04:05,000000+00:00 Kernel command line: iscsi_password=hunter2
2027-01-02T03:04:06,000000+00:00 Out of memory: Killed process 7 (hunter2)
"#;
        let kept = r#"time="2027-01-02T03:04:05.6Z" level=error [...] StartContainer [...] permission denied
2027-01-02T03:04:06,000000+00:00 Out of memory: Killed process 7 [...]
[...] lines without a known phrase were left out: 1
"#;
        assert_eq!(of_foreign(log).unwrap(), kept);
    }
}
