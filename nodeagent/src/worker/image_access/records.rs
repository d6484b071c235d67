//! Which credentials have pulled which image, and which pulls have no outcome yet. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use balsa_wire::cri::Image;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Grant;
use super::policy::without_version;
use crate::limits;
use crate::pod::registry_auth::repository;

#[derive(Default, Serialize, Deserialize)]
pub struct Records {
    /// By image id. An image without an entry is preloaded, unless an intent covers it.
    pulled: BTreeMap<String, Pulled>,
    intents: Vec<Intent>,
}

#[derive(Default, Serialize, Deserialize)]
struct Pulled {
    /// Each with its repository, oldest first.
    grants: Vec<(String, Grant)>,
    /// The other repositories under which the image was on the node before its first pull. Without them a tenant could
    /// take an imported image from all others, by pulling a copy of it from a private registry.
    preloaded: BTreeSet<String>,
}

/// A pull with a tenant's credentials that is under way, or was interrupted.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Intent {
    reference: String,
    started_seconds: i64,
    /// The images that were on the node before, and so are not its result.
    earlier_ids: BTreeSet<String>,
    /// Alive while the pull is under way.
    #[serde(skip)]
    pull: Weak<()>,
}

/// A pull that is under way.
pub struct Pull {
    repository: String,
    /// The images without a record before the pull.
    preloaded: Vec<Image>,
    alive: Arc<()>,
}

impl Records {
    /// Content that any pod can pull under one name is no secret under another.
    pub fn is_public(&self, image: &Image) -> bool {
        self.pulled
            .get(&image.id)
            .is_some_and(|it| it.grants.iter().any(|(_, grant)| *grant == Grant::AllPods))
    }

    pub fn is_preloaded(&self, name: &str, image: &Image) -> bool {
        match self.pulled.get(&image.id) {
            Some(pulled) => pulled.preloaded.contains(&repository(name)),
            None => !self.intents.iter().any(|intent| intent.covers(image, Some(name))),
        }
    }

    pub fn has_any(&self, name: &str, id: &str, grants: &[Grant]) -> bool {
        let (wanted, known) = (repository(name), self.pulled.get(id).into_iter().flat_map(|it| &it.grants));
        known.filter(|(repository, _)| *repository == wanted).any(|(_, grant)| grants.contains(grant))
    }

    /// Adds grants while there is room. True: the records have changed.
    pub fn extend(&mut self, name: &str, id: &str, grants: &[Grant]) -> bool {
        let pulled =
            self.pulled.get_mut(id).filter(|it| it.grants.len() + grants.len() <= limits::IMAGE_GRANTS);
        pulled.is_some_and(|pulled| pulled.add(&repository(name), grants))
    }

    /// Forgets images that the runtime no longer has, and closes interrupted pulls. Their images get a record without a grant.
    pub fn settle(&mut self, images: &[Image], now: Timestamp) {
        self.pulled.retain(|id, _| images.iter().any(|image| image.id == *id));
        let mut surplus = self.intents.len().saturating_sub(limits::PULL_INTENTS);
        let is_over = |intent: &mut Intent| {
            // The runtime may still finish a pull that its caller has given up.
            let is_old =
                now.as_second() - intent.started_seconds > limits::IMAGE_PULL.as_secs().cast_signed();
            let is_over = intent.pull.strong_count() == 0 && (is_old || surplus > 0);
            surplus = surplus.saturating_sub(is_over.into());
            is_over
        };
        for intent in self.intents.extract_if(.., is_over) {
            for image in images.iter().filter(|image| intent.covers(image, None)) {
                self.pulled.entry(image.id.clone()).or_default();
            }
        }
    }

    /// `images` are those of the runtime. A pull that `is_private` leaves an intent.
    pub fn begin(&mut self, name: &str, mut images: Vec<Image>, is_private: bool, now: Timestamp) -> Pull {
        let (alive, earlier_ids) = (Arc::new(()), images.iter().map(|image| image.id.clone()).collect());
        images.retain(|image| {
            !self.pulled.contains_key(&image.id)
                && !self.intents.iter().any(|intent| intent.covers(image, None))
        });
        if is_private {
            let (reference, started_seconds, pull) =
                (reference(name), now.as_second(), Arc::downgrade(&alive));
            self.intents.push(Intent { reference, started_seconds, earlier_ids, pull });
        }
        Pull { repository: repository(name), preloaded: images, alive }
    }

    /// True: the records have changed.
    pub fn end(&mut self, pull: Pull, pulled: Option<(&str, &[Grant])>) -> bool {
        let own = Arc::downgrade(&pull.alive);
        let had_intent = self.intents.extract_if(.., |intent| intent.pull.ptr_eq(&own)).count() > 0;
        let Some((id, grants)) = pulled else { return had_intent };
        let record = self.pulled.entry(id.to_owned()).or_insert_with(|| {
            let earlier = pull.preloaded.iter().filter(|image| image.id == id);
            let repositories = earlier.flat_map(names).map(repository);
            Pulled {
                grants: Vec::new(),
                preloaded: repositories.filter(|it| *it != pull.repository).collect(),
            }
        });
        record.add(&pull.repository, grants) || had_intent
    }
}

impl Pulled {
    /// The oldest grants make room; their pods pull again.
    fn add(&mut self, repository: &str, grants: &[Grant]) -> bool {
        let all = grants.iter().map(|grant| (repository.to_owned(), grant.clone()));
        let new: Vec<_> = all.filter(|it| !self.grants.contains(it)).collect();
        let is_changed = !new.is_empty();
        self.grants.extend(new);
        self.grants.drain(..self.grants.len().saturating_sub(limits::IMAGE_GRANTS));
        is_changed
    }
}

impl Intent {
    /// Whether the image may be the result of this pull. A pod can name it by its digest or id too.
    fn covers(&self, image: &Image, asked_as: Option<&str>) -> bool {
        !self.earlier_ids.contains(&image.id)
            && names(image).chain(asked_as).any(|it| reference(it) == self.reference)
    }
}

fn names(image: &Image) -> impl Iterator<Item = &str> {
    image.repo_tags.iter().chain(&image.repo_digests).map(String::as_str)
}

/// The full name with the digest, or else with the tag, as runtimes list it.
fn reference(name: &str) -> String {
    let version = name.find('@').map_or(&name[without_version(name).len()..], |at| &name[at..]);
    format!("{}{}", repository(name), if version.is_empty() { ":latest" } else { version })
}
