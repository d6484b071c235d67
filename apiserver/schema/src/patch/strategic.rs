//! Strategic merge patch: a merge patch that knows which lists are merged element by element, and by which key.
//!
//! In: the object as served and the patch, both JSON. Out: the new object. The strategies come from the schema of
//! the kind; free-form parts merge like a plain merge patch. Source: k8s.io/apimachinery
//! `util/strategicpatch` (behaviour, not code).

use std::collections::HashSet;
use std::mem::discriminant;

use serde_json::{Map, Value};

use super::directives::{
    DELETE_FROM_LIST, Directive, ELEMENT_ORDER, Error, PATCH, RETAIN_KEYS, directive, plain,
};
use super::order::{Identity, Places, arrange};
use crate::error::ApiError;
use crate::types::{PatchStrategy, Typed};
use crate::{Gvk, limits, measure};

type Object = Map<String, Value>;

/// Bytes of the list elements that were merged into more than once. Each repeated key costs the whole element again.
struct Remerged(usize);

pub fn strategic<'k>(kind: impl Into<Gvk<'k>>, old: &Value, patch: &[u8]) -> Result<Value, ApiError> {
    let kind = kind.into();
    let Some(ty) = kind.typed() else {
        return Err(ApiError::unsupported_media_type(&[
            "application/json-patch+json",
            "application/merge-patch+json",
            "application/apply-patch+yaml",
        ]));
    };
    let patch = match serde_json::from_slice(patch) {
        Ok(Value::Object(patch)) => patch,
        Ok(_) | Err(_) => return Err(Error::BadDocument.into()),
    };
    let Value::Object(old) = old.clone() else { return Err(Error::BadDocument.into()) };
    Ok(Value::Object(merge_map(old, patch, Some(ty), &mut Remerged(0))?))
}

/// `ty` is None where the schema ends: in free-form JSON.
fn merge_map(
    mut old: Object,
    mut patch: Object,
    ty: Option<Typed<'_>>,
    work: &mut Remerged,
) -> Result<Object, Error> {
    match directive(&patch)? {
        Some(Directive::Replace) => {
            patch.remove(PATCH);
            return Ok(patch);
        }
        Some(Directive::Delete) => return Ok(Object::new()),
        Some(Directive::Merge) => {
            return Err(Error::UnknownDirective { kind: "merge".into(), map: patch.into() });
        }
        None => {}
    }
    retain_keys(&mut old, &mut patch)?;
    order_elements(&mut old, &mut patch, ty, work)?;
    for (key, value) in patch {
        match key.strip_prefix(DELETE_FROM_LIST) {
            Some(list) => delete_from_list(&mut old, list, value)?,
            None => merge_member(&mut old, key, value, ty, work)?,
        }
    }
    Ok(old)
}

fn merge_member(
    old: &mut Object,
    key: String,
    value: Value,
    ty: Option<Typed<'_>>,
    work: &mut Remerged,
) -> Result<(), Error> {
    let current = old.remove(&key);
    let merged = match (current, value) {
        (_, Value::Null) => return Ok(()),
        (Some(Value::Object(_)), value @ Value::Object(_)) if strategy(ty, &key).is_some_and(is_replace) => {
            Some(value)
        }
        (Some(Value::Object(current)), Value::Object(value)) => {
            Some(Value::Object(merge_map(current, value, ty.and_then(|ty| ty.member(&key)), work)?))
        }
        (Some(Value::Array(current)), Value::Array(value)) => {
            Some(Value::Array(merge_list_member(current, value, &key, ty, work)?))
        }
        (_, mut value) => {
            super::drop_nulls(&mut value);
            plain(value)
        }
    };
    if let Some(merged) = merged {
        old.insert(key, merged);
    }
    Ok(())
}

fn merge_list_member(
    old: Vec<Value>,
    patch: Vec<Value>,
    key: &str,
    ty: Option<Typed<'_>>,
    work: &mut Remerged,
) -> Result<Vec<Value>, Error> {
    match strategy(ty, key) {
        Some(strategy) if strategy.merge => {
            merge_list(old, patch, strategy, key, element_type(ty, key), work)
        }
        Some(_) | None => Ok(patch),
    }
}

fn is_replace(strategy: &PatchStrategy) -> bool {
    !strategy.merge && !strategy.retain_keys
}

fn strategy<'s>(ty: Option<Typed<'s>>, key: &str) -> Option<&'s PatchStrategy> {
    ty?.field(key)?.patch.as_ref()
}

fn element_type<'s>(ty: Option<Typed<'s>>, key: &str) -> Option<Typed<'s>> {
    let list = ty?.member(key)?;
    list.as_list().map(|shape| list.with(shape.element))
}

fn merge_list(
    old: Vec<Value>,
    patch: Vec<Value>,
    strategy: &PatchStrategy,
    name: &str,
    element: Option<Typed<'_>>,
    work: &mut Remerged,
) -> Result<Vec<Value>, Error> {
    let Some(first) = old.first().or(patch.first()) else { return Ok(old) };
    if first.is_array() {
        return Err(Error::ListOfLists);
    }
    if old.iter().chain(&patch).any(|item| discriminant(item) != discriminant(first)) {
        return Err(Error::MixedList);
    }
    if !first.is_object() {
        return Ok(merge_scalars(old, patch));
    }
    let key = strategy.key.as_deref().ok_or_else(|| Error::NoKeyDeclared(name.to_owned()))?;
    let by = Identity(Some(key));
    let (kept, patch) = apply_element_directives(old, patch, key)?;
    let only_key = |item: &Value| Value::from_iter(item.get(key).map(|value| (key, value.clone())));
    let [server, wanted] = [&kept, &patch].map(|items| Vec::from_iter(items.iter().map(only_key)));
    let merged = merge_elements(kept, patch, key, element, work)?;
    if let Some(keyless) = merged.iter().find(|item| item.get(key).is_none()) {
        return Err(no_merge_key(keyless, key));
    }
    Ok(arrange(merged, &wanted, &server, by))
}

fn merge_scalars(old: Vec<Value>, patch: Vec<Value>) -> Vec<Value> {
    let mut seen = HashSet::new();
    let merged = old.iter().chain(&patch).filter(|item| seen.insert(item.to_string())).cloned().collect();
    arrange(merged, &patch, &old, Identity(None))
}

/// Takes out elements with `$patch`: they delete elements of the old list, or replace all of it.
fn apply_element_directives(
    mut old: Vec<Value>,
    patch: Vec<Value>,
    key: &str,
) -> Result<(Vec<Value>, Vec<Value>), Error> {
    let mut rest = Vec::with_capacity(patch.len());
    let mut deleted = HashSet::new();
    let mut replace = false;
    for item in patch {
        let Value::Object(map) = &item else {
            rest.push(item);
            continue;
        };
        match directive(map)? {
            None => rest.push(item),
            Some(Directive::Replace) => replace = true,
            Some(Directive::Merge) => return Err(Error::MergeInList),
            Some(Directive::Delete) => {
                let wanted = map.get(key).ok_or_else(|| no_merge_key(&item, key))?;
                deleted.insert(wanted.to_string());
            }
        }
    }
    if !deleted.is_empty() {
        old.retain(|one| one.get(key).is_none_or(|value| !deleted.contains(&value.to_string())));
    }
    if replace { Ok((rest, Vec::new())) } else { Ok((old, rest)) }
}

fn merge_elements(
    mut old: Vec<Value>,
    patch: Vec<Value>,
    key: &str,
    element: Option<Typed<'_>>,
    work: &mut Remerged,
) -> Result<Vec<Value>, Error> {
    let mut places = Places::of(&old, Identity(Some(key)));
    let mut merged = HashSet::new();
    for item in patch {
        if item.get(key).is_none() {
            return Err(no_merge_key(&item, key));
        }
        match places.find(&item) {
            Some(at) => {
                if !merged.insert(at) {
                    work.0 += measure::json_bytes(&old[at]);
                    if work.0 > limits::PATCH_REMERGED_BYTES {
                        return Err(Error::RepeatedKeys(key.to_owned()));
                    }
                }
                let (Value::Object(current), Value::Object(item)) = (old[at].take(), item) else {
                    return Err(Error::BadDocument);
                };
                old[at] = Value::Object(merge_map(current, item, element, work)?);
            }
            None => {
                places.add(&item, old.len());
                old.push(item);
            }
        }
    }
    Ok(old)
}

fn no_merge_key(item: &Value, key: &str) -> Error {
    Error::NoMergeKey { map: item.clone(), key: key.to_owned() }
}

fn delete_from_list(old: &mut Object, list: &str, unwanted: Value) -> Result<(), Error> {
    let Value::Array(unwanted) = unwanted else { return Err(Error::BadPrimitiveList) };
    if let Some(Value::Array(items)) = old.get_mut(list) {
        let unwanted: HashSet<String> = unwanted.iter().map(Value::to_string).collect();
        items.retain(|item| !unwanted.contains(&item.to_string()));
    }
    Ok(())
}

/// `$retainKeys`: members of the old object that are not listed go.
fn retain_keys(old: &mut Object, patch: &mut Object) -> Result<(), Error> {
    let Some(keys) = patch.remove(RETAIN_KEYS) else { return Ok(()) };
    let keys: HashSet<String> = serde_json::from_value(keys).map_err(|_| Error::BadRetainKeys)?;
    let mut set = patch.iter().filter(|(key, value)| !value.is_null() && !key.starts_with('$'));
    if set.any(|(key, _)| !keys.contains(key)) {
        return Err(Error::BadRetainKeys);
    }
    old.retain(|key, _| keys.contains(key));
    Ok(())
}

/// `$setElementOrder/<list>`: merges the list now and puts it into the order; the list leaves the patch.
fn order_elements(
    old: &mut Object,
    patch: &mut Object,
    ty: Option<Typed<'_>>,
    work: &mut Remerged,
) -> Result<(), Error> {
    let orders: Vec<String> = patch.keys().filter(|key| key.starts_with(ELEMENT_ORDER)).cloned().collect();
    for directive in orders {
        let Some(Value::Array(order)) = patch.remove(&directive) else { return Err(Error::BadElementOrder) };
        let name = &directive[ELEMENT_ORDER.len()..];
        if let Some(unwanted) = patch.remove(&format!("{DELETE_FROM_LIST}{name}")) {
            delete_from_list(old, name, unwanted)?;
        }
        let by = Identity(strategy(ty, name).and_then(|strategy| strategy.key.as_deref()));
        let additions = match patch.remove(name) {
            Some(Value::Array(items)) => Some(items),
            Some(other) => {
                // Not a list (null deletes it): the order has no say.
                patch.insert(name.to_owned(), other);
                continue;
            }
            None => None,
        };
        check_order(additions.as_deref().unwrap_or_default(), &order, by)?;
        let merged = match (old.remove(name), additions) {
            (Some(Value::Array(current)), Some(additions)) => {
                let server = current.clone();
                arrange(merge_list_member(current, additions, name, ty, work)?, &order, &server, by)
            }
            (Some(Value::Array(current)), None) => arrange(current.clone(), &order, &current, by),
            (_, Some(additions)) => match plain(Value::Array(additions)) {
                Some(Value::Array(items)) => arrange(items, &order, &[], by),
                _ => continue,
            },
            (_, None) => continue,
        };
        old.insert(name.to_owned(), Value::Array(merged));
    }
    Ok(())
}

/// The elements of the patch must stand in the order list, in its order. Deletions need not.
fn check_order(patch: &[Value], order: &[Value], by: Identity<'_>) -> Result<(), Error> {
    let mut rest = order.iter();
    let mut items = patch.iter().filter(|item| item.get(PATCH).is_none());
    if !items.all(|item| rest.any(|one| by.same(one, item))) {
        let patch = Value::Array(patch.to_vec());
        return Err(Error::OrderMismatch { patch, order: Value::Array(order.to_vec()) });
    }
    Ok(())
}
