//! The optional parts of CRI that a runtime has. A runtime drops fields that it does not know, so the agent asks first.

use balsa_wire::cri as api;

/// containerd before 2.0 reports nothing.
#[derive(Debug, Clone, Default)]
pub struct Features {
    pub handlers: Vec<api::RuntimeHandler>,
    pub supplemental_groups_policy: bool,
}

impl From<api::StatusResponse> for Features {
    fn from(status: api::StatusResponse) -> Self {
        let mut handlers = status.runtime_handlers;
        handlers.sort_by(|a, b| a.name.cmp(&b.name));
        Self {
            handlers,
            supplemental_groups_policy: status.features.is_some_and(|it| it.supplemental_groups_policy),
        }
    }
}

impl Features {
    /// The default handler has the empty name.
    pub(crate) fn of_handler(&self, name: &str) -> api::RuntimeHandlerFeatures {
        self.handlers.iter().find(|it| it.name == name).and_then(|it| it.features).unwrap_or_default()
    }
}

/// Whether the runtime mounts image volumes and their subPaths. CRI has no feature flag for it.
pub(crate) fn mounts_images(version: &api::VersionResponse) -> bool {
    let numbers =
        version.runtime_version.trim_start_matches('v').split('.').map_while(|it| it.parse::<u32>().ok());
    match version.runtime_name.as_str() {
        "containerd" => numbers.ge([2, 2]),
        "cri-o" => numbers.ge([1, 33]),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_mounts_follow_the_version() {
        for (name, version, mounts) in [
            ("containerd", "1.6.20~ds1", false),
            ("containerd", "v2.1.4", false),
            ("containerd", "v2.10.0+unknown", true),
            ("cri-o", "1.33.0", true),
            ("other", "9.9", false),
        ] {
            let told = api::VersionResponse {
                runtime_name: name.into(),
                runtime_version: version.into(),
                ..Default::default()
            };
            assert_eq!(mounts_images(&told), mounts, "{name} {version}");
        }
    }
}
