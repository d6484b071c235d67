//! Prints a table row by row, and saves it when it is complete.

use std::fmt::Write as _;
use std::path::Path;

use anyhow::{Context, Result};

use crate::sample::Sample;
use crate::spread::Spread;

pub struct Row {
    pub name: &'static str,
    /// Of the ratio of operations per CPU second, and of the ratio of the 99th percentile.
    pub aim: &'static str,
    pub p99_aim: &'static str,
    pub ours: Vec<Sample>,
    pub theirs: Vec<Sample>,
}

impl Row {
    /// Measures Balsa and upstream alternately, so that a machine whose speed drifts favours neither.
    pub(crate) fn in_turns<S>(
        name: &'static str,
        [aim, p99_aim]: [&'static str; 2],
        rounds: usize,
        [balsa, upstream]: [&S; 2],
        measure: impl Fn(&S) -> Result<Sample>,
    ) -> Result<Self> {
        let turns = (0..rounds).map(|_| Ok((measure(balsa)?, measure(upstream)?)));
        let (ours, theirs) = turns.collect::<Result<_>>()?;
        Ok(Self { name, aim, p99_aim, ours, theirs })
    }
}

/// The name, the aim and one side's measurements of each figure.
pub(crate) type Figures = Vec<(&'static str, &'static str, Spread)>;

pub struct Report {
    /// The verb of `./dev bench` that makes it.
    what: &'static str,
    stock: &'static str,
    head: String,
    rows: Vec<String>,
    figures: Vec<String>,
    floor: Vec<Sample>,
    /// The head of the table and its lines.
    profile: Vec<String>,
}

impl Report {
    /// `head` says on what, beside what and how it was measured.
    pub fn new(what: &'static str, stock: &'static str, head: String) -> Self {
        Self {
            what,
            stock,
            head,
            rows: Vec::new(),
            figures: Vec::new(),
            floor: Vec::new(),
            profile: Vec::new(),
        }
    }

    pub fn begin(&self) {
        println!("{}\n\n{}", self.head, self.columns());
    }

    fn columns(&self) -> String {
        format!(
            "| per second, median (min to max) | Balsa | {} | ratio | p50 ms | p99 ms | p99 ratio | aim | longest ms | \
             servers' CPU, µs each | work per CPU second, ratio | aim | floor: CPU µs, p50 ms |\n|---|---|---|---|---|---|---|---|---|---|---|---|---|",
            self.stock
        )
    }

    pub(crate) fn floor_of_next_row(&mut self, floor: Vec<Sample>) {
        self.floor = floor;
    }

    pub fn row(&mut self, row: Row) {
        let line = render(&row, &std::mem::take(&mut self.floor));
        println!("{line}");
        self.rows.push(line);
    }

    /// A figure that is not a rate; less is better.
    pub fn figure(&mut self, name: &str, aim: &str, ours: Spread, theirs: Spread) {
        let ratio = ours.median() / theirs.median();
        let line = format!("| {name} | {ours} | {theirs} | {ratio:.2} | {aim} |");
        println!("{line}");
        self.figures.push(line);
    }

    pub(crate) fn figures(&mut self, ours: Figures, theirs: Figures) {
        for ((name, aim, ours), (.., theirs)) in ours.into_iter().zip(theirs) {
            self.figure(name, aim, ours, theirs);
        }
    }

    pub fn profile(&mut self, head: String, line: String) {
        self.profile.extend(self.profile.is_empty().then_some(head));
        self.profile.push(line);
    }

    /// Prints the profile, whose lines would have broken the growing table.
    pub fn end(&self) {
        if !self.profile.is_empty() {
            println!("\n{}", self.profile.join("\n"));
        }
    }

    /// Keeps the page from its first `##` heading on, which is written by hand.
    pub fn write(&self, path: &Path) -> Result<()> {
        let what = self.what;
        let mut text = format!(
            "# Benchmarks of the {what}\n\n`./dev bench {what}` generates this page. Ratios are Balsa to upstream in the \
             same run.\n\n",
        );
        let _ = writeln!(text, "{}\n\n{}\n{}", self.head, self.columns(), self.rows.join("\n"));
        if !self.figures.is_empty() {
            let head =
                format!("| lower is better | Balsa | {} | ratio | aim |\n|---|---|---|---|---|", self.stock);
            let _ = writeln!(text, "\n{head}\n{}", self.figures.join("\n"));
        }
        if !self.profile.is_empty() {
            let _ = writeln!(text, "\n{}", self.profile.join("\n"));
        }
        let before = std::fs::read_to_string(path).unwrap_or_default();
        text.push_str(before.find("\n## ").map_or("", |remarks| &before[remarks..]));
        std::fs::write(path, without_aims(&text)).with_context(|| format!("write {}", path.display()))
    }
}

/// Removes the `aim` columns from the tables of a page. They are for the terminal: the manual states only results.
pub(crate) fn without_aims(page: &str) -> String {
    let mut header: Option<&str> = None;
    let lines = page.split('\n').map(|line| {
        header = line.starts_with('|').then(|| header.unwrap_or(line));
        let mut names = header.unwrap_or_default().split('|');
        let is_result = |_: &&str| !names.next().is_some_and(|name| name.contains(" aim "));
        line.split('|').filter(is_result).collect::<Vec<_>>().join("|")
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn render(row: &Row, floor: &[Sample]) -> String {
    let of = |samples: &[Sample], figure: fn(&Sample) -> f64| samples.iter().map(figure).collect::<Spread>();
    let pair =
        |figure: fn(&Sample) -> f64| (of(&row.ours, figure).median(), of(&row.theirs, figure).median());
    let (ours, theirs) = (of(&row.ours, |s| s.per_second), of(&row.theirs, |s| s.per_second));
    let (p50, p99, cpu) = (pair(|s| s.p50_ms), pair(|s| s.p99_ms), pair(|s| s.cpu_us));
    let longest = pair(|s| s.longest_ms);
    let both = |(ours, theirs): (f64, f64), digits: usize| format!("{ours:.digits$} : {theirs:.digits$}");
    let work = if cpu.0 > 0.0 { format!("{:.2}", cpu.1 / cpu.0) } else { String::new() };
    let floor = match floor {
        [] => String::new(),
        _ => format!("{:.1}, {:.2}", of(floor, |s| s.cpu_us).median(), of(floor, |s| s.p50_ms).median()),
    };
    let mut cpu = if cpu.0 > 0.0 { both(cpu, 0) } else { String::new() };
    let client = pair(|s| s.client_cpu_us).0;
    if client > 0.0 {
        let _ = write!(cpu, " (client {client:.0})");
    }
    let Row { name, aim, p99_aim, .. } = row;
    let (ratio, p99_ratio) = (ours.median() / theirs.median(), p99.0 / p99.1);
    let (p50, p99, longest) = (both(p50, 2), both(p99, 2), both(longest, 0));
    format!(
        "| {name} | {ours} | {theirs} | {ratio:.2} | {p50} | {p99} | {p99_ratio:.2} | {p99_aim} | {longest} | {cpu} | {work} | {aim} | {floor} |"
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_columns_of_aims_are_removed() {
        let page = "| a | aim | b |\n|---|---|---|\n| 1 | 2 | 3 |\n\n| c | d |\nthe aim | stays\n";
        assert_eq!(
            super::without_aims(page),
            "| a | b |\n|---|---|\n| 1 | 3 |\n\n| c | d |\nthe aim | stays\n"
        );
    }
}
