//! The URL of a view, relative to the console's root: a page and its parameters.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Address {
    pub page: String,
    pub parameters: BTreeMap<String, String>,
}

impl Address {
    /// Ignores all before the page. A page has only letters and dots, so that it cannot be read as another site or scheme.
    pub fn parse(url: &str) -> Self {
        let (path, query) = url.trim().split_once('?').unwrap_or((url, ""));
        let page = path
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .replace(|c: char| !c.is_ascii_alphabetic() && c != '.', "");
        let page = if page.is_empty() { "overview".to_owned() } else { page };
        let pairs = form_urlencoded::parse(query.as_bytes());
        pairs.fold(Self { page, ..Self::default() }, |address, (name, value)| {
            address.with(&name, value.trim())
        })
    }

    /// An absent parameter is empty.
    pub fn get(&self, name: &str) -> &str {
        self.parameters.get(name).map_or("", String::as_str)
    }

    pub fn find(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }

    pub fn with(&self, name: &str, value: impl ToString) -> Self {
        let mut address = self.clone();
        address.parameters.insert(name.to_owned(), value.to_string());
        address.parameters.retain(|_, value| !value.is_empty());
        address
    }

    /// Another page, in the same namespace and at the same moment.
    pub fn to(&self, page: &str) -> Self {
        Self::parse(page).with("ns", self.get("ns")).with("at", self.get("at"))
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}?{}",
            self.page,
            form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.parameters).finish()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_url_becomes_a_relative_one() {
        for (url, expected) in [
            ("http://127.0.0.1:1/0f/table?q=a/b+%26&kind=pods&at=", "table?kind=pods&q=a%2Fb+%26"),
            ("javascript:alert(1)", "javascriptalert?"),
            ("//example.com/", "overview?"),
        ] {
            assert_eq!(Address::parse(url).to_string(), expected);
            assert_eq!(Address::parse(url), Address::parse(expected));
        }
    }
}
