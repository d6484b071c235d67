//! Collects the warnings that are returned with a response.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::limits;

/// One list per request, shared by all that work on it. Each text is told once, in the order in which it came up.
#[derive(Clone, Debug, Default)]
pub struct Warnings(Arc<Mutex<Vec<String>>>);

/// The warnings that a request had before its first attempt to write.
pub struct Checkpoint<'a> {
    warnings: &'a Warnings,
    count: usize,
}

impl Checkpoint<'_> {
    /// Drops the later ones before a retry: they describe a write that did not happen.
    pub fn restore(&self) {
        self.warnings.0.lock().truncate(self.count);
    }
}

impl Warnings {
    pub fn add(&self, text: &str) {
        let mut texts = self.0.lock();
        if !texts.iter().any(|known| known == text) {
            texts.push(text.to_owned());
        }
    }

    pub fn checkpoint(&self) -> Checkpoint<'_> {
        Checkpoint { warnings: self, count: self.0.lock().len() }
    }

    /// All so far, as many as fit into an answer.
    pub fn take(&self) -> Vec<String> {
        fitting(&std::mem::take(&mut *self.0.lock()))
    }
}

/// Clients refuse answers whose headers are too large: where the texts are too long together each is cut, and what still does
/// not fit is left out.
pub fn fitting(texts: &[String]) -> Vec<String> {
    let length: usize = texts.iter().map(|text| text.chars().count()).sum();
    if length <= limits::WARNINGS_CHARACTERS {
        return texts.to_vec();
    }
    let most = limits::WARNINGS_CHARACTERS / limits::WARNING_CHARACTERS;
    texts.iter().take(most).map(|text| text.chars().take(limits::WARNING_CHARACTERS).collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_is_told_once_and_all_fit_into_headers() {
        let warnings = Warnings::default();
        ["b", "a", "b"].iter().for_each(|text| warnings.add(text));
        assert_eq!(warnings.take(), ["b", "a"]);
        assert!(warnings.take().is_empty());
        (0..100).for_each(|number| warnings.add(&format!("{number:0300}")));
        let lengths: Vec<usize> = warnings.take().iter().map(String::len).collect();
        assert_eq!(lengths, [limits::WARNING_CHARACTERS; 16]);
    }
}
