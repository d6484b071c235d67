//! Every short text made of the tokens of selectors is refused, or parsed into something that can be written and parsed again.

use balsa_machinery::{FieldSelector, Selector};

/// All sequences of up to four tokens.
fn texts(tokens: &[&str]) -> Vec<String> {
    let mut all = vec![String::new()];
    for _ in 0..4 {
        let longer = all.iter().flat_map(|text| tokens.iter().map(move |token| format!("{text}{token}")));
        all = longer.chain([String::new()]).collect();
    }
    all
}

#[test]
fn a_label_selector_is_parsed_back_from_its_text() {
    let mut parsed = 0;
    for text in texts(&["a", "-1", "é", " ", ",", "!", "=", "!=", "<", ">1", " in (", " notin (a,", "(", ")"])
    {
        let Ok(selector) = Selector::parse(&text) else { continue };
        assert_eq!(Selector::parse(&selector.to_string()), Ok(selector), "{text:?}");
        parsed += 1;
    }
    assert!(parsed > 100, "{parsed}");
}

#[test]
fn an_escaped_value_of_a_field_selector_is_read_as_it_was() {
    for value in texts(&["a", "é", " ", ",", "!", "=", "\\"]) {
        let escaped = value.replace('\\', "\\\\").replace(',', "\\,").replace('=', "\\=");
        let selector = FieldSelector::parse(&format!("f={escaped},g!=x")).expect(&value);
        assert_eq!((selector.terms().len(), selector.required_value("f")), (2, Some(&*value)));
    }
}
