//! `imagePullCredentialsVerificationPolicy` and `preloadedImagesVerificationAllowlist` of the KubeletConfiguration.

use serde::Deserialize;
use serde_json::Value;

use crate::config_file::typed;

#[derive(Debug, Clone, Default)]
pub struct Policy {
    mode: Mode,
    /// Names without tag and digest, or prefixes that end in `/*`.
    allowlist: Vec<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
enum Mode {
    NeverVerify,
    #[default]
    NeverVerifyPreloadedImages,
    NeverVerifyAllowlistedImages,
    AlwaysVerify,
}

impl Policy {
    pub const MODE: &str = "imagePullCredentialsVerificationPolicy";
    pub const ALLOWLIST: &str = "preloadedImagesVerificationAllowlist";

    pub fn set_mode(&mut self, value: &Value) -> Result<(), String> {
        self.mode = typed(Self::MODE, value)?;
        Ok(())
    }

    pub fn set_allowlist(&mut self, value: &Value) -> Result<(), String> {
        self.allowlist = typed(Self::ALLOWLIST, value)?;
        match self.allowlist.iter().find(|pattern| !is_pattern(pattern)) {
            None => Ok(()),
            Some(wrong) => Err(format!(
                "field {}: {wrong:?} must be an image name without tag and digest, or a registry or path followed by /*",
                Self::ALLOWLIST
            )),
        }
    }

    /// To be called when both fields are set.
    pub fn check(&self) -> Result<(), String> {
        if self.allowlist.is_empty() || self.mode == Mode::NeverVerifyAllowlistedImages {
            return Ok(());
        }
        Err(format!("field {} needs {}: NeverVerifyAllowlistedImages", Self::ALLOWLIST, Self::MODE))
    }

    /// Whether any pod may use the image, however it came to the node. As upstream, it compares the name as it is written.
    pub(super) fn exempts(&self, name: &str) -> bool {
        let name = without_version(name);
        let matches =
            |pattern: &String| pattern.strip_suffix('*').map_or(pattern == name, |it| name.starts_with(it));
        match self.mode {
            Mode::NeverVerify => true,
            Mode::NeverVerifyAllowlistedImages => self.allowlist.iter().any(matches),
            Mode::NeverVerifyPreloadedImages | Mode::AlwaysVerify => false,
        }
    }

    pub(super) fn exempts_preloaded(&self) -> bool {
        self.mode == Mode::NeverVerifyPreloadedImages
    }
}

fn is_pattern(pattern: &str) -> bool {
    let is_plain =
        |text: &str| !text.is_empty() && !text.contains(|it: char| it == '*' || it.is_whitespace());
    match pattern.strip_suffix("/*") {
        Some(prefix) => is_plain(prefix),
        None => is_plain(pattern) && without_version(pattern) == pattern && !pattern.ends_with('/'),
    }
}

/// A colon before the last slash belongs to the registry's port.
pub(super) fn without_version(name: &str) -> &str {
    let name = name.split('@').next().unwrap_or(name);
    name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(name, |(repository, _)| repository)
}
