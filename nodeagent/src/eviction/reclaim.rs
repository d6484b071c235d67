//! Frees disk space that no running pod needs.

use std::collections::BTreeSet;

use balsa_proto::cri::{ContainerState, Image};
use tracing::info;

use crate::pod::dispatch::Pods;
use crate::pod::facts;
use crate::pod::worker::Shared;
use crate::runtime::{Result, Runtime};

/// Removes the dead containers and the logs of a pod that has ended for good.
pub async fn ended_pod(shared: &Shared, uid: &str) -> Result<()> {
    for container in shared.runtime.list_containers(Some(uid)).await? {
        if container.state == ContainerState::ContainerExited as i32 {
            shared.runtime.remove_container(&container.id).await?;
        }
    }
    shared.paths.remove_logs(uid);
    Ok(())
}

/// Removes the pulled images that no container uses and no live pod names.
pub async fn unused_images(runtime: &dyn Runtime, pods: &Pods) -> Result<()> {
    // The images are listed first, so that one that is pulled meanwhile stays.
    let images = runtime.list_images().await?;
    let mut used: BTreeSet<String> =
        runtime.list_containers(None).await?.into_iter().map(|it| it.image_ref).collect();
    for pod in pods.values().filter(|pod| !facts::is_terminal(pod)) {
        let volumes =
            facts::spec(pod).volumes.iter().flatten().filter_map(|it| it.image.as_ref()?.reference.clone());
        let names: Vec<String> =
            facts::all_containers(pod).filter_map(|it| it.image.clone()).chain(volumes).collect();
        for name in names {
            used.extend(runtime.image_status(&name).await?.map(|image| image.id));
        }
    }
    for image in images {
        if is_garbage(&image, &used) {
            runtime.remove_image(&image.id).await?;
            info!(names = ?image.repo_tags, bytes = image.size, "an unused image was removed to free disk space");
        }
    }
    Ok(())
}

/// An imported image has no registry digest, and could not be pulled again.
fn is_garbage(image: &Image, used: &BTreeSet<String>) -> bool {
    let is_used = image.repo_digests.iter().chain([&image.id]).any(|name| used.contains(name));
    !is_used && !image.pinned && !image.repo_digests.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn used_pinned_and_imported_images_stay() {
        let pulled = Image { id: "id".into(), repo_digests: vec!["web@digest".into()], ..Image::default() };
        let goes = |image: &Image, used: &str| is_garbage(image, &BTreeSet::from([used.to_owned()]));
        assert!(goes(&pulled, "other") && !goes(&pulled, "id") && !goes(&pulled, "web@digest"));
        assert!(!goes(&Image { pinned: true, ..pulled.clone() }, "other"));
        assert!(!goes(&Image { repo_digests: Vec::new(), ..pulled }, "other"));
    }
}
