//! Writes that start from an outdated cache, and so are tried twice.

use balsa_schema::FieldValidation;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::cost_test::target;
use super::create::create;
use super::patch::{Patch, PatchType, patch};
use crate::cache::Reflector;
use crate::pipeline::Writer;
use crate::storage::fake::FakeEtcd;

#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_on_an_outdated_object_leaves_no_warning() {
    let directory = tempfile::tempdir().unwrap();
    let api = crate::without_store::api_on(directory.path(), (FakeEtcd::start().await)());
    let stop = CancellationToken::new();
    let reflector = tokio::spawn(Reflector::new(api.cache.clone(), api.store.clone()).run(stop.clone()));
    for (path, kind) in [("", "Namespace"), ("/a/serviceaccounts", "ServiceAccount")] {
        let object = json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}});
        create(&api, &target(path), &Writer::apiserver(), object).await.unwrap();
        api.catch_up(&target("")).await.unwrap();
    }
    stop.cancel();
    reflector.await.unwrap();

    // Only the write that adds this annotation gets a warning.
    let annotate = async |dry_run| {
        let body = br#"{"metadata": {"annotations": {"kubernetes.io/enforce-mountable-secrets": "true"}}}"#;
        let wish = Patch { patch_type: PatchType::Merge, body, validation: FieldValidation::Strict };
        let writer = Writer { dry_run, ..Writer::apiserver() };
        writer.warnings.add("about the request");
        patch(&api, &target("/a/serviceaccounts/a"), &writer, &wish).await.unwrap();
        writer.warnings.take()
    };
    assert_eq!(annotate(false).await.len(), 2);
    // A write learns of the newer state from its guard, and a dry run from a read.
    for dry_run in [false, true] {
        assert_eq!(annotate(dry_run).await, ["about the request"], "dry run: {dry_run}");
    }
}
