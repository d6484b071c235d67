//! Between requests and the access reviews that describe them.

use balsa_base::json::text;
use balsa_machinery::field_selector::FieldSelector;
use balsa_machinery::selector::Selector;
use serde_json::{Map, Value, json};

use crate::request::{RequestInfo, User};

/// From `spec.resourceAttributes`.
pub fn of_resource(attributes: &Value) -> RequestInfo {
    let version = text(&attributes["version"]).to_owned();
    RequestInfo {
        is_resource_request: true,
        verb: text(&attributes["verb"]).to_owned(),
        api_group: text(&attributes["group"]).to_owned(),
        api_version: if version.is_empty() { "*".to_owned() } else { version },
        namespace: text(&attributes["namespace"]).to_owned(),
        resource: text(&attributes["resource"]).to_owned(),
        subresource: text(&attributes["subresource"]).to_owned(),
        name: text(&attributes["name"]).to_owned(),
        field_selector: selector(&attributes["fieldSelector"], field_requirement),
        label_selector: selector(&attributes["labelSelector"], label_requirement),
        ..RequestInfo::default()
    }
}

/// From `spec.nonResourceAttributes`.
pub fn of_path(attributes: &Value) -> RequestInfo {
    RequestInfo {
        verb: text(&attributes["verb"]).to_owned(),
        path: text(&attributes["path"]).to_owned(),
        ..RequestInfo::default()
    }
}

/// What of the selectors of `spec.resourceAttributes` could not be understood, in stock's words. It is left out: an
/// authorizer can only allow more by them.
pub fn ignored_selectors(attributes: &Value) -> Vec<String> {
    let field = ignored(
        &attributes["fieldSelector"],
        |raw| FieldSelector::parse(raw).is_ok(),
        |requirement| field_requirement(requirement).is_some(),
    );
    let label = ignored(
        &attributes["labelSelector"],
        |raw| Selector::parse(raw).is_ok(),
        |requirement| label_requirement(requirement).is_some(),
    );
    let told = [("fieldSelector", field), ("labelSelector", label)].into_iter();
    told.filter_map(|(name, how)| Some(format!("spec.resourceAttributes.{name} {} due to parse error", how?)))
        .collect()
}

fn ignored(
    selector: &Value,
    parses: impl Fn(&str) -> bool,
    counts: impl Fn(&Value) -> bool,
) -> Option<&'static str> {
    let raw = selector["rawSelector"].as_str().unwrap_or_default();
    if !raw.is_empty() {
        return (!parses(raw)).then_some("ignored");
    }
    let requirements = selector["requirements"].as_array().map(Vec::as_slice).unwrap_or_default();
    match requirements.iter().filter(|requirement| counts(requirement)).count() {
        known if known == requirements.len() => None,
        0 => Some("ignored"),
        _ => Some("partially ignored"),
    }
}

/// As the text of a request: given as such, or put together from requirements.
fn selector(selector: &Value, show: fn(&Value) -> Option<String>) -> String {
    let given = text(&selector["rawSelector"]).to_owned();
    if !given.is_empty() {
        return given;
    }
    let requirements = selector["requirements"].as_array().into_iter().flatten();
    requirements.filter_map(show).collect::<Vec<_>>().join(",")
}

fn field_requirement(requirement: &Value) -> Option<String> {
    let Some([value]) = requirement["values"].as_array().map(Vec::as_slice) else { return None };
    let value = balsa_machinery::field_selector::escape(value.as_str()?);
    let operator = match requirement["operator"].as_str()? {
        "In" => "=",
        "NotIn" => "!=",
        _ => return None,
    };
    Some(format!("{}{operator}{value}", text(&requirement["key"])))
}

fn label_requirement(requirement: &Value) -> Option<String> {
    let values = requirement["values"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let (key, values) = (text(&requirement["key"]), values.collect::<Vec<_>>().join(","));
    let shown = match requirement["operator"].as_str()? {
        "In" => format!("{key} in ({values})"),
        "NotIn" => format!("{key} notin ({values})"),
        "Exists" => key.to_owned(),
        "DoesNotExist" => format!("!{key}"),
        _ => return None,
    };
    Selector::parse(&shown).is_ok().then_some(shown)
}

/// The `spec` of a SubjectAccessReview (v1) that asks whether the request may go on.
pub fn review_spec(user: &User, request: &RequestInfo) -> Value {
    let mut spec = Map::new();
    put(&mut spec, "user", &user.name);
    put(&mut spec, "uid", &user.uid);
    if !user.groups.is_empty() {
        spec.insert("groups".into(), json!(user.groups));
    }
    if !user.extra.is_empty() {
        spec.insert("extra".into(), json!(user.extra));
    }
    let (place, attributes) = if request.is_resource_request {
        ("resourceAttributes", resource_attributes(request))
    } else {
        let mut attributes = Map::new();
        put(&mut attributes, "path", &request.path);
        put(&mut attributes, "verb", &request.verb);
        ("nonResourceAttributes", attributes)
    };
    spec.insert(place.into(), Value::Object(attributes));
    Value::Object(spec)
}

fn put(map: &mut Map<String, Value>, field: &str, text: &str) {
    if !text.is_empty() {
        map.insert(field.to_owned(), text.into());
    }
}

fn resource_attributes(request: &RequestInfo) -> Map<String, Value> {
    let mut attributes = Map::new();
    let texts = [
        ("namespace", &request.namespace),
        ("verb", &request.verb),
        ("group", &request.api_group),
        ("version", &request.api_version),
        ("resource", &request.resource),
        ("subresource", &request.subresource),
        ("name", &request.name),
    ];
    texts.into_iter().for_each(|(field, text)| put(&mut attributes, field, text));
    let fields = FieldSelector::parse(&request.field_selector).unwrap_or_default();
    let fields = fields.terms().iter().map(|term| {
        let operator = if term.negated { "NotIn" } else { "In" };
        json!({"key": term.field, "operator": operator, "values": [term.value]})
    });
    let labels = Selector::parse(&request.label_selector).unwrap_or_default();
    let labels = labels.expressions().map(|(key, operator, values)| match values {
        [] => json!({"key": key, "operator": operator}),
        values => json!({"key": key, "operator": operator, "values": values}),
    });
    let selectors: [(&str, Vec<Value>); 2] =
        [("fieldSelector", fields.collect()), ("labelSelector", labels.collect())];
    for (field, requirements) in selectors {
        if !requirements.is_empty() {
            attributes.insert(field.to_owned(), json!({ "requirements": requirements }));
        }
    }
    attributes
}
