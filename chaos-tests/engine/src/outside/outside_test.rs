//! Small histories with known verdicts, and the check of collections beside a full search.

use super::judge;
use crate::properties::search::{Found, Interval, search};

/// Each operation is `START END OP VALUE RESULT`.
fn verdict(history: &str) -> String {
    let line = |operation: &str| {
        let [start, end, op, value, result] = operation.split_whitespace().collect::<Vec<_>>()[..] else {
            panic!("{operation}")
        };
        format!(
            "{{\"start\":{start},\"end\":{end},\"op\":\"{op}\",\"value\":{value},\"result\":\"{result}\"}}\r\n"
        )
    };
    judge(&String::from_iter(history.split_terminator(';').map(line)))
        .map_or_else(|error| format!("{error:#}"), |(_, verdict)| verdict.text())
}

#[test]
fn anomalies_and_mistakes_are_named() {
    for (history, expected) in [
        ("0 1 write 1 ok; 2 3 read \"1\" ok", "OK"),
        ("0 1 write 1 ok; 1 3 read null ok", "OK"),
        ("0 1 write 1 ok; 2 3 read null ok", "VIOLATED"),
        ("0 1 write 1 ok; 2 3 write 2 unknown; 4 5 read 1 ok; 6 7 read 2 ok", "OK"),
        ("0 1 write 1 ok; 2 3 write 2 fail; 6 7 read 2 ok", "VIOLATED"),
        ("0 5 cas 1 ok; 0 5 cas 2 ok", "VIOLATED"),
        ("0 1 add 1 ok; 2 3 read [] ok", "lacks a write"),
        ("0 1 append 1 ok; 2 3 read [1,1] ok", "twice"),
        ("0 1 write 1 unknown; 2 3 read null ok", "UNDECIDED"),
        ("0 1 add 1 ok; 2 3 add 1 ok", "use unique values"),
        ("0 1 add 1 ok; 2 3 write 2 ok", "several types"),
        ("0 1 add 1 ok; 3 2 read [] ok", "line 2: `end` is before"),
        ("", "no operations"),
    ] {
        assert!(verdict(history).contains(expected), "{history}: {}", verdict(history));
    }
}

#[test]
fn collections_get_the_verdict_of_a_full_search() {
    const READS: [&[usize]; 8] = [&[], &[0], &[1], &[0, 1], &[1, 0], &[0, 2], &[0, 1, 2], &[2, 0, 1]];
    let (mut seed, mut valid) = (31_u64, 0);
    let mut random = |below: u64| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (seed >> 33) % below
    };
    for op in ["append", "add"].repeat(3000) {
        // Operations 0 to 2 write their number, and 2 has no known outcome. The other two read.
        let (reads, mut text, mut intervals) =
            ([(); 5].map(|()| READS[random(8) as usize]), String::new(), Vec::new());
        for (number, read) in reads.iter().enumerate() {
            let start = random(8) * 2;
            let end = start + random(6) * 2 + 1;
            let what = if number < 3 {
                format!("{op} {number}")
            } else {
                format!("read {read:?}").replace(", ", ",")
            };
            text += &format!("{start} {end} {what} {};", if number == 2 { "unknown" } else { "ok" });
            intervals.push(Interval { call_us: start, return_us: (number != 2).then_some(end) });
        }
        let found = search(&intervals, Vec::new(), |state: &Vec<usize>, number| {
            let read = reads[number];
            let fits = state == read
                || (op == "add" && state.len() == read.len() && read.iter().all(|one| state.contains(one)));
            if number < 3 { Some([&state[..], &[number]].concat()) } else { fits.then(|| state.clone()) }
        });
        assert_eq!(verdict(&text).starts_with("OK"), found == Found::Order, "{text}");
        valid += usize::from(found == Found::Order);
    }
    assert!((500..5500).contains(&valid), "{valid}");
}
