//! Parses the input as a label selector and as a field selector. Each means the same after it is written and parsed again.

use balsa_machinery::field_selector::{FieldSelector, escape};
use balsa_machinery::selector::Selector;

pub(super) fn check(input: &[u8]) {
    let Ok(text) = str::from_utf8(input) else { return };
    if let Ok(selector) = Selector::parse(text) {
        assert_eq!(Selector::parse(&selector.to_string()), Ok(selector));
    }
    if let Ok(selector) = FieldSelector::parse(text) {
        let terms = selector.terms().iter().map(|term| {
            format!("{}{}{}", term.field, if term.negated { "!=" } else { "==" }, escape(&term.value))
        });
        assert_eq!(FieldSelector::parse(&terms.collect::<Vec<_>>().join(",")), Ok(selector));
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let texts =
        ["a.example/b=c,d!=e,f==", "a in (b, c),d notin (),!e,f", "a>1,b<2", r"metadata.name=a\,b\=c\\"];
    texts.map(Vec::from).into()
}
