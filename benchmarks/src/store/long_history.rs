//! Measures what a long history of few keys costs: its compaction, the lists after that, and a restart before it.

use std::time::Instant;

use anyhow::Result;

use super::group::Group;
use super::load::{self, LIST_KEYS, Operation};
use super::wire::Client;
use super::{Bench, ordinary};
use crate::report::Figures;
use crate::spread::Spread;

const NAME: &str = "long history";
const PREFIX: &str = "list/";

pub(super) fn run(bench: &mut Bench) -> Result<()> {
    if bench.options.wants(NAME) {
        let [ours, theirs] = bench.start_both("long", PREFIX, LIST_KEYS)?.map(|group| measure(bench, group));
        bench.report.figures(ours?, theirs?);
    }
    Ok(())
}

fn measure(bench: &Bench, mut group: Group) -> Result<Figures> {
    let (runtime, plan) = (bench.runtime, bench.options.plan());
    let endpoint = &group.leader_endpoint(runtime)?;
    let list_ms = |_| {
        Ok(group.metered(runtime, ordinary::requests(endpoint, Operation::List, 8, plan.round))?.cpu_us / 1e3)
    };
    let fresh = (0..plan.rounds).map(list_ms).collect::<Result<_>>()?;
    runtime.block_on(load::rewrite(endpoint, PREFIX, LIST_KEYS, 15))?;
    let began = Instant::now();
    runtime.block_on(async { Client::connect(endpoint, 1).await?[0].compact().await })?;
    let mut figures = vec![
        (
            "long history: physical compaction of 150,000 versions of 10,000 keys, s",
            "≤ 1",
            Spread::from_iter([began.elapsed().as_secs_f64()]),
        ),
        ("… servers' CPU for a list of them when they were fresh, ms", "", fresh),
        (
            "… and right after the compaction, ms",
            "≤ fresh ÷ 0.9",
            (0..plan.rounds).map(list_ms).collect::<Result<_>>()?,
        ),
    ];
    let follower = (group.leader(runtime)? + 1) % super::MEMBERS;
    for (name, times) in
        [("… restart with 500,000 uncompacted versions, s", 50), ("… and with 2,000,000, s", 150)]
    {
        if !bench.options.quick {
            runtime.block_on(load::rewrite(endpoint, PREFIX, LIST_KEYS, times))?;
            super::large::wait_until_idle(&group)?;
            figures.push((name, "does not grow", group.restarts(follower, runtime)?));
        }
    }
    Ok(figures)
}
