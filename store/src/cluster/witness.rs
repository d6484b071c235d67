//! How members recognise a witness: a member that votes and keeps the data, but serves no client.
//!
//! A witness publishes its name with a suffix, and no client URLs. Older programs keep both in their tables and snapshots,
//! whereas they would drop a new field (docs/design/store.md).

const SUFFIX: &str = "/witness";

/// The name under which the witness `name` appears in the list of members.
pub fn published_name(name: &str) -> String {
    format!("{name}{SUFFIX}")
}

/// The `--name` of the member that published this name and these client URLs, if it is a witness.
pub fn own_name<'a>(name: &'a str, client_urls: &[String]) -> Option<&'a str> {
    name.strip_suffix(SUFFIX).filter(|_| client_urls.is_empty())
}

/// Whether the member that published this name and these client URLs is a witness.
pub fn is_witness(name: &str, client_urls: &[String]) -> bool {
    own_name(name, client_urls).is_some()
}
