//! A line for each spec that has ended, from what ginkgo prints with `-v`.
//!
//! ```text
//!  side by side                            one after the other
//!  ------------------------------          ------------------------------
//!  • [FAILED] [5.012 seconds]              [sig-cli] Kubectl … [sig-cli, …]
//!  [sig-cli] Kubectl … [sig-cli, …]        /…/kubectl.go:123
//!  /…/kubectl.go:123                       • [2.345 seconds]
//!  ------------------------------          ------------------------------
//! ```

pub struct Progress {
    of: usize,
    ended: usize,
    failed: usize,
    /// The last name that was seen.
    name: String,
    /// How a spec ended whose name may still come.
    end: Option<String>,
}

impl Progress {
    pub fn new(of: usize) -> Self {
        Self { of, ended: 0, failed: 0, name: String::new(), end: None }
    }

    /// Takes ginkgo's next line, and returns what to tell.
    pub fn read(&mut self, line: &str) -> Option<String> {
        if line.starts_with("[sig-") {
            // Its labels follow.
            let name = line.rsplit_once(" [sig-").map_or(line, |(name, _)| name);
            name.clone_into(&mut self.name);
            return self.tell();
        }
        if let Some(end) = line.strip_prefix('•') {
            self.end = Some(end.trim().to_owned());
            return None;
        }
        if line.starts_with("-----") { self.tell() } else { None }
    }

    fn tell(&mut self) -> Option<String> {
        let end = self.end.take()?;
        self.ended += 1;
        // A spec that passed has its time alone.
        self.failed += usize::from(end.matches('[').count() > 1);
        let Self { ended, of, failed, name, .. } = self;
        Some(format!("{ended}/{of}, {failed} failed: {name} {end}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(lines: &str) -> Vec<String> {
        let mut progress = Progress::new(2);
        lines.lines().filter_map(|line| progress.read(line)).collect()
    }

    #[test]
    fn each_spec_is_told_once_with_its_name_in_both_orders() {
        let side_by_side = "-----\n• [FAILED] [5.0 seconds]\n[sig-cli] one [sig-cli, Conformance]\n/a.go:1\n  Timeline >>\n-----\n\
                            -----\n• [1.0 seconds]\n[sig-cli] two\n/a.go:2\n-----\n";
        let in_turn = "-----\n[sig-cli] one\n/a.go:1\n• [FAILED] [5.0 seconds]\n[sig-cli] one\n/a.go:1\n-----\n\
                       -----\n[sig-cli] two\n/a.go:2\n• [1.0 seconds]\n-----\n";
        let expected = [
            "1/2, 1 failed: [sig-cli] one [FAILED] [5.0 seconds]",
            "2/2, 1 failed: [sig-cli] two [1.0 seconds]",
        ];
        assert_eq!(told(side_by_side), expected);
        assert_eq!(told(in_turn), expected);
    }
}
