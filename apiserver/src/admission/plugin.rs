//! The plugins by their stock names: which run, and why others of the stock server cannot be asked for.

use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PluginName {
    AlwaysPullImages,
    CertificateApproval,
    CertificateSigning,
    CertificateSubjectRestriction,
    ClusterTrustBundleAttest,
    DefaultIngressClass,
    DefaultStorageClass,
    DefaultTolerationSeconds,
    DenyServiceExternalIPs,
    ExtendedResourceToleration,
    JobValidation,
    LimitPodHardAntiAffinityTopology,
    LimitRanger,
    MutatingAdmissionPolicy,
    MutatingAdmissionWebhook,
    NamespaceLifecycle,
    NodeDeclaredFeatureValidator,
    NodeRestriction,
    PersistentVolumeClaimResize,
    PodGroupProtection,
    PodGroupWorkloadExists,
    PodResizeValidator,
    PodSecurity,
    PodTopologyLabels,
    Priority,
    ResourceQuota,
    RuntimeClass,
    ServiceAccount,
    StorageObjectInUseProtection,
    TaintNodesByCondition,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionWebhook,
}

use PluginName::*;

/// With the name, and whether it runs unless it is disabled. As in the stock server, but for `NodeRestriction`, which goes
/// with the authorizer for nodes.
const PLUGINS: &[(PluginName, &str, bool)] = &[
    (AlwaysPullImages, "AlwaysPullImages", false),
    (CertificateApproval, "CertificateApproval", true),
    (CertificateSigning, "CertificateSigning", true),
    (CertificateSubjectRestriction, "CertificateSubjectRestriction", true),
    (ClusterTrustBundleAttest, "ClusterTrustBundleAttest", true),
    (DefaultIngressClass, "DefaultIngressClass", true),
    (DefaultStorageClass, "DefaultStorageClass", true),
    (DefaultTolerationSeconds, "DefaultTolerationSeconds", true),
    (DenyServiceExternalIPs, "DenyServiceExternalIPs", false),
    (ExtendedResourceToleration, "ExtendedResourceToleration", false),
    (JobValidation, "JobValidation", true),
    (LimitPodHardAntiAffinityTopology, "LimitPodHardAntiAffinityTopology", false),
    (LimitRanger, "LimitRanger", true),
    (MutatingAdmissionPolicy, "MutatingAdmissionPolicy", true),
    (MutatingAdmissionWebhook, "MutatingAdmissionWebhook", true),
    (NamespaceLifecycle, "NamespaceLifecycle", true),
    (NodeDeclaredFeatureValidator, "NodeDeclaredFeatureValidator", true),
    (NodeRestriction, "NodeRestriction", true),
    (PersistentVolumeClaimResize, "PersistentVolumeClaimResize", true),
    (PodGroupProtection, "PodGroupProtection", true),
    (PodGroupWorkloadExists, "PodGroupWorkloadExists", true),
    (PodResizeValidator, "PodResizeValidator", true),
    (PodSecurity, "PodSecurity", true),
    (PodTopologyLabels, "PodTopologyLabels", true),
    (Priority, "Priority", true),
    (ResourceQuota, "ResourceQuota", true),
    (RuntimeClass, "RuntimeClass", true),
    (ServiceAccount, "ServiceAccount", true),
    (StorageObjectInUseProtection, "StorageObjectInUseProtection", true),
    (TaintNodesByCondition, "TaintNodesByCondition", true),
    (ValidatingAdmissionPolicy, "ValidatingAdmissionPolicy", true),
    (ValidatingAdmissionWebhook, "ValidatingAdmissionWebhook", true),
];

/// Names of the stock server that nothing here answers to. To disable one of them is no mistake.
const ABSENT: &[(&str, &str)] = &[
    ("AlwaysAdmit", "it does nothing: leave it out"),
    ("AlwaysDeny", "the server could not even make its own objects"),
    ("EventRateLimit", "events are not limited"),
    ("ImagePolicyWebhook", "a ValidatingWebhookConfiguration for pods does the same"),
    ("NamespaceAutoProvision", "namespaces are made by those who may create them"),
    ("NamespaceExists", "NamespaceLifecycle checks the same"),
    ("OwnerReferencesPermissionEnforcement", "it is not there yet"),
    ("PodNodeSelector", "it is not there yet"),
    ("PodTolerationRestriction", "it is not there yet"),
];

/// Those that run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plugins(BTreeSet<PluginName>);

impl Default for Plugins {
    fn default() -> Plugins {
        Plugins(PLUGINS.iter().filter(|(_, _, runs)| *runs).map(|(plugin, _, _)| *plugin).collect())
    }
}

impl Plugins {
    pub(super) fn has(&self, plugin: PluginName) -> bool {
        self.0.contains(&plugin)
    }

    /// The default ones, with these and without those. All complaints go to `refusals`.
    pub fn chosen(enable: &[String], disable: &[String], refusals: &mut Vec<String>) -> Plugins {
        let mut chosen = Plugins::default();
        for name in enable {
            match (find(name), ABSENT.iter().find(|(absent, _)| absent == name)) {
                (Some(plugin), _) => {
                    chosen.0.insert(plugin);
                }
                (None, Some((_, why))) => {
                    refusals.push(format!("--enable-admission-plugins: {name} cannot be enabled: {why}"));
                }
                (None, None) => {
                    refusals.push(format!("enable-admission-plugins plugin {name:?} is unknown"));
                }
            }
        }
        for name in disable {
            if enable.contains(name) {
                refusals.push(format!(
                    "[{name}] in enable-admission-plugins and disable-admission-plugins overlapped"
                ));
            }
            match find(name) {
                Some(plugin) => {
                    chosen.0.remove(&plugin);
                }
                None if is_known(name) => {}
                None => refusals.push(format!("disable-admission-plugins plugin {name:?} is unknown")),
            }
        }
        chosen
    }
}

fn find(name: &str) -> Option<PluginName> {
    PLUGINS.iter().find(|(_, known, _)| *known == name).map(|(plugin, _, _)| *plugin)
}

/// Whether the stock server has a plugin of that name.
pub(super) fn is_known(name: &str) -> bool {
    find(name).is_some() || ABSENT.iter().any(|(absent, _)| *absent == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_names_that_cannot_be_had_are_refused_at_once() {
        let choose = |enable: &str, disable: &str| {
            let names = |list: &str| list.split_terminator(',').map(str::to_owned).collect::<Vec<_>>();
            let mut refusals = Vec::new();
            (Plugins::chosen(&names(enable), &names(disable), &mut refusals), refusals)
        };
        assert_eq!(choose("", ""), (Plugins::default(), vec![]));
        let (plugins, refusals) =
            choose("NodeRestriction,AlwaysPullImages", "PodSecurity,MutatingAdmissionWebhook");
        assert_eq!(refusals, Vec::<String>::new());
        assert!(plugins.has(AlwaysPullImages) && !plugins.has(PodSecurity) && plugins.has(ResourceQuota));
        assert!(plugins.has(PodResizeValidator));
        assert!(!choose("", "PodResizeValidator").0.has(PodResizeValidator));
        let (_, refusals) = choose("Priority,ImagePolicyWebhook,Typo", "Priority,Other");
        assert_eq!(
            refusals,
            [
                "--enable-admission-plugins: ImagePolicyWebhook cannot be enabled: a ValidatingWebhookConfiguration for pods does the same",
                "enable-admission-plugins plugin \"Typo\" is unknown",
                "[Priority] in enable-admission-plugins and disable-admission-plugins overlapped",
                "disable-admission-plugins plugin \"Other\" is unknown",
            ]
        );
    }
}
