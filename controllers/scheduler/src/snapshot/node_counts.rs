//! A number for each of some nodes. Decisions read all entries far more often than one changes, so it is a sorted vector.

use crate::facts::NodeId;

/// Holds no zeros.
#[derive(Default)]
pub struct NodeCounts(Vec<(NodeId, i64)>);

impl NodeCounts {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> std::slice::Iter<'_, (NodeId, i64)> {
        self.0.iter()
    }

    pub fn update(&mut self, node: NodeId, change: impl FnOnce(i64) -> i64) {
        let at = self.0.binary_search_by_key(&node, |(node, _)| *node).unwrap_or_else(|at| {
            self.0.insert(at, (node, 0));
            at
        });
        self.0[at].1 = change(self.0[at].1);
        if self.0[at].1 == 0 {
            self.0.remove(at);
        }
    }
}
