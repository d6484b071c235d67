//! The report of a run that has probes instead of clients' operations.

use std::path::Path;

use anyhow::Result;

use super::page::{self, Heading, Scale, escape, push};
use super::plot::{self, HEIGHT};
use super::verdict::Verdict;
use crate::history::History;
use crate::history::series::Series;

const LEGEND: &str = "<p><span class=key style='background:#4a83d4'></span>slowest success\
<span class=key style='background:#2f9e5f'></span>holds\
<span class=key style='background:#e0a100'></span>fails<span class=key style='background:#e5484d'></span>fault</p>";

pub struct Probes<'a> {
    /// The Unix time from which the history's times count.
    pub origin_ms: u64,
    pub named: Vec<(String, &'a Series)>,
}

pub fn write(
    folder: &Path,
    heading: &Heading,
    history: &History,
    probes: &Probes,
    verdict: &Verdict,
) -> Result<()> {
    let us = |unix_ms: u64| unix_ms.saturating_sub(probes.origin_ms).saturating_mul(1000);
    let ends = probes.named.iter().map(|(_, series)| us(series.last_ms));
    let scale = Scale { end_us: ends.fold(Scale::of(history).end_us, u64::max) };
    let mut drawings = LEGEND.to_owned();
    for (name, series) in &probes.named {
        let has_latency = series.slowest_us.iter().any(|slowest| *slowest > 0);
        let grid = if has_latency { plot::latency_grid(history, &scale) } else { scale.open(20.0, history) };
        let (x, end) = (scale.x(us(series.first_ms)), scale.x(us(series.last_ms)));
        push(
            &mut drawings,
            format_args!(
                "<h2>{}</h2>{grid}<rect class=write x={x:.1} y=5 width={:.1} height=4 />",
                escape(name),
                end - x
            ),
        );
        for gap in &series.gaps {
            let (x, error) = (scale.x(us(gap.from_ms)), escape(&gap.error));
            let width = (scale.x(us(gap.until_ms)) - x).max(2.0);
            push(
                &mut drawings,
                format_args!(
                    "<rect class=unknown x={x:.1} y=0 width={width:.1} height=14><title>{error}</title></rect>"
                ),
            );
        }
        for (index, slowest) in (0..).zip(&series.slowest_us).filter(|(_, slowest)| **slowest > 0) {
            let x = scale.x(us(series.first_ms + index * series.bucket_ms + series.bucket_ms / 2));
            let (y, ms) = (HEIGHT * (1.0 - plot::logarithmic(*slowest)), *slowest as f64 / 1e3);
            push(
                &mut drawings,
                format_args!(
                    "<circle class=read cx={x:.1} cy={y:.1} r=2.5><title>{ms:.1} ms</title></circle>"
                ),
            );
        }
        drawings.push_str("</svg>\n");
    }
    super::write_files(folder, heading, verdict, &page::around(&drawings, heading, history, verdict, &scale))
}
