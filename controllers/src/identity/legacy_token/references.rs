//! Lists the Secrets that a pod names.

use k8s_openapi::api::core::v1::{Pod, Volume};

pub fn secret_names(pod: &Pod) -> Vec<&String> {
    let Some(spec) = &pod.spec else { return Vec::new() };
    let mut names: Vec<_> = spec.image_pull_secrets.iter().flatten().map(|secret| &secret.name).collect();
    let regular = spec
        .containers
        .iter()
        .chain(spec.init_containers.iter().flatten())
        .map(|one| (&one.env, &one.env_from));
    let ephemeral = spec.ephemeral_containers.iter().flatten().map(|one| (&one.env, &one.env_from));
    for (variables, sources) in regular.chain(ephemeral) {
        let keys = variables
            .iter()
            .flatten()
            .filter_map(|variable| variable.value_from.as_ref()?.secret_key_ref.as_ref());
        names.extend(keys.map(|key| &key.name));
        names.extend(sources.iter().flatten().filter_map(|source| Some(&source.secret_ref.as_ref()?.name)));
    }
    names.extend(spec.volumes.iter().flatten().flat_map(in_volume));
    names
}

fn in_volume(volume: &Volume) -> impl Iterator<Item = &String> {
    let credentials = [
        volume.cephfs.as_ref().map(|source| &source.secret_ref),
        volume.cinder.as_ref().map(|source| &source.secret_ref),
        volume.csi.as_ref().map(|source| &source.node_publish_secret_ref),
        volume.flex_volume.as_ref().map(|source| &source.secret_ref),
        volume.iscsi.as_ref().map(|source| &source.secret_ref),
        volume.rbd.as_ref().map(|source| &source.secret_ref),
        volume.storageos.as_ref().map(|source| &source.secret_ref),
    ];
    let projections = volume.projected.iter().flat_map(|projected| projected.sources.iter().flatten());
    projections
        .filter_map(|projection| Some(&projection.secret.as_ref()?.name))
        .chain(credentials.into_iter().flatten().flatten().map(|secret| &secret.name))
        .chain(volume.secret.as_ref().and_then(|source| source.secret_name.as_ref()))
        .chain(volume.azure_file.as_ref().map(|source| &source.secret_name))
        .chain(volume.scale_io.as_ref().map(|source| &source.secret_ref.name))
}
