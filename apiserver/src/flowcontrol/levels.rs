//! All priority levels: made from their objects, given seats by their shares, and lent those that others do not need.
//!
//! One task owns this ([`super::keeper`]). Requests see the [`Configuration`] that it makes.

use std::collections::BTreeMap;
use std::sync::Arc;

use balsa_kinds::flow::objects::{self, CATCH_ALL};
use k8s_openapi::api::flowcontrol::v1::{FlowSchema, PriorityLevelConfiguration};
use smol_str::SmolStr;

use super::class::{Class, Uids};
use super::demand::Demand;
use super::level::{Kind, Level};
use super::metrics::{FlowMetrics, Limits};
use super::share::{self, Wish};
use super::terms::Terms;
use crate::request::{RequestInfo, User};

/// What requests are sorted by.
pub struct Configuration {
    /// In the order in which they are asked. The schema `catch-all` is among them.
    pub classes: Vec<Arc<Class>>,
    pub levels: Vec<Listed>,
}

pub struct Listed {
    pub level: Arc<Level>,
    /// Its object is gone; it lasts until its last request has ended.
    pub is_leaving: bool,
}

impl Configuration {
    /// The first that matches; without one, `catch-all`.
    pub(super) fn class_of(&self, user: &User, info: &RequestInfo) -> &Arc<Class> {
        let matching = self.classes.iter().find(|class| class.has(user, info));
        let last = || self.classes.iter().find(|class| class.name == CATCH_ALL);
        matching.or_else(last).expect("there is a catch-all at all times")
    }
}

pub(super) struct Levels {
    states: BTreeMap<SmolStr, State>,
    /// Of the whole server.
    seats: u32,
    metrics: FlowMetrics,
}

struct State {
    level: Arc<Level>,
    terms: Terms,
    uid: String,
    is_leaving: bool,
    demand: Demand,
    nominal: u32,
    least: u32,
    most: u32,
}

impl Levels {
    pub(super) fn new(seats: u32, metrics: FlowMetrics) -> Levels {
        Levels { states: BTreeMap::new(), seats, metrics }
    }

    /// Takes over all objects as they are now. Mandatory ones that are missing are made up.
    pub(super) fn configure(
        &mut self,
        mut levels: Vec<PriorityLevelConfiguration>,
        mut schemas: Vec<FlowSchema>,
    ) -> Configuration {
        for made_up in objects::mandatory() {
            let has = |name: Option<&String>| name.is_some_and(|name| name == made_up.name);
            let parsed = "the objects are written as their types say";
            if made_up.plural == objects::LEVELS
                && !levels.iter().any(|level| has(level.metadata.name.as_ref()))
            {
                levels.push(serde_json::from_slice(made_up.object.to_string().as_bytes()).expect(parsed));
            } else if made_up.plural == objects::SCHEMAS
                && !schemas.iter().any(|schema| has(schema.metadata.name.as_ref()))
            {
                schemas.push(serde_json::from_slice(made_up.object.to_string().as_bytes()).expect(parsed));
            }
        }
        self.replace_levels(&levels);
        self.share_out();
        self.rebalance();
        let mut classes: Vec<Arc<Class>> =
            schemas.iter().filter_map(|schema| self.class(schema)).map(Arc::new).collect();
        classes.sort_by(|a, b| (a.precedence, &a.name).cmp(&(b.precedence, &b.name)));
        let listed = self
            .states
            .values()
            .map(|state| Listed { level: state.level.clone(), is_leaving: state.is_leaving });
        Configuration { classes, levels: listed.collect() }
    }

    fn replace_levels(&mut self, objects: &[PriorityLevelConfiguration]) {
        self.states.values_mut().for_each(|state| state.is_leaving = true);
        for object in objects {
            let name = object.metadata.name.as_deref().unwrap_or_default();
            let terms = match Terms::of(name, &object.spec) {
                Ok(terms) => terms,
                Err(why) => {
                    tracing::warn!(name, why, "a PriorityLevelConfiguration is left out");
                    continue;
                }
            };
            let uid = object.metadata.uid.clone().unwrap_or_default();
            let state = self.states.entry(name.into()).or_insert_with(|| State {
                level: Arc::new(Level::new(name, terms.kind, 0)),
                terms,
                uid: String::new(),
                is_leaving: false,
                demand: Demand::default(),
                nominal: 0,
                least: 0,
                most: 0,
            });
            state.level.become_kind(terms.kind);
            (state.terms, state.uid, state.is_leaving) = (terms, uid, false);
        }
        self.states.retain(|_, state| !state.is_leaving || !state.level.is_idle());
    }

    /// None if its level is missing: requests then go on to the next schema.
    fn class(&self, schema: &FlowSchema) -> Option<Class> {
        let spec = &schema.spec;
        let name = schema.metadata.name.as_deref().unwrap_or_default();
        let level = self.states.get(spec.priority_level_configuration.name.as_str())?;
        if level.is_leaving {
            return None;
        }
        let uids = Uids { schema: schema.metadata.uid.clone().unwrap_or_default(), level: level.uid.clone() };
        let metrics = self.metrics.of_class(&level.level.name, name);
        Some(Class::new(name, spec, level.level.clone(), &uids, metrics))
    }

    /// By shares, rounded up so that each has one.
    fn share_out(&mut self) {
        let shares: u64 = self.states.values().map(|state| u64::from(state.terms.shares)).sum();
        let percent =
            |seats: u32, percent: u32| (f64::from(seats) * f64::from(percent) / 100.0).round() as u32;
        for state in self.states.values_mut() {
            let terms = &state.terms;
            let part = u64::from(self.seats) * u64::from(terms.shares);
            state.nominal = part.div_ceil(shares.max(1)) as u32;
            state.least = state.nominal - percent(state.nominal, terms.lendable_percent);
            let borrowed = terms.borrowing_percent.map(|most| percent(state.nominal, most));
            state.most = state.nominal.saturating_add(borrowed.unwrap_or(self.seats));
            state.level.set_most_seats(terms.most_seats(state.nominal));
        }
    }

    /// Notes how many seats are wanted now.
    pub(super) fn sample(&mut self) {
        self.states.values_mut().for_each(|state| state.demand.sample(state.level.demand()));
    }

    pub(super) fn are_idle(&self) -> bool {
        self.states.values().all(|state| state.level.is_idle())
    }

    pub(super) fn has_left(&self) -> bool {
        self.states.values().any(|state| state.is_leaving && state.level.is_idle())
    }

    /// Ends a period, and gives each level seats by what it wanted in it.
    pub(super) fn rebalance(&mut self) {
        let all: f64 = self.states.values().map(|state| f64::from(state.nominal)).sum();
        let mut left = all;
        let mut wishes = Vec::new();
        for state in self.states.values_mut() {
            let figures = state.demand.end_period(state.level.restart_peak());
            if state.terms.kind == Kind::Exempt {
                left -= f64::from(state.least.max(figures.peak));
                continue;
            }
            let least = f64::from(state.least.max(state.nominal.min(figures.peak)));
            wishes.push(Wish { least, most: f64::from(state.most), wanted: least.max(figures.smoothed) });
        }
        let (given, fraction) = given(all, left, &wishes, &self.least_seats());
        self.metrics.fair_fraction(fraction);
        let (mut given, mut wishes) = (given.into_iter(), wishes.into_iter());
        for state in self.states.values_mut() {
            let figures = state.demand.figures;
            let (current, target) = match state.terms.kind {
                Kind::Exempt => (state.least.max(figures.peak), f64::from(figures.peak)),
                Kind::Reject | Kind::Queue(_) => (
                    given.next().unwrap_or_default().round() as u32,
                    wishes.next().map_or(0.0, |wish| wish.wanted),
                ),
            };
            state.level.set_limit(current);
            let limits = Limits { nominal: state.nominal, least: state.least, most: state.most, current };
            self.metrics.level(&state.level.name, &limits, &figures, target);
        }
    }

    /// Of those with limits.
    fn least_seats(&self) -> Vec<f64> {
        let limited = self.states.values().filter(|state| state.terms.kind != Kind::Exempt);
        limited.map(|state| f64::from(state.least)).collect()
    }
}

/// Seats for each wish, and the part of what is wanted that there is. `left` is what exempt requests leave of `all` seats:
/// where that is too little for what the levels use, each still has what it never lends.
fn given(all: f64, left: f64, wishes: &[Wish], least: &[f64]) -> (Vec<f64>, f64) {
    let least_sum: f64 = least.iter().sum();
    let wanted_sum: f64 = wishes.iter().map(|wish| wish.least).sum();
    if left <= least_sum {
        return (least.to_vec(), 0.0);
    }
    if left <= wanted_sum {
        let part = (left - least_sum) / (wanted_sum - least_sum);
        let between = |(least, wish): (&f64, &Wish)| least + (wish.least - least) * part;
        return (least.iter().zip(wishes).map(between).collect(), 0.0);
    }
    // Levels that may not borrow can leave seats over.
    let most_sum: f64 = wishes.iter().map(|wish| wish.most).sum();
    share::divide(all.min(most_sum), wishes).unwrap_or_else(|| (least.to_vec(), 0.0))
}
