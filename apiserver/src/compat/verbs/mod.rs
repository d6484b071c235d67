//! The released verbs, which return released objects.

pub mod watch;

use std::sync::Arc;

use balsa_schema::error::ApiError;
use serde_json::Value;

use self::list::Listed;
use self::select::Selection;
use super::cache::{CachedObject, Snapshot, convert, convert_all};
use super::writes::Written;
use crate::cache::{Cache, ResourceCache};
use crate::operations;
pub use crate::operations::{binding, eviction, reviews, scale, select};
use crate::pipeline::{Api, Target, Writer};
use crate::request::DeleteOptions;

impl Selection {
    pub fn matches(&self, object: &CachedObject) -> bool {
        self.selects(&object.into())
    }

    pub fn matches_converted(&self, object: &CachedObject) -> bool {
        self.selects_converted(&object.into())
    }
}

pub mod apply {
    use super::*;
    pub use crate::operations::apply::Apply;

    pub async fn apply(
        api: &Api,
        target: &Target,
        writer: &Writer,
        apply: Apply,
    ) -> Result<Written, ApiError> {
        operations::apply::apply(api, target, writer, apply).await.map(Written::from)
    }
}

pub mod component_status {
    use super::*;

    pub async fn get(api: &Api, target: &Target) -> Result<Arc<CachedObject>, ApiError> {
        operations::component_status::get(api, target).await.map(convert)
    }

    pub async fn list(api: &Api, target: &Target, selection: &Selection) -> Result<Listed, ApiError> {
        operations::component_status::list(api, target, selection).await.map(Listed::from)
    }
}

pub mod create {
    use super::*;

    pub async fn create(
        api: &Api,
        target: &Target,
        writer: &Writer,
        object: Value,
    ) -> Result<Arc<CachedObject>, ApiError> {
        operations::create::create(api, target, writer, object).await.map(convert)
    }

    pub async fn make(
        api: &Api,
        target: &Target,
        writer: &Writer,
        object: Value,
        applied: bool,
    ) -> Result<Arc<CachedObject>, ApiError> {
        operations::create::make(api, target, writer, object, applied).await.map(convert)
    }
}

pub mod delete {
    use super::*;
    pub use crate::operations::delete::{DeleteOptions, Preconditions};

    pub struct Deleted {
        pub object: Arc<CachedObject>,
        pub gone: bool,
    }

    pub async fn delete(
        api: &Api,
        target: &Target,
        writer: &Writer,
        options: &DeleteOptions,
    ) -> Result<Deleted, ApiError> {
        let deleted = operations::delete::delete(api, target, writer, options).await?;
        Ok(Deleted { object: convert(deleted.object), gone: deleted.gone })
    }
}

pub mod delete_collection {
    use super::*;

    pub async fn delete_collection(
        api: &Api,
        target: &Target,
        writer: &Writer,
        selection: &Selection,
        options: &DeleteOptions,
    ) -> Result<Listed, ApiError> {
        operations::delete_collection::delete_collection(api, target, writer, selection, options)
            .await
            .map(Listed::from)
    }
}

pub mod finalize {
    use super::*;

    pub async fn finalize(
        api: &Api,
        target: &Target,
        writer: &Writer,
        namespace: &Value,
    ) -> Result<Arc<CachedObject>, ApiError> {
        operations::finalize::finalize(api, target, writer, namespace).await.map(convert)
    }
}

pub mod get {
    use super::*;

    pub async fn get(
        api: &Api,
        target: &Target,
        resource_version: Option<u64>,
    ) -> Result<Arc<CachedObject>, ApiError> {
        operations::get::get(api, target, resource_version).await.map(convert)
    }
}

pub mod list {
    use super::*;
    pub use crate::operations::list::{ListOptions, VersionMatch, caught_up};

    #[derive(Clone)]
    pub struct Listed {
        pub items: Vec<Arc<CachedObject>>,
        pub revision: u64,
        pub continue_token: String,
        pub remaining: Option<u64>,
    }

    impl From<operations::list::Listed> for Listed {
        fn from(listed: operations::list::Listed) -> Self {
            Self {
                items: convert_all(listed.items),
                revision: listed.revision,
                continue_token: listed.continue_token,
                remaining: listed.remaining,
            }
        }
    }

    impl From<Listed> for operations::list::Listed {
        fn from(listed: Listed) -> Self {
            Self {
                items: convert_all(listed.items),
                revision: listed.revision,
                continue_token: listed.continue_token,
                remaining: listed.remaining,
            }
        }
    }

    pub async fn list(
        api: &Api,
        target: &Target,
        selection: &Selection,
        options: &ListOptions,
    ) -> Result<Listed, ApiError> {
        operations::list::list(api, target, selection, options).await.map(Listed::from)
    }

    pub fn present(cache: &Cache, resource: &ResourceCache) -> (Arc<Snapshot>, u64) {
        let (snapshot, revision) = operations::list::present(cache, resource);
        (convert(snapshot), revision)
    }
}

pub mod patch {
    use super::*;
    pub use crate::operations::patch::{Patch, PatchType, apply_to};

    pub async fn patch(
        api: &Api,
        target: &Target,
        writer: &Writer,
        patch: &Patch<'_>,
    ) -> Result<(Arc<CachedObject>, Vec<String>), ApiError> {
        let (object, warnings) = operations::patch::patch(api, target, writer, patch).await?;
        Ok((convert(object), warnings))
    }
}

pub mod update {
    use super::*;
    pub use crate::operations::update::{aspect_of, require_create};

    pub async fn update(
        api: &Api,
        target: &Target,
        writer: &Writer,
        object: Value,
    ) -> Result<Written, ApiError> {
        operations::update::update(api, target, writer, object).await.map(Written::from)
    }

    pub fn check_uid(target: &Target, wanted: &Value, base: &CachedObject) -> Result<(), ApiError> {
        operations::update::check_uid(target, wanted, &base.into())
    }
}
