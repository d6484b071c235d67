//! Finds out whether a runtime injects CDI devices. CRI has no field for that.

use std::collections::HashMap;

use balsa_wire::cri::VersionResponse;
use serde_json::Value;

/// `info` is that of a verbose Status, where containerd shows its configuration.
pub fn is_enabled(version: &VersionResponse, info: &HashMap<String, String>) -> bool {
    let config: Value =
        info.get("config").and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
    let numbers = version.runtime_version.trim_start_matches('v').split('.');
    let numbers: Vec<u32> = numbers.map_while(|number| number.parse().ok()).collect();
    match version.runtime_name.as_str() {
        "containerd" => config["enableCDI"].as_bool().unwrap_or(numbers >= vec![2]),
        "cri-o" => numbers >= vec![1, 28],
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configuration_decides_and_then_the_version() {
        for (name, number, config, expected) in [
            ("containerd", "1.6.20~ds1", "{}", false),
            ("containerd", "v1.7.27", r#"{"enableCDI":true}"#, true),
            ("containerd", "v2.1.0", r#"{"enableCDI":false}"#, false),
            ("containerd", "v2.4.0", "{}", true),
            ("cri-o", "1.36.0", "", true),
            ("other", "9.0", "", false),
        ] {
            let version = VersionResponse {
                runtime_name: name.into(),
                runtime_version: number.into(),
                ..Default::default()
            };
            assert_eq!(
                is_enabled(&version, &[("config".into(), config.into())].into()),
                expected,
                "{number}"
            );
        }
    }
}
