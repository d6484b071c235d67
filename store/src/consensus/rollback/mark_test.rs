//! The decisions about marks, as tables. All leaders have the id `a`.

use super::*;

fn leader(term: u64) -> LeaderId {
    LeaderId { term, node_id: 0xa }
}

fn entry(term: u64, index: u64) -> LogId {
    LogId { leader_id: leader(term), index }
}

fn mark(text: &str) -> Mark {
    Mark::parse(text).expect("a mark")
}

/// `terms` has one digit for each entry from index 0 on. The entries before a `|` are purged.
fn loss(mark: Mark, vote: u64, terms: &str) -> Option<Loss> {
    let digits = terms.chars().filter_map(|digit| digit.to_digit(10));
    let log: Vec<LogId> = digits.zip(0..).map(|(term, index)| entry(term.into(), index)).collect();
    let purged = terms.find('|').map(|count| log[count - 1]);
    let id_at = |index: u64| log.get(index as usize).copied().filter(|id| Some(*id) >= purged);
    mark.loss(&OwnLog { vote: leader(vote), purged, id_at: &id_at })
}

#[test]
fn only_a_disk_that_went_back_has_a_loss() {
    let lost = |term, index| Some(Loss::Entry(entry(term, index)));
    // The member has acknowledged entry 4 to the leader of term 2, which has committed entry 2.
    let known = mark("2.a/2.a.4/2.a.2");
    for (case, vote, terms, want) in [
        ("unchanged", 2, "11222", None),
        ("further", 3, "1122233", None),
        ("a later leader truncated uncommitted entries", 3, "112", None),
        ("a later leader replaced uncommitted entries", 3, "11233", None),
        ("purged up to the committed entry", 2, "112|22", None),
        ("a snapshot replaced the log", 3, "1123333|", None),
        ("empty", 0, "", lost(2, 2)),
        ("restored from a snapshot", 1, "1|", lost(2, 2)),
        ("an older copy", 2, "11", lost(2, 2)),
        ("a copy that lacks only acknowledged entries", 2, "1122", lost(2, 4)),
        ("an older copy that has voted since", 7, "11", lost(2, 2)),
        ("an older copy that has followed another leader since", 3, "113333", lost(2, 2)),
        ("a copy of a longer log of an earlier term", 2, "11111|1", lost(2, 2)),
    ] {
        assert_eq!(loss(known, vote, terms), want, "{case}");
    }
}

#[test]
fn a_forgotten_vote_is_a_loss() {
    let known = mark("3.a//1.a.1");
    assert_eq!(loss(known, 3, "11"), None);
    assert_eq!(loss(known, 2, "11"), Some(Loss::Vote(leader(3))));
}

#[test]
fn only_the_leader_that_was_answered_commits_a_mark() {
    let known = mark("2.a/2.a.4/");
    assert_eq!(known.with_commit(leader(2), Some(entry(2, 3))), mark("2.a/2.a.4/2.a.3"));
    assert_eq!(known.with_commit(leader(2), Some(entry(2, 9))), mark("2.a/2.a.4/2.a.4"));
    assert_eq!(known.with_commit(leader(2), None), known);
    assert_eq!(known.with_commit(leader(4), Some(entry(4, 9))), known);
}

#[test]
fn a_later_leader_replaces_what_matched_and_keeps_what_was_committed() {
    let earlier = mark("2.a/2.a.9/2.a.5");
    let later = mark("3.a/1.a.1/1.a.1");
    assert_eq!(earlier.merged(later), mark("3.a/1.a.1/2.a.5"));
    assert_eq!(later.merged(earlier), earlier.merged(later));
}

#[test]
fn a_leader_contradicts_only_with_a_log_that_lacks_the_committed_entry() {
    let commitment = Commitment { vote: leader(3), committed: Some(entry(2, 5)) };
    for (case, leader_term, sent, contradicts) in [
        ("the same entry", 3, entry(2, 5), false),
        ("an earlier entry", 3, entry(1, 2), false),
        ("a later entry", 4, entry(4, 6), false),
        ("a deposed leader", 1, entry(1, 7), false),
        ("another entry at its index", 4, entry(4, 5), true),
        ("a later term before it", 4, entry(4, 3), true),
        ("an earlier term after it", 3, entry(1, 7), true),
    ] {
        assert_eq!(commitment.contradicted_by(leader(leader_term), sent).is_some(), contradicts, "{case}");
    }
}

#[test]
fn the_text_is_stable() {
    let known = Mark { leader: leader(12), matched: Some(entry(11, 40)), committed: None };
    assert_eq!(named(0xff, &known), "ff=12.a/11.a.40/");
    assert_eq!(parse_named("ff=12.a/11.a.40//a later field"), Some((0xff, known)));
    for broken in ["", "ff", "ff=12.a", "ff=12.a/11.a.40", "ff=12/11.a.40/", "ff=12.a/11.40/"] {
        assert_eq!(parse_named(broken), None, "{broken}");
    }
}
