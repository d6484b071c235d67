//! Sets of pod numbers, written as the status of a job has them: `0-3,5`.

use std::fmt;

/// Ranges with both ends, in order, with gaps between them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Indexes(Vec<(i32, i32)>);

impl Indexes {
    /// What is no number, or none below `end`, is left out.
    pub fn parse(text: &str, end: i32) -> Self {
        let ranges = text.split(',').filter_map(|part| {
            let (first, last) = part.split_once('-').unwrap_or((part, part));
            let (first, last): (i32, i32) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
            (first <= last && first < end).then(|| (first, last.min(end - 1)))
        });
        Self::default().with(ranges)
    }

    pub fn with(&self, ranges: impl IntoIterator<Item = (i32, i32)>) -> Self {
        let mut all = self.0.clone();
        all.extend(ranges);
        all.sort_unstable();
        let mut joined: Vec<(i32, i32)> = Vec::new();
        for (first, last) in all {
            match joined.last_mut() {
                Some(former) if first <= former.1.saturating_add(1) => former.1 = former.1.max(last),
                _ => joined.push((first, last)),
            }
        }
        Self(joined)
    }

    pub fn with_each(&self, indexes: impl IntoIterator<Item = i32>) -> Self {
        self.with(indexes.into_iter().map(|index| (index, index)))
    }

    pub fn and(&self, other: &Self) -> Self {
        self.with(other.0.iter().copied())
    }

    pub fn has(&self, index: i32) -> bool {
        let at = self.0.partition_point(|(_, last)| *last < index);
        self.0.get(at).is_some_and(|(first, _)| *first <= index)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn len(&self) -> i32 {
        self.0.iter().map(|(first, last)| last - first + 1).sum()
    }

    /// How many numbers both have.
    pub fn shared(&self, other: &Self) -> i32 {
        self.len() + other.len() - self.and(other).len()
    }

    /// The first `count` numbers below `end` that are not in the set.
    pub fn missing(&self, count: usize, end: i32) -> Vec<i32> {
        let (mut found, mut at) = (Vec::new(), 0);
        for &(first, last) in self.0.iter().chain([&(end, end)]) {
            found.extend((at..first.min(end)).take(count - found.len()));
            at = last.saturating_add(1).max(at);
        }
        found
    }
}

impl fmt::Display for Indexes {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, (first, last)) in self.0.iter().enumerate() {
            let comma = if position == 0 { "" } else { "," };
            match last - first {
                0 => write!(out, "{comma}{first}")?,
                1 => write!(out, "{comma}{first},{last}")?,
                _ => write!(out, "{comma}{first}-{last}")?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Indexes;

    #[test]
    fn ranges_are_joined_cut_and_written_as_the_status_has_them() {
        for (text, end, wanted) in [
            ("", 10, ""),
            ("0,1,2,4", 10, "0-2,4"),
            ("4,0-1", 10, "0,1,4"),
            ("3-9,12", 5, "3,4"),
            ("x,1-,2", 5, "2"),
        ] {
            assert_eq!(Indexes::parse(text, end).to_string(), wanted, "{text:?}");
        }
    }

    #[test]
    fn sets_are_compared_number_by_number() {
        let (have, wanted) = (Indexes::parse("0-2,5", 10), Indexes::parse("2-6", 10));
        assert_eq!((have.len(), have.shared(&wanted)), (4, 2));
        assert!(have.has(5) && have.has(0) && !have.has(3) && !have.has(9));
        assert_eq!(have.missing(3, 10), [3, 4, 6]);
        assert_eq!(have.missing(9, 6), [3, 4]);
    }
}
