//! Pools of devices, put together from the slices of their newest generation and filed by the nodes that they serve.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use balsa_client::ObjectKey;
use balsa_controller_runtime::device::pool_of_slice;
use balsa_machinery::node_affinity::selects;
use balsa_machinery::quantity::Quantity;
use k8s_openapi::api::core::v1::NodeSelector;
use k8s_openapi::api::resource::v1::{Device, DeviceAttribute, ResourceSlice};

use super::device_id;
use super::selectors::Verdicts;
use crate::facts::NodeInfo;
use crate::index::Index;
use crate::resources::parse;
use crate::table::Table;

/// Stands in the index for the name of the node where a pool selects nodes in another way.
const ANY_NODE: &str = "";

pub struct Pools {
    slices: Table<ResourceSlice>,
    by_id: HashMap<String, Pool>,
    by_node: Index<String, String>,
}

#[derive(Default)]
pub struct Pool {
    /// `driver/name`.
    pub id: String,
    /// A pool with a flaw has no offers.
    pub flaw: Option<Flaw>,
    pub offers: Vec<Offer>,
    /// The totals of all shared counters.
    pub counters: Vec<Quantity>,
    slices: Vec<Arc<ResourceSlice>>,
    has_binding_conditions: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Flaw {
    Incomplete,
    /// A name stands twice, or a device consumes a counter that does not exist.
    Invalid,
}

/// One device of a pool.
pub struct Offer {
    pub id: String,
    pub slice: Arc<ResourceSlice>,
    position: usize,
    /// Positions in [`Pool::counters`], with amounts.
    pub consumes: Vec<(usize, Quantity)>,
    pub verdicts: Verdicts,
}

/// The nodes that can use a device: all, if neither field is set.
pub struct Reach<'a> {
    pub node: Option<&'a str>,
    pub selector: Option<&'a NodeSelector>,
}

impl Default for Pools {
    fn default() -> Self {
        Self {
            slices: Table::new(|slice| Some(pool_of_slice(slice))),
            by_id: HashMap::new(),
            by_node: Index::default(),
        }
    }
}

impl Pools {
    /// The API lets no slice move to another pool, so `last` names the pool of both states.
    pub fn set(&mut self, last: &ResourceSlice, new: Option<Arc<ResourceSlice>>) {
        let id = pool_of_slice(last);
        self.slices.set(ObjectKey::of(last), new);
        if let Some(old) = self.by_id.remove(&id) {
            old.nodes().into_iter().for_each(|node| self.by_node.remove(node, &id));
        }
        let Some(newest) = self.slices.group(&id).map(|slice| slice.spec.pool.generation).max() else {
            return;
        };
        let slices =
            self.slices.group(&id).filter(|slice| slice.spec.pool.generation == newest).cloned().collect();
        let mut pool = Pool { id: id.clone(), slices, ..Pool::default() };
        pool.flaw = pool.assemble().err();
        pool.nodes().into_iter().for_each(|node| self.by_node.insert(node.to_owned(), id.clone()));
        self.by_id.insert(id, pool);
    }

    /// Ordered by name, but pools whose devices need preparation come last.
    pub fn at(&self, node: &NodeInfo) -> Vec<&Pool> {
        let filed = |name: &str| self.by_node.get(name).map(|id| &self.by_id[id]);
        let selecting = filed(ANY_NODE).filter(|pool| pool.reaches().any(|reach| reach.includes(node)));
        let mut pools: Vec<_> = filed(&node.name).chain(selecting).collect();
        pools.sort_by_key(|pool| (pool.has_binding_conditions, &pool.id));
        pools.dedup_by(|a, b| a.id == b.id);
        pools
    }
}

impl Pool {
    fn assemble(&mut self) -> Result<(), Flaw> {
        if self.slices.iter().any(|slice| slice.spec.pool.resource_slice_count != self.slices.len() as i64) {
            return Err(Flaw::Incomplete);
        }
        let (mut sets, mut counters) = (HashSet::new(), HashMap::new());
        for set in self.slices.iter().flat_map(|slice| slice.spec.shared_counters.iter().flatten()) {
            sets.insert(&set.name).then_some(()).ok_or(Flaw::Invalid)?;
            for (name, counter) in &set.counters {
                counters.insert((&set.name, name), self.counters.len());
                self.counters.push(parse(&counter.value));
            }
        }
        let (mut names, mut offers) = (HashSet::new(), Vec::new());
        for slice in &self.slices {
            for (position, device) in devices(slice).iter().enumerate() {
                names.insert(&device.name).then_some(()).ok_or(Flaw::Invalid)?;
                let consumes = device.consumes_counters.iter().flatten().flat_map(|used| {
                    used.counters.iter().map(|(name, counter)| {
                        Some((*counters.get(&(&used.counter_set, name))?, parse(&counter.value)))
                    })
                });
                offers.push(Offer {
                    id: device_id(&slice.spec.driver, &slice.spec.pool.name, &device.name),
                    slice: slice.clone(),
                    position,
                    consumes: consumes.collect::<Option<_>>().ok_or(Flaw::Invalid)?,
                    verdicts: Verdicts::default(),
                });
            }
        }
        self.has_binding_conditions = offers.iter().any(|offer| offer.device().binding_conditions.is_some());
        self.offers = offers;
        Ok(())
    }

    fn reaches(&self) -> impl Iterator<Item = Reach<'_>> {
        self.slices.iter().flat_map(|slice| {
            let is_per_device = slice.spec.per_device_node_selection == Some(true);
            let each = devices(slice).iter().take_while(move |_| is_per_device).map(Reach::of_device);
            each.chain((!is_per_device).then(|| Reach::of_slice(slice)))
        })
    }

    fn nodes(&self) -> BTreeSet<&str> {
        self.reaches().map(|reach| reach.node.unwrap_or(ANY_NODE)).collect()
    }
}

impl Offer {
    pub fn device(&self) -> &Device {
        &devices(&self.slice)[self.position]
    }

    pub fn is_shared(&self) -> bool {
        self.device().allow_multiple_allocations == Some(true)
    }

    pub fn reach(&self) -> Reach<'_> {
        match self.slice.spec.per_device_node_selection {
            Some(true) => Reach::of_device(self.device()),
            Some(false) | None => Reach::of_slice(&self.slice),
        }
    }

    /// `name` has a domain, which a device may leave out if it is that of its driver.
    pub fn attribute(&self, name: &str) -> Option<&DeviceAttribute> {
        let all = self.device().attributes.as_ref()?;
        all.get(name).or_else(|| all.get(name.strip_prefix(&self.slice.spec.driver)?.strip_prefix('/')?))
    }
}

impl<'a> Reach<'a> {
    pub fn includes(&self, node: &NodeInfo) -> bool {
        self.node.is_none_or(|name| name == node.name) && selects(self.selector, node.candidate())
    }

    fn of_slice(slice: &'a ResourceSlice) -> Self {
        Self { node: slice.spec.node_name.as_deref(), selector: slice.spec.node_selector.as_ref() }
    }

    fn of_device(device: &'a Device) -> Self {
        Self { node: device.node_name.as_deref(), selector: device.node_selector.as_ref() }
    }
}

fn devices(slice: &ResourceSlice) -> &[Device] {
    slice.spec.devices.as_deref().unwrap_or_default()
}
