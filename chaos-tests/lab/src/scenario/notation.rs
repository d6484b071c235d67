//! Reads a fault in either notation: `{verb: delay, latency: 1s}`, or `{delay: {latency: 1s}}` as in an experiment.

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};

use super::FaultPlan;

/// Experiments give these no duration. systemd restarts a killed Balsa after 5 s.
const USUAL_LENGTHS: [(&str, &str); 2] = [("kill", "5s"), ("move_leader", "1s")];

#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Map<String, Value>")]
struct Entry(FaultPlan);

/// For `deserialize_with`.
pub fn plans<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<FaultPlan>, D::Error> {
    Ok(Vec::<Entry>::deserialize(deserializer)?.into_iter().map(|entry| entry.0).collect())
}

impl TryFrom<Map<String, Value>> for Entry {
    type Error = serde_json::Error;

    fn try_from(written: Map<String, Value>) -> Result<Self, Self::Error> {
        let fields = if written.contains_key("verb") { written } else { flatten(written)? };
        FaultPlan::deserialize(fields).map(Self)
    }
}

fn flatten(written: Map<String, Value>) -> serde_json::Result<Map<String, Value>> {
    let (times, others): (Vec<_>, Vec<_>) =
        written.into_iter().partition(|(name, _)| matches!(name.as_str(), "at" | "every" | "for"));
    let [(verb, Value::Object(body))] = &others[..] else {
        return Err(Error::custom(
            "the fault's type is missing: give `verb`, or one field like `kill: {target: leader}`",
        ));
    };
    let (verb, mut fields) = (snake_case(verb), Map::from_iter(times));
    // The lab's store is its own, so it needs no such consent.
    let words =
        body.iter().filter(|(name, _)| !matches!(name.as_str(), "allowQuorumLoss" | "allowNoRestart"));
    fields.extend(words.map(|(name, value)| (snake_case(name), value.clone())));
    if let Some((_, length)) = USUAL_LENGTHS.into_iter().find(|(name, _)| *name == verb) {
        fields.entry("for").or_insert(length.into());
    }
    if !fields.contains_key("every") {
        fields.entry("at").or_insert("0s".into());
    }
    fields.insert("verb".into(), verb.into());
    Ok(fields)
}

fn snake_case(name: &str) -> String {
    name.chars()
        .flat_map(|letter| {
            letter.is_ascii_uppercase().then_some('_').into_iter().chain([letter.to_ascii_lowercase()])
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_notations_mean_the_same_and_refuse_the_same() {
        let read = |text| serde_saphyr::from_str::<Entry>(text).map(|entry| format!("{entry:?}"));
        for (nested, flat) in [
            ("{moveLeader: {}}", "{at: 0s, for: 1s, verb: move_leader}"),
            (
                "{every: 9s, kill: {target: all, allowQuorumLoss: true}}",
                "{every: 9s, for: 5s, verb: kill, target: all}",
            ),
            ("{at: 1s, for: 2s, loss: {packets: 20%}}", "{at: 1s, for: 2s, verb: loss, packets: 20 %}"),
        ] {
            assert_eq!(read(nested).unwrap(), read(flat).unwrap());
        }
        for (text, error) in [
            ("{for: 1s, loss: {packets: 20}}", "percent sign"),
            ("{for: 1s, loss: {packets: 2%, latency: 1s}}", "unknown field `latency`"),
            ("{for: 1s, verb: delay}", "missing field `latency`"),
            ("{kill: {}, pause: {}}", "one field"),
        ] {
            assert!(read(text).unwrap_err().to_string().contains(error), "{text}");
        }
    }
}
