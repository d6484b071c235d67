//! `--token-auth-file`: lines of token, user name, user uid and, in quotes, groups.

use std::collections::HashMap;
use std::path::Path;

use sha2::{Digest, Sha256};

use super::add_authenticated;
use crate::request::User;

/// By the hash of the token, so that no comparison tells anything about one.
#[derive(Default)]
pub struct StaticTokens {
    users: HashMap<[u8; 32], User>,
}

impl StaticTokens {
    #[expect(
        clippy::disallowed_methods,
        reason = "runs at the start, or just after a blocking thread has seen the file change"
    )]
    pub fn read(path: &Path) -> Result<StaticTokens, String> {
        let text =
            std::fs::read_to_string(path).map_err(|why| format!("cannot read {}: {why}", path.display()))?;
        StaticTokens::parse(&text).map_err(|why| format!("token file '{}' {why}", path.display()))
    }

    fn parse(text: &str) -> Result<StaticTokens, String> {
        let mut reader =
            csv::ReaderBuilder::new().has_headers(false).flexible(true).from_reader(text.as_bytes());
        let mut users = HashMap::new();
        for (at, record) in reader.records().enumerate() {
            let record = record.map_err(|why| format!("is not readable: {why}"))?;
            let (Some(token), Some(name), Some(uid)) = (record.get(0), record.get(1), record.get(2)) else {
                let found = record.len();
                return Err(format!(
                    "must have at least 3 columns (token, user name, user uid), found {found}"
                ));
            };
            if token.is_empty() {
                tracing::warn!(record = at + 1, "a line of the token file has no token");
                continue;
            }
            let groups = record.get(3).into_iter().flat_map(|groups| groups.split(',')).map(str::to_owned);
            let mut user =
                User { name: name.into(), uid: uid.into(), groups: groups.collect(), ..User::default() };
            add_authenticated(&mut user.groups);
            if users.insert(Sha256::digest(token).into(), user).is_some() {
                tracing::warn!(record = at + 1, "a token is in the token file twice; the last line counts");
            }
        }
        Ok(StaticTokens { users })
    }

    pub fn user_of(&self, token: &str) -> Option<User> {
        self.users.get(&<[u8; 32]>::from(Sha256::digest(token))).cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_name_users_and_their_groups() {
        let tokens = StaticTokens::parse("a,jane,1,\"dev,ops\"\nb,joe,2\n,nobody,3\n").expect("valid");
        let groups = |token| tokens.user_of(token).map(|user| user.groups.join(" "));
        assert_eq!(groups("a").as_deref(), Some("dev ops system:authenticated"));
        assert_eq!(groups("b").as_deref(), Some("system:authenticated"));
        assert_eq!((groups("c"), groups("")), (None, None));
        let error = StaticTokens::parse("a,jane\n").err();
        let text = "must have at least 3 columns (token, user name, user uid), found 2";
        assert_eq!(error.as_deref(), Some(text));
    }
}
