//! Delete collection: each selected object, one by one; those that others delete meanwhile are no error.

use std::sync::Arc;

use balsa_schema::error::ApiError;

use super::delete::delete;
use super::list::{ListOptions, Listed, list};
use super::select::Selection;
use crate::pipeline::{Api, Target, Writer};
use crate::request::DeleteOptions;

/// Deletes every selected object. Returns what was selected, as kube-apiserver does.
pub async fn delete_collection(
    api: &Api,
    target: &Target,
    writer: &Writer,
    selection: &Selection,
    options: &DeleteOptions,
) -> Result<Listed, ApiError> {
    let listed = list(api, target, selection, &ListOptions::default()).await?;
    delete_listed(api, target, writer, listed, options).await
}

/// Deletes the objects of one page of a list.
pub(crate) async fn delete_listed(
    api: &Api,
    target: &Target,
    writer: &Writer,
    mut listed: Listed,
    options: &DeleteOptions,
) -> Result<Listed, ApiError> {
    for item in &mut listed.items {
        let one = target.named(&item.namespace, &item.name);
        match delete(api, &one, writer, options).await {
            Ok(deleted) => *item = Arc::clone(&deleted.object),
            Err(error) if one.is_absent(&error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(listed)
}
