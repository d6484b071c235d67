//! `namespaces/finalize`: the namespace controller lets go. With the last finalizer the namespace goes.

use std::sync::Arc;

use balsa_kinds::meta;
use balsa_schema::error::ApiError;
use serde_json::Value;

use crate::cache::ApiObject;
use crate::pipeline::change::{Aspect, Change};
use crate::pipeline::{Api, Target, Writer};

pub async fn finalize(
    api: &Api,
    target: &Target,
    writer: &Writer,
    namespace: &Value,
) -> Result<Arc<ApiObject>, ApiError> {
    let change = Change::tracked(target, writer, Aspect::Exact);
    let modify = |base: &ApiObject, old: &Value| {
        if let Some(version) = meta::resource_version(namespace)?
            && version != base.revision
        {
            return Err(ApiError::modified(&target.group_resource(), &target.name));
        }
        super::update::check_uid(target, namespace, base)?;
        let mut new = old.clone();
        match namespace["spec"].get("finalizers").filter(|list| list.is_array()) {
            Some(list) => new["spec"]["finalizers"] = list.clone(),
            None => drop(new["spec"].as_object_mut().map(|spec| spec.remove("finalizers"))),
        }
        let errors = target.kind.validate_update(&new, old, &mut Vec::new());
        if errors.is_empty() {
            Ok(new)
        } else {
            Err(ApiError::invalid(&target.group_kind(), &target.name, errors))
        }
    };
    change.commit(api, modify).await
}
