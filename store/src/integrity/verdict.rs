//! Judges this member's hash by those of the other voters. Pure.

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict<T> {
    /// A majority has this member's hash.
    Agreed,
    /// A majority has this other hash.
    Outvoted(T),
    /// No hash has a majority, and this voter's differs.
    Disputed(u64),
    /// Too few have answered, and none differs.
    Unknown,
}

/// `own` is `None` if this member could not read its state. `voters` has one item for every voter, also for this member if it
/// votes: its id, and its hash if that is known.
pub(crate) fn judge<T: Copy + PartialEq>(own: Option<T>, voters: &[(u64, Option<T>)]) -> Verdict<T> {
    let known = || voters.iter().filter_map(|(id, hash)| Some((*id, (*hash)?)));
    let has_majority = |hash: &T| known().filter(|(_, other)| other == hash).count() > voters.len() / 2;
    match known().map(|(_, hash)| hash).find(has_majority) {
        Some(hash) if Some(hash) == own => Verdict::Agreed,
        Some(hash) => Verdict::Outvoted(hash),
        None => {
            let differing = known().find(|(_, hash)| own.is_some_and(|own| own != *hash));
            differing.map_or(Verdict::Unknown, |(id, _)| Verdict::Disputed(id))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_of_all_voters_decides() {
        let hash = |letter: char| (letter != '?').then_some(letter);
        for (own, voters, expected) in [
            ('a', "a", Verdict::Agreed),
            ('?', "?", Verdict::Unknown),
            ('a', "ab", Verdict::Disputed(1)),
            ('?', "?b", Verdict::Unknown),
            ('a', "aab", Verdict::Agreed),
            ('a', "abb", Verdict::Outvoted('b')),
            ('?', "?bb", Verdict::Outvoted('b')),
            ('a', "a?b", Verdict::Disputed(2)),
            ('a', "abc", Verdict::Disputed(1)),
            ('a', "a??", Verdict::Unknown),
            ('a', "abb?", Verdict::Disputed(1)),
            ('a', "aabbb", Verdict::Outvoted('b')),
            // A learner.
            ('a', "b", Verdict::Outvoted('b')),
        ] {
            let hashes: Vec<_> = (0..).zip(voters.chars().map(hash)).collect();
            assert_eq!(judge(hash(own), &hashes), expected, "{own} among {voters}");
        }
    }
}
