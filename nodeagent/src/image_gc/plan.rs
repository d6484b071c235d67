//! Chooses the images to remove. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use balsa_wire::cri::Image;

#[derive(Debug, Clone, Copy)]
pub struct Policy {
    /// Collection starts at this use of the disk; 100 turns it off.
    pub high_percent: u8,
    pub low_percent: u8,
    /// Both ages count from the last use.
    pub minimum_age: Duration,
    pub maximum_age: Option<Duration>,
}

/// The images that containers and pods need.
#[derive(Default)]
pub struct Needed {
    /// Ids and digests.
    pub names: BTreeSet<String>,
    /// The images that volumes name now. A volume may still show an older image of the same repository.
    pub of_volumes: Vec<Image>,
}

impl Default for Policy {
    fn default() -> Self {
        Self { high_percent: 85, low_percent: 80, minimum_age: Duration::from_secs(120), maximum_age: None }
    }
}

impl Policy {
    pub fn check(&self) -> Result<(), String> {
        let Self { high_percent: high, low_percent: low, .. } = *self;
        if high > 100 || low >= high {
            return Err(format!(
                "imageGCHighThresholdPercent ({high}) must be above imageGCLowThresholdPercent ({low}) and at most 100"
            ));
        }
        if self.maximum_age.is_some_and(|age| age <= self.minimum_age) {
            return Err("imageMaximumGCAge must be longer than imageMinimumGCAge".to_owned());
        }
        Ok(())
    }

    pub(super) fn bytes_to_free(&self, available: u64, total: u64) -> u64 {
        let (used, part) = (total.saturating_sub(available), |percent| total / 100 * u64::from(percent));
        let is_full = self.high_percent < 100 && used >= part(self.high_percent);
        if is_full { used.saturating_sub(part(self.low_percent)) } else { 0 }
    }

    /// `unused` has the time since each image's last use. The longest unused go first.
    pub(super) fn garbage(&self, mut unused: Vec<(Image, Duration)>, mut bytes: u64) -> Vec<Image> {
        unused.sort_by_key(|(_, age)| std::cmp::Reverse(*age));
        let going = unused.into_iter().take_while(|(image, age)| {
            let is_wanted = bytes > 0 || self.maximum_age.is_some_and(|most| *age > most);
            bytes = bytes.saturating_sub(image.size);
            is_wanted && *age >= self.minimum_age
        });
        going.map(|(image, _)| image).collect()
    }
}

impl Needed {
    pub fn has(&self, image: &Image) -> bool {
        let is_mounted = |volume: &Image| {
            volume.id == image.id
                || repositories(volume).any(|name| repositories(image).any(|own| own == name))
        };
        image.pinned
            || image.repo_digests.iter().chain([&image.id]).any(|name| self.names.contains(name))
            || self.of_volumes.iter().any(is_mounted)
    }
}

fn repositories(image: &Image) -> impl Iterator<Item = &str> {
    image.repo_digests.iter().filter_map(|name| name.split('@').next())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn image(id: &str, digest: &str) -> Image {
        Image { id: id.into(), repo_digests: vec![digest.into()], size: 50, ..Image::default() }
    }

    #[test]
    fn used_pinned_and_mounted_images_are_needed() {
        let needed =
            Needed { names: ["a".into(), "web@2".into()].into(), of_volumes: vec![image("new", "data@2")] };
        let pinned = Image { pinned: true, ..image("c", "web@3") };
        let images =
            [image("a", "web@1"), image("b", "web@2"), image("old", "data@1"), pinned, image("c", "web@3")];
        assert_eq!(images.map(|it| needed.has(&it)), [true, true, true, true, false]);
    }

    #[test]
    fn the_oldest_go_until_the_low_threshold_is_reached() {
        let usual = Policy::default();
        for (policy, available, gone) in [
            (usual, 151, ""),
            (usual, 150, "day"),
            (usual, 149, "day hour"),
            (usual, 0, "day hour"),
            (Policy { high_percent: 100, ..usual }, 0, ""),
            (Policy { maximum_age: Some(Duration::from_hours(2)), ..usual }, 1000, "day"),
        ] {
            let unused = [("hour", 60), ("new", 1), ("day", 1440)]
                .map(|(id, age)| (image(id, ""), Duration::from_mins(age)));
            let garbage = policy.garbage(unused.into(), policy.bytes_to_free(available, 1000));
            assert_eq!(
                garbage.into_iter().map(|it| it.id).collect::<Vec<_>>().join(" "),
                gone,
                "{available}"
            );
        }
    }
}
