//! Stock Kubernetes components take underscores for dashes in the names of their flags.

use std::ffi::OsString;

/// Dashes in the names of flags; values stay as they are.
pub fn with_dashes(words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    words.map(|word| word.to_str().and_then(dashed).map_or(word, OsString::from)).collect()
}

fn dashed(word: &str) -> Option<String> {
    let text = word.strip_prefix("--")?;
    let name = text.split_once('=').map_or(text, |(name, _)| name);
    name.contains('_').then(|| format!("--{}{}", name.replace('_', "-"), &text[name.len()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_have_dashes_and_values_stay() {
        let line = "apiserver --etcd_servers=http://a_b --cert_dir x_y -v=2 --a-b=c_d";
        let words = with_dashes(line.split(' ').map(OsString::from));
        let words: Vec<_> = words.iter().filter_map(|word| word.to_str()).collect();
        assert_eq!(words.join(" "), "apiserver --etcd-servers=http://a_b --cert-dir x_y -v=2 --a-b=c_d");
    }
}
