//! Searches one node for devices that serve all claims of a pod together.
//!
//! The search is depth-first with backtracking, in the order of claims, requests, alternatives and devices. The same
//! snapshot gives the same result, so the scores and the reservation find again the devices that the filter found.

use std::borrow::Cow;
use std::cell::Cell;
use std::ptr;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::Instant;

use super::Devices;
use super::candidates::{Candidate, Supply};
use super::demand::{Alternative, Demand};
use super::pools::Flaw;
use crate::facts::NodeInfo;
use crate::limits::{DEVICES_PER_CLAIM, DEVICES_PER_POD, SEARCH_STEPS, SEARCH_STEPS_LEAST};

/// The bounds of all searches of one decision.
pub struct Budget {
    steps_per_node: Cell<usize>,
    deadline: Option<Instant>,
}

pub enum Miss {
    /// The reason why this node does not serve.
    Node(Cow<'static, str>),
    /// An error that ends the pod's attempt.
    Error(String),
}

/// One device for one request.
pub struct Pick<'a> {
    /// The position among the demands.
    pub claim: usize,
    pub alternative: &'a Alternative,
    candidates: Rc<[Candidate<'a>]>,
    position: usize,
    /// This pick is the first use of the device, and so consumes its counters.
    pays: bool,
}

struct Request<'a> {
    claim: usize,
    alternatives: &'a [Alternative],
    /// The candidates of the alternatives that were tried so far.
    candidates: Vec<Rc<[Candidate<'a>]>>,
}

struct Search<'a, 'b> {
    supply: Supply<'a>,
    requests: Vec<Request<'a>>,
    picks: Vec<Pick<'a>>,
    budget: &'b Budget,
    steps: usize,
}

pub fn search<'a>(
    demands: impl Iterator<Item = &'a Demand>,
    node: &'a NodeInfo,
    devices: &'a Devices,
    budget: &Budget,
) -> Result<Vec<Pick<'a>>, Miss> {
    let requests = demands.enumerate().flat_map(|(claim, demand)| {
        demand.requests.iter().map(move |alternatives| Request {
            claim,
            alternatives,
            candidates: Vec::new(),
        })
    });
    budget.check_time()?;
    let mut search = Search {
        supply: Supply::new(devices, node),
        requests: requests.collect(),
        picks: Vec::new(),
        budget,
        steps: 0,
    };
    if search.is_promising()? && search.serve(0)? {
        return Ok(search.picks);
    }
    let has_invalid = search.supply.pools.iter().any(|pool| pool.flaw == Some(Flaw::Invalid));
    Err(Miss::Node(
        if has_invalid { "invalid resource pools were encountered" } else { "cannot allocate all claims" }
            .into(),
    ))
}

impl Budget {
    pub fn new(timeout: Option<Duration>) -> Self {
        Self {
            steps_per_node: Cell::new(SEARCH_STEPS),
            deadline: timeout.map(|timeout| Instant::now() + timeout),
        }
    }

    pub(super) fn check_time(&self) -> Result<(), Miss> {
        match self.deadline {
            Some(deadline) if deadline <= Instant::now() => {
                Err(Miss::Error("timed out trying to allocate devices".to_owned()))
            }
            Some(_) | None => Ok(()),
        }
    }
}

impl<'a> Pick<'a> {
    pub fn candidate(&self) -> &Candidate<'a> {
        &self.candidates[self.position]
    }

    /// Whether two picks of one claim keep the constraints that apply to both.
    fn agrees_with(&self, other: &Self) -> bool {
        self.alternative.constraints.iter().zip(&self.candidate().attributes).all(
            |((number, rule), value)| {
                let at = other.alternative.constraints.iter().position(|(other, _)| other == number);
                at.is_none_or(|at| {
                    (other.candidate().attributes[at] == *value) == rule.match_attribute.is_some()
                })
            },
        )
    }
}

impl<'a> Search<'a, '_> {
    /// False if one request lacks devices on its own, which spares trying all combinations for those before it.
    fn is_promising(&mut self) -> Result<bool, Miss> {
        for request in 0..self.requests.len() {
            let mut ranks = 0..self.requests[request].alternatives.len();
            if !ranks.try_fold(false, |found, rank| Ok(found || self.count(request, rank)?.is_some()))? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The number of devices that an alternative takes, if there are enough candidates. Ranks must be asked in order.
    fn count(&mut self, request: usize, rank: usize) -> Result<Option<usize>, Miss> {
        let Request { alternatives, candidates, .. } = &mut self.requests[request];
        if rank == candidates.len() {
            candidates.push(self.supply.candidates(&alternatives[rank], self.budget)?.into());
        }
        let found = candidates[rank].len();
        Ok(Some(alternatives[rank].count.unwrap_or(found)).filter(|count| (1..=found).contains(count)))
    }

    /// Serves this request and all after it.
    fn serve(&mut self, request: usize) -> Result<bool, Miss> {
        let Some(&Request { claim, alternatives, .. }) = self.requests.get(request) else { return Ok(true) };
        let room = DEVICES_PER_CLAIM - self.picks.iter().filter(|pick| pick.claim == claim).count();
        for rank in 0..alternatives.len() {
            if let Some(count) = self.count(request, rank)?.filter(|count| *count <= room)
                && self.pick((request, rank), count, 0)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Picks `missing` more candidates from position `first` on, so that no set is tried in two orders.
    fn pick(&mut self, (request, rank): (usize, usize), missing: usize, first: usize) -> Result<bool, Miss> {
        if missing == 0 {
            return self.serve(request + 1);
        }
        let Request { claim, alternatives, .. } = self.requests[request];
        let (alternative, candidates) =
            (&alternatives[rank], self.requests[request].candidates[rank].clone());
        for position in first..=candidates.len() - missing {
            self.step()?;
            let Candidate { offer, is_in_use, .. } = candidates[position];
            let is_paid = is_in_use
                || self.picks.iter().any(|other| other.pays && ptr::eq(other.candidate().offer, offer));
            let pick = Pick {
                claim,
                alternative,
                candidates: candidates.clone(),
                position,
                pays: !is_paid && !alternative.is_admin(),
            };
            let agrees = self.picks.iter().all(|other| other.claim != claim || pick.agrees_with(other));
            if agrees && self.has_device_for(&pick) && self.has_counters_for(&pick) {
                self.picks.push(pick);
                if self.pick((request, rank), missing - 1, position + 1)? {
                    return Ok(true);
                }
                self.picks.pop();
            }
        }
        Ok(false)
    }

    fn has_device_for(&self, pick: &Pick<'a>) -> bool {
        let Candidate { offer, shares, .. } = pick.candidate();
        let mut same = self.picks.iter().filter(|other| ptr::eq(other.candidate().offer, *offer));
        let competes = |other: &&Pick<'_>| !pick.alternative.is_admin() && !other.alternative.is_admin();
        if !offer.is_shared() {
            return !same.any(|other| other.claim == pick.claim || competes(&other));
        }
        shares.iter().enumerate().all(|(at, share)| {
            same.clone()
                .filter(competes)
                .fold(share.amount, |sum, other| sum + other.candidate().shares[at].amount)
                <= share.free
        })
    }

    fn has_counters_for(&self, pick: &Pick<'a>) -> bool {
        let &Candidate { offer, pool, .. } = pick.candidate();
        let payers = self.picks.iter().filter(|other| other.pays && other.candidate().pool == pool);
        let paid = payers.flat_map(|other| &other.candidate().offer.consumes);
        !pick.pays
            || offer.consumes.iter().all(|&(counter, amount)| {
                let same = paid.clone().filter(|(other, _)| *other == counter);
                same.fold(amount, |sum, (_, other)| sum + *other) <= self.supply.counters[pool][counter]
            })
    }

    fn step(&mut self) -> Result<(), Miss> {
        if self.picks.len() >= DEVICES_PER_POD {
            return Err(Miss::Node(
                format!("cannot allocate more than {DEVICES_PER_POD} devices for one pod").into(),
            ));
        }
        self.steps += 1;
        if self.steps > self.budget.steps_per_node.get() {
            self.budget.steps_per_node.set((self.steps / 2).max(SEARCH_STEPS_LEAST));
            return Err(Miss::Node(
                "node(s) had too many combinations of devices to try (narrow the selectors)".into(),
            ));
        }
        if self.steps.is_multiple_of(SEARCH_STEPS_LEAST) { self.budget.check_time() } else { Ok(()) }
    }
}
