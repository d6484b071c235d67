//! Makes the IngressClass `balsa` stop being the default when another ingress controller is installed.

use anyhow::Result;
use balsa_client::{Client, ListOptions, Reflector, Scope};
use balsa_ingress::{CONTROLLER, IS_DEFAULT_CLASS};
use k8s_openapi::api::networking::v1::IngressClass;
use tokio_util::sync::CancellationToken;

use crate::host::retry::until_done;

/// Marks a default that Balsa chose. It is removed with the default, so the administrator's later choice stays.
pub const YIELDS: &str = "ingress.balsa.local/yields-default";

pub(super) async fn run(api: &Client) {
    let mut reflector = Reflector::<IngressClass>::new(api.clone(), Scope::default());
    let (classes, mut events) = (reflector.store(), reflector.subscribe());
    tokio::join!(reflector.run(CancellationToken::new()), async {
        while events.recv().await.is_some() {
            if classes.len() > 1 && classes.list().iter().any(|class| yields(class)) {
                until_done("the default IngressClass", || step_aside(api)).await;
            }
        }
    });
}

async fn step_aside(api: &Client) -> Result<()> {
    let classes = api.list::<IngressClass>("", &ListOptions::default()).await?.items;
    if classes.iter().all(is_ours) {
        return Ok(());
    }
    for mut class in classes.into_iter().filter(yields) {
        let annotations = class.metadata.annotations.get_or_insert_default();
        annotations.remove(YIELDS);
        annotations.insert(IS_DEFAULT_CLASS.to_owned(), false.to_string());
        api.update(&class).await?;
        tracing::warn!(
            "another ingress controller is installed, so the class balsa is no longer the default"
        );
    }
    Ok(())
}

fn is_ours(class: &IngressClass) -> bool {
    class.spec.as_ref().is_some_and(|spec| spec.controller.as_deref() == Some(CONTROLLER))
}

fn yields(class: &IngressClass) -> bool {
    let mark = class.metadata.annotations.as_ref().and_then(|all| all.get(YIELDS));
    is_ours(class) && mark.is_some_and(|value| value == "true")
}
