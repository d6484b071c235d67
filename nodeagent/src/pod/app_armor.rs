//! Chooses a container's AppArmor profile: its own field, then its deprecated annotation, then the pod's field.

use balsa_wire::cri::SecurityProfile;
use balsa_wire::cri::security_profile::ProfileType;
use k8s_openapi::api::core::v1::{AppArmorProfile, Container, Pod};

use crate::pod::facts;

pub fn profile(pod: &Pod, container: &Container) -> Option<SecurityProfile> {
    let own = container.security_context.as_ref().and_then(|it| it.app_armor_profile.as_ref());
    let of_pod = facts::spec(pod).security_context.as_ref().and_then(|it| it.app_armor_profile.as_ref());
    let (kind, name) =
        own.map(of_field).or_else(|| annotated(pod, &container.name)).or(of_pod.map(of_field))?;
    Some(SecurityProfile { profile_type: kind as i32, localhost_ref: name.to_owned() })
}

pub fn is_required(pod: &Pod) -> bool {
    facts::all_containers(pod)
        .filter_map(|it| profile(pod, it))
        .any(|it| it.profile_type() != ProfileType::Unconfined)
}

fn of_field(profile: &AppArmorProfile) -> (ProfileType, &str) {
    match profile.type_.as_str() {
        "RuntimeDefault" => (ProfileType::RuntimeDefault, ""),
        "Localhost" => (ProfileType::Localhost, profile.localhost_profile.as_deref().unwrap_or_default()),
        _ => (ProfileType::Unconfined, ""),
    }
}

fn annotated<'a>(pod: &'a Pod, container: &str) -> Option<(ProfileType, &'a str)> {
    match facts::annotation(pod, &format!("container.apparmor.security.beta.kubernetes.io/{container}"))? {
        "runtime/default" => Some((ProfileType::RuntimeDefault, "")),
        "unconfined" => Some((ProfileType::Unconfined, "")),
        other => Some((ProfileType::Localhost, other.strip_prefix("localhost/")?)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn the_annotation_ranks_between_the_fields() {
        let context = |name| json!({ "appArmorProfile": { "type": "Localhost", "localhostProfile": name } });
        let key = |name| format!("container.apparmor.security.beta.kubernetes.io/{name}");
        let pod: Pod = from_value(json!({
            "metadata": { "annotations": { key("a"): "unconfined", key("b"): "localhost/noted" } },
            "spec": { "securityContext": context("pod"),
                      "containers": [{ "name": "a", "securityContext": context("own") }, { "name": "b" }, { "name": "c" }] },
        })).unwrap();
        let names: Vec<_> =
            facts::all_containers(&pod).map(|it| profile(&pod, it).unwrap().localhost_ref).collect();
        assert_eq!(names, ["own", "noted", "pod"]);
        assert!(is_required(&pod));
    }
}
