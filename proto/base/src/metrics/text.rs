//! The text form that every scraper reads, made from the OpenMetrics form, which is the only one that the library writes.

use std::fmt::Write;

use super::page::Number;

/// Metrics in Prometheus' text format 0.0.4. What differs: counters are announced by the names that their samples have, bounds of
/// buckets are spelled as Go spells them, and there is no end mark.
pub fn prometheus(open_metrics: &str) -> String {
    let mut text = String::with_capacity(open_metrics.len());
    let mut help = "";
    for line in open_metrics.lines() {
        // Writing into a String does not fail.
        let _ = if let Some(rest) = line.strip_prefix("# HELP ") {
            help = rest;
            Ok(())
        } else if let Some(rest) = line.strip_prefix("# TYPE ") {
            announce(&mut text, help, rest)
        } else if line.starts_with("# ") {
            Ok(())
        } else if let Some((before, bound, after)) = bound(line) {
            writeln!(text, "{before}{}{after}", Number(bound))
        } else {
            writeln!(text, "{line}")
        };
    }
    text
}

fn announce(text: &mut String, help: &str, name_and_type: &str) -> std::fmt::Result {
    let (name, kind) = name_and_type.split_once(' ').unwrap_or((name_and_type, "untyped"));
    let suffix = if kind == "counter" { "_total" } else { "" };
    let help = help.strip_prefix(name).unwrap_or_default().trim();
    writeln!(text, "# HELP {name}{suffix} {help}\n# TYPE {name}{suffix} {kind}")
}

/// A bucket's line around its bound.
fn bound(line: &str) -> Option<(&str, f64, &str)> {
    let start = line.find("le=\"").filter(|at| line[..*at].ends_with([',', '{']))? + 4;
    let end = start + line[start..].find('"')?;
    Some((&line[..start], line[start..end].parse().ok()?, &line[end..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scrapers_of_the_older_form_see_the_same() {
        let open = "# HELP a Things.\n# TYPE a counter\na_total{title=\"1.0\"} 3\n\
                    # HELP h Times.\n# TYPE h histogram\nh_sum 0.5\nh_bucket{x=\"y\",le=\"1.0\"} 1\n# EOF\n";
        let expect = "# HELP a_total Things.\n# TYPE a_total counter\na_total{title=\"1.0\"} 3\n\
                      # HELP h Times.\n# TYPE h histogram\nh_sum 0.5\nh_bucket{x=\"y\",le=\"1\"} 1\n";
        assert_eq!(prometheus(open), expect);
    }

    #[test]
    fn bounds_are_spelled_as_on_a_page() {
        let bucket = |bound| format!("h_bucket{{le=\"{bound}\"}} 1\n");
        for (open, expected) in [("1000000.0", "1e+06"), ("0.00001", "1e-05"), ("+Inf", "+Inf")] {
            assert_eq!(prometheus(&bucket(open)), bucket(expected));
        }
    }
}
