//! A node with the schema that it is of: what every walk over a value carries along.

use serde_json::Value;

use super::Structural;
use super::node::{Fact, NameId, Node, NodeId, Rest};

#[derive(Debug, Clone, Copy)]
pub(in crate::custom) struct Place<'s> {
    pub(super) schema: &'s Structural,
    pub(super) node: &'s Node,
    pub(super) id: NodeId,
}

impl<'s> Place<'s> {
    pub(super) fn at(self, id: NodeId) -> Place<'s> {
        Place { schema: self.schema, node: self.schema.node(id), id }
    }

    pub(super) fn name(self, id: NameId) -> &'s str {
        &self.schema.names[id.0 as usize]
    }

    pub(super) fn fields(self) -> impl Iterator<Item = (&'s str, Place<'s>)> {
        self.node.fields.iter().map(move |(name, id)| (self.name(*name), self.at(*id)))
    }

    /// A declared field.
    pub(super) fn field(self, name: &str) -> Option<Place<'s>> {
        if self.node.fields.is_empty() {
            return None;
        }
        let id = self.schema.names.binary_search_by(|known| known.as_str().cmp(name)).ok()?;
        let id = NameId(id as u32);
        let at = self.node.fields.binary_search_by_key(&id, |(name, _)| *name).ok()?;
        Some(self.at(self.node.fields[at].1))
    }

    /// The schema of members that are no declared fields.
    pub(super) fn each(self) -> Option<Place<'s>> {
        match self.node.rest {
            Rest::Each(id) => Some(self.at(id)),
            Rest::Absent | Rest::Refused | Rest::Free => None,
        }
    }

    /// The schema of a member: its field, or that of all others.
    pub(super) fn member(self, name: &str) -> Option<Place<'s>> {
        self.field(name).or_else(|| self.each())
    }

    /// `additionalProperties: true`: anything may be a member, but nothing is known of what is in it.
    pub(super) fn has_free_members(self) -> bool {
        matches!(self.node.rest, Rest::Free | Rest::Refused)
    }

    pub(super) fn items(self) -> Option<Place<'s>> {
        self.node.items.map(|id| self.at(id))
    }

    pub(super) fn default(self) -> Option<&'s Value> {
        self.node.facts.iter().find_map(|fact| match fact {
            Fact::Default(value) => Some(&**value),
            _ => None,
        })
    }

    /// The keys of a list of type map.
    pub(super) fn list_keys(self) -> Option<&'s [NameId]> {
        self.node.facts.iter().find_map(|fact| match fact {
            Fact::ListMap(keys) => Some(&**keys),
            _ => None,
        })
    }

    pub(super) fn is_set(self) -> bool {
        self.node.facts.contains(&Fact::Set)
    }

    /// Null stands here for "not said".
    pub(super) fn refuses_null(self) -> bool {
        !self.node.nullable
    }
}
