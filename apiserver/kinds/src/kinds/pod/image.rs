//! The default pull policy of an image, which depends on the tag in its reference.

use std::sync::LazyLock;

use regex::Regex;

/// The longest repository path, without its registry.
const PATH_BYTES: usize = 255;
/// References with the tag `latest` or none, in the grammar of the OCI distribution project.
static LATEST: LazyLock<Regex> = LazyLock::new(|| {
    let label = "[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?";
    let registry = format!(r"(?:{label}(?:\.{label})*|\[[a-fA-F0-9:]+\])(?::[0-9]+)?");
    let component = "[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*";
    let digest = "sha256:[a-f0-9]{64}|sha384:[a-f0-9]{96}|sha512:[a-f0-9]{128}";
    Regex::new(&format!("^(?:{registry}/)?{component}(?:/{component})*(?::latest(?:@(?:{digest}))?)?$"))
        .expect("a valid pattern")
});

/// An image with the tag `latest`, or with neither tag nor digest, is pulled every time. A malformed reference has no tag.
pub(super) fn pull_policy(image: &str) -> &'static str {
    if is_latest(image) { "Always" } else { "IfNotPresent" }
}

fn is_latest(image: &str) -> bool {
    let is_id = image.len() == 64 && image.bytes().all(|byte| byte.is_ascii_hexdigit());
    let name = image.split_once('@').map_or(image, |(name, _)| name).trim_end_matches(":latest");
    let path_bytes = match name.split_once('/') {
        None => "library/".len() + name.len(),
        Some((first, path)) if first == "localhost" || first.contains(['.', ':']) => path.len(),
        Some(_) => name.len(),
    };
    !is_id && path_bytes <= PATH_BYTES && LATEST.is_match(image)
}

#[cfg(test)]
mod tests {
    use super::pull_policy;

    #[test]
    fn pull_policy_follows_the_tag() {
        let digest = format!("@sha256:{}", "a".repeat(64));
        for image in
            ["busybox", "busybox:latest", "registry:5000/busybox", &format!("busybox:latest{digest}")]
        {
            assert_eq!(pull_policy(image), "Always", "{image}");
        }
        for image in
            ["busybox:1.36", "registry:5000/busybox:1", &format!("busybox{digest}"), "", "Busybox", "a b"]
        {
            assert_eq!(pull_policy(image), "IfNotPresent", "{image}");
        }
    }
}
