//! Runs `testdata/published.txt`.

use balsa_schema::script;
use serde_json::{Value, json};

use super::{OpenApi, schemas};

/// Fields that every kind has are described in other words than by the stock server.
fn without_own_words(schema: &mut Value) {
    const OWN: [&str; 7] = [
        "APIVersion defines",
        "Kind is ",
        "apiVersion defines",
        "kind is ",
        "Standard object",
        "Standard list",
        "List of ",
    ];
    match schema {
        Value::Object(words) => {
            let is_own = |text: &str| OWN.iter().any(|start| text.starts_with(start));
            words.retain(|word, value| word != "description" || !value.as_str().is_some_and(is_own));
            words.values_mut().for_each(without_own_words);
        }
        Value::Array(items) => items.iter_mut().for_each(without_own_words),
        _ => {}
    }
}

fn act(_: &mut (), command: &str, body: &str) -> String {
    let openapi = if command == "v2" { OpenApi::V2 } else { OpenApi::V3 };
    let names = json!({"plural": "widgets", "kind": "Widget", "listKind": "WidgetList"});
    let definition = json!({"spec": {"group": "stable.example.com", "names": names}});
    let mut version = script::yaml(body);
    version["name"] = "v1".into();
    let mut text = String::new();
    for (name, mut schema) in schemas(&definition, &version, openapi) {
        without_own_words(&mut schema);
        text += &format!("{name} {schema}\n");
    }
    text
}

#[test]
fn schemas_are_published_as_by_the_stock_server() {
    let script = include_str!("../testdata/published.txt");
    expect_test::expect_file!["../testdata/published.txt"].assert_eq(&script::run(script, act));
}
