//! Checks the wall clock, on which certificates and tokens depend.

use std::time::{Duration, SystemTime};

use jiff::SignedDuration;

use super::{Check, Findings, Settings};

/// The server tells its time in whole seconds, and its answer takes a moment.
const NOTICEABLE: Duration = Duration::from_secs(5);
/// Beyond this leeway, an API server refuses the service account tokens that another has just issued.
const HARMFUL: Duration = Duration::from_secs(60);
const REMEDY: &str = "synchronise it, for example with timedatectl set-ntp true";

pub fn against_cluster(ahead: SignedDuration, findings: &mut Findings) {
    let (distance, side) = (ahead.unsigned_abs(), if ahead.is_negative() { "behind" } else { "ahead of" });
    let text = format!("this machine's clock is {} s {side} the cluster's: {REMEDY}", distance.as_secs());
    if distance > HARMFUL {
        findings.error(Check::Clock, text);
    } else if distance > NOTICEABLE {
        findings.warning(text);
    }
}

/// A machine without a battery boots into the past, before its own program and state were written.
pub fn against_files(settings: &Settings, findings: &mut Findings) {
    let files = [settings.layout.machine_file(), "/proc/self/exe".into()];
    let newest = files.iter().filter_map(|file| file.metadata().ok()?.modified().ok()).max();
    if let Some(behind) =
        newest.and_then(|time| time.duration_since(SystemTime::now()).ok()).filter(|it| *it > HARMFUL)
    {
        findings.warning(format!(
            "the clock is {} s behind the time of Balsa's own files: {REMEDY}",
            behind.as_secs()
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_a_minute_in_either_direction_stops_a_join() {
        let verdict = |seconds| {
            let mut findings = Findings::default();
            against_cluster(SignedDuration::from_secs(seconds), &mut findings);
            findings.verdict().map_err(|error| error.to_string())
        };
        assert!(verdict(60).is_ok() && verdict(-60).is_ok());
        assert!(
            verdict(61).unwrap_err().contains("61 s ahead of")
                && verdict(-61).unwrap_err().contains("61 s behind")
        );
    }
}
