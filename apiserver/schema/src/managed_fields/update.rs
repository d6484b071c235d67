//! Bookkeeping of writes that are not applies: create, update, the other patches, subresources.

use balsa_base::blocking::in_place;
use serde_json::{Map, Value};

use super::compare::compare;
use super::entries::{self, Entries, Entry, Id};
use super::ownable::Ownable;
use super::{Manager, ownership, without_bookkeeping};
use crate::measure::is_large;
use crate::{Gvk, Typed};

/// Sets `new`'s managed fields. `new` may carry the client's own list: that counts (kubectl migrates this way),
/// an empty list or `[{}]` resets, a malformed one is ignored. `old` is None for a create.
pub fn update<'k>(kind: impl Into<Gvk<'k>>, old: Option<&Value>, new: &mut Value, manager: &Manager) {
    let kind = kind.into();
    let Some(ty) = kind.typed() else { return };
    if is_large([old, Some(&*new)]) {
        in_place(|| track(kind, ty, old, new, manager))
    } else {
        track(kind, ty, old, new, manager)
    }
}

fn track(kind: Gvk<'_>, ty: Typed<'_>, old: Option<&Value>, new: &mut Value, manager: &Manager) {
    let mut known = known_entries(old, new, manager);
    entries::set(new, None);
    // An object that nobody tracks stays so until it is applied or created anew.
    if !(known.is_empty() && old.is_some()) {
        record(&mut known, old, new, kind, ty, manager);
        entries::cap(&mut known);
    }
    entries::set(new, entries::encode(&known));
}

/// Puts the list of `old` in place of one that a webhook or policy has made unreadable, as that would make every apply fail.
pub fn replace_if_malformed(object: &mut Value, old: Option<&Value>) {
    if entries::decode(entries::of(object)).is_none() {
        entries::set(object, old.and_then(entries::of).cloned());
    }
}

/// Takes back new times if nothing else has changed, so that a write whose changes the server has undone stores nothing.
pub fn keep_times_if_unchanged(new: &mut Value, old: &Value) {
    let is_unchanged = same_but(new, old, &["metadata"])
        && same_but(&new["metadata"], &old["metadata"], &["managedFields", "resourceVersion"]);
    if !is_unchanged || entries::of(new) == entries::of(old) {
        return;
    }
    let timeless = |object: &Value| {
        let mut known = entries::decode(entries::of(object))?;
        known.values_mut().for_each(|entry| entry.time = None);
        Some(known)
    };
    if timeless(new) == timeless(old) {
        entries::set(new, entries::of(old).cloned());
    }
}

fn same_but(one: &Value, other: &Value, ignored: &[&str]) -> bool {
    let counted = |(name, _): &(&String, &Value)| !ignored.contains(&name.as_str());
    let [one, other] = [one, other].map(|object| object.as_object().into_iter().flatten().filter(counted));
    one.eq(other)
}

/// Attributes every change from `old` to `new` to the manager.
pub(super) fn record(
    known: &mut Entries,
    old: Option<&Value>,
    new: &Value,
    kind: Gvk<'_>,
    ty: Typed<'_>,
    manager: &Manager,
) {
    let nothing = Value::Object(Map::new());
    let ownable = Ownable::of(kind, ty, &manager.subresource);
    let change = compare(old.unwrap_or(&nothing), new, ty).within(ownable);
    ownership::take_from_others(known, None, &change);
    let set = without_bookkeeping(change.added.union(&change.modified));
    if !set.is_empty() {
        let entry = Entry { api_version: manager.api_version.clone(), set, time: manager.time() };
        ownership::give(known, Id::of(manager), entry);
    }
}

fn known_entries(old: Option<&Value>, new: &Value, manager: &Manager) -> Entries {
    let live = || old.and_then(|old| entries::decode(entries::of(old))).unwrap_or_default();
    // A subresource's body is not the object: its list is not looked at.
    if !manager.subresource.is_empty() {
        return live();
    }
    let sent = entries::of(new);
    if sent.is_some_and(is_reset) {
        return Entries::new();
    }
    match entries::decode(sent) {
        Some(sent) if !sent.is_empty() => sent,
        Some(_) | None => live(),
    }
}

fn is_reset(list: &Value) -> bool {
    match list.as_array().map(Vec::as_slice) {
        Some([]) => true,
        Some([Value::Object(only)]) => only.is_empty(),
        Some(_) | None => false,
    }
}
