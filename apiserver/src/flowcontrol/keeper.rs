//! The task that owns the priority levels: follows their objects, and moves seats to where they are wanted.
//!
//! It only reads the cache. What is written to the objects is the business of `bootstrap/flow_control.rs`.

use std::sync::Arc;
use std::time::Duration;

use balsa_kinds::flow::objects::{GROUP, LEVELS, SCHEMAS};
use balsa_kinds::kinds;
use serde::de::DeserializeOwned;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::FlowControl;
use super::levels::Levels;
use crate::cache::{Cache, Reader};

/// Between two looks at how many seats are wanted…
pub(super) const SAMPLE: Duration = Duration::from_millis(100);
/// … and looks until seats are shared out anew: 10 s, the stock period.
const SAMPLES: u32 = 100;
/// After this many looks that found no request, one look stands for as many, so that an idle server sleeps.
const IDLE_STRIDE: u32 = 10;

pub struct Keeper {
    flow: FlowControl,
    cache: Cache,
    levels: Levels,
}

impl Keeper {
    /// None without priority and fairness, and for a second one.
    pub fn new(flow: &FlowControl) -> Option<Keeper> {
        let levels = flow.inner.levels.lock().take()?;
        Some(Keeper { flow: flow.clone(), cache: flow.inner.cache.clone(), levels })
    }

    pub async fn run(mut self, shutdown: CancellationToken) {
        let news = |plural| {
            let kind = kinds::lookup(GROUP, "v1", plural).expect("it is in the table of kinds");
            self.cache.resource(kind).expect("it is stored").subscribe()
        };
        let (mut schemas, mut levels) = (news(SCHEMAS), news(LEVELS));
        let mut samples = tokio::time::interval(SAMPLE);
        samples.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut taken, mut idle, mut stride) = (0, 0, 1);
        self.configure();
        loop {
            tokio::select! {
                () = shutdown.cancelled() => return,
                // The cache outlives this task, and the senders with it.
                _ = schemas.changed() => self.configure(),
                _ = levels.changed() => self.configure(),
                _ = samples.tick() => {
                    (0..stride).for_each(|_| self.levels.sample());
                    taken = (taken + stride) % SAMPLES;
                    if taken == 0 {
                        self.levels.rebalance();
                    }
                    idle = if self.levels.are_idle() { IDLE_STRIDE.min(idle + 1) } else { 0 };
                    stride = if idle == IDLE_STRIDE { IDLE_STRIDE.min(SAMPLES - taken) } else { 1 };
                    match stride {
                        IDLE_STRIDE => samples.reset_at(balsa_base::tick::next(SAMPLE * stride).deadline()),
                        _ => samples.reset_after(SAMPLE * stride),
                    }
                    if self.levels.has_left() {
                        self.configure();
                    }
                }
            }
        }
    }

    fn configure(&mut self) {
        let configuration = self.levels.configure(read(&self.cache, LEVELS), read(&self.cache, SCHEMAS));
        self.flow.replace(Arc::new(configuration));
    }
}

fn read<T: DeserializeOwned>(cache: &Cache, plural: &str) -> Vec<T> {
    let kind = kinds::lookup(GROUP, "v1", plural).expect("it is in the table of kinds");
    let objects = cache.objects(kind, "");
    let parsed = objects.iter().filter_map(|object| {
        serde_json::from_slice(&object.stored())
            .inspect_err(|error| tracing::warn!(plural, name = %object.name, %error, "an object is left out"))
            .ok()
    });
    parsed.collect()
}
