//! `--feature-gates` of kube-apiserver, kube-controller-manager, kube-scheduler and the kubelet, which share one list.

use std::sync::LazyLock;

use super::super::gates::{self, Gate, gate};
use super::features::{states, unmet_dependencies};

static GATES: LazyLock<Vec<Gate>> = LazyLock::new(|| {
    let named = states().map(|(name, state)| match state {
        "locked-on" => gate(name, Some(true), "the feature is locked to true"),
        "locked-off" => gate(name, Some(false), "the feature is locked to false"),
        "on" => gate(name, Some(true), "the feature is always enabled"),
        "absent" => gate(name, Some(false), "Balsa cannot enable this gate; remove it"),
        "default-on" | "default-off" | "kept-on" | "internal" => gate(name, None, ""),
        _ => panic!("gates.txt: {name} has the unknown state {state}"),
    });
    named
        .chain(["AllAlpha", "AllBeta"].map(|name| gate(name, Some(false), "enable each gate by name")))
        .collect()
});

/// For clap. As in stock, gates may name their component, of which there is one: `kube:WatchList=true`.
pub fn parse(text: &str) -> Result<String, String> {
    let bare = |part: &str| part.trim().trim_start_matches("kube:").to_owned();
    let text: Vec<String> = text.split(',').map(bare).collect();
    let text = gates::parse(&text.join(","), &GATES)?;
    let unmet = unmet_dependencies(&text);
    if unmet.is_empty() { Ok(text) } else { Err(unmet.join("; ")) }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn gates_are_taken_at_the_value_that_they_have() {
        assert!(
            parse("SidecarContainers=true,kube:WatchList=true,KMSv1=false,OpportunisticBatching=0").is_ok()
        );
        assert_eq!(
            parse("SidecarContainers=false,KMSv1=true,Nonsense=true,WatchList"),
            Err("SidecarContainers=false is not supported: the feature is locked to true; \
                 KMSv1=true is not supported: Balsa cannot enable this gate; remove it; \
                 unrecognized feature gate: Nonsense; missing bool value for WatchList"
                .to_owned())
        );
    }
}
