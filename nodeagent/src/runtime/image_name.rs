//! Checks an image's name, and expands it to the form under which CRI looks it up.
//!
//! Source: the grammar of `github.com/distribution/reference`.

use std::sync::LazyLock;

use regex::Regex;

use crate::pod::registry_auth;

const REPOSITORY_BYTES: usize = 255;

static FULL_NAME: LazyLock<Regex> = LazyLock::new(|| {
    let host = r"[A-Za-z0-9\[][A-Za-z0-9.:\]-]*";
    let component = "[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*";
    let tag = "[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}";
    Regex::new(&format!("^{host}(/{component})+(:{tag})?(@sha256:[0-9a-f]{{64}})?$")).expect("it is valid")
});

pub struct ImageName {
    /// With its registry, as in `docker.io/library/busybox`.
    pub repository: String,
    /// `latest` if the name has neither a tag nor a digest.
    pub tag: Option<String>,
    pub digest: Option<String>,
}

impl ImageName {
    pub fn parse(text: &str) -> Option<Self> {
        let repository = registry_auth::repository(text);
        let version = version(text);
        let is_valid = text.matches('@').count() == version.matches('@').count()
            && repository.len() <= REPOSITORY_BYTES
            && FULL_NAME.is_match(&format!("{repository}{version}"));
        let (tag, digest) = match version.split_once('@') {
            Some((tag, digest)) => (tag.strip_prefix(':'), Some(digest)),
            None => (version.strip_prefix(':').or(Some("latest")), None),
        };
        is_valid.then(|| Self { repository, tag: tag.map(str::to_owned), digest: digest.map(str::to_owned) })
    }

    pub fn with_tag(&self) -> Option<String> {
        self.tag.as_ref().map(|tag| format!("{}:{tag}", self.repository))
    }

    pub fn with_digest(&self, digest: &str) -> String {
        format!("{}@{digest}", self.repository)
    }

    /// The name that CRI looks up. A digest wins over a tag.
    pub fn key(&self) -> String {
        let by_digest = self.digest.as_ref().map(|digest| self.with_digest(digest));
        by_digest.or_else(|| self.with_tag()).expect("a name has a tag or a digest")
    }
}

/// The `:TAG`, the `@DIGEST`, or both.
pub fn version(image: &str) -> &str {
    let last = image.rsplit('/').next().unwrap_or(image);
    last.find([':', '@']).map_or("", |at| &last[at..])
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn key(text: &str) -> Option<String> {
        ImageName::parse(text).map(|name| name.key())
    }

    #[test]
    fn names_are_expanded_as_docker_does() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (text, full) in [
            ("app:3", "docker.io/library/app:3"),
            ("myorg/app", "docker.io/myorg/app:latest"),
            ("index.docker.io/myorg/app:4", "docker.io/myorg/app:4"),
            ("localhost/app:V1", "localhost/app:V1"),
            ("[::1]:5000/a/b__c", "[::1]:5000/a/b__c:latest"),
            (&format!("reg.example/app:1@{digest}"), &format!("reg.example/app@{digest}")),
        ] {
            assert_eq!(key(text).as_deref(), Some(full));
        }
        for text in ["", "App:1", "app:", "app:1:2", "--x.y/app", "a b", "app@sha256:00", "a@b/c", "a/../b"] {
            assert_eq!(key(text), None, "{text}");
        }
    }

    #[test]
    fn a_full_name_stays_as_it_is() {
        let words = ["a", "B", "1", ".", "/", ":", "@", "-", "_", "é", "docker.io", "localhost"];
        let mut random = StdRng::seed_from_u64(1);
        let mut valid = 0;
        for _ in 0..2000 {
            let text: String = (0..4).map(|_| words[random.random_range(0..words.len())]).collect();
            if let Some(full) = key(&text) {
                assert_eq!(key(&full), Some(full), "{text}");
                valid += 1;
            }
        }
        assert!(valid > 20, "{valid}");
    }
}
