//! Runs `testdata/decode.txt`: what the server answers to bodies, good and bad.

use super::decode::{self, FieldValidation};
use super::managed_fields::{Manager, apply, apply_body, update};
use super::{patch, script};
use crate::limits;

/// Commands: `<json|yaml> <Ignore|Warn|Strict> <apiVersion> <kind>`.
fn act(_: &mut (), command: &str, body: &str) -> String {
    let words: Vec<&str> = command.splitn(3, ' ').collect();
    let [format, validation, kind] = words[..] else { panic!("incomplete command {command}") };
    let validation: FieldValidation = validation.parse().expect("a field validation");
    let body = body.trim_end_matches('\n');
    match decode::object(script::kind(kind), body.as_bytes(), format, validation) {
        Ok(decoded) => {
            let warnings: String = decoded.warnings.iter().map(|text| format!("\nwarning: {text}")).collect();
            format!("{}{warnings}", decoded.object)
        }
        Err(error) => format!("{} {}: {error}", error.code(), error.reason()),
    }
}

pub(crate) fn manager(name: &str, operation: &str) -> Manager {
    Manager {
        name: name.into(),
        operation: operation.into(),
        api_version: "v1".into(),
        subresource: String::new(),
        time: "2026-11-21T10:00:00Z".into(),
    }
}

fn members(count: usize, one: &dyn Fn(usize) -> String) -> String {
    (0..count).map(one).collect::<Vec<_>>().join(",")
}

#[test]
fn bodies() {
    let out = script::run(include_str!("testdata/decode.txt"), act);
    expect_test::expect_file!["testdata/decode.txt"].assert_eq(&out);
}

/// On the stack of a worker thread this would end the server.
#[test]
fn a_body_of_nothing_but_brackets_is_refused() {
    let refuse = || {
        for (bracket, format) in [("[", "json"), ("{\"a\":", "json"), ("[", "yaml"), ("- ", "yaml")] {
            let body = bracket.repeat(limits::REQUEST_BODY_BYTES / bracket.len());
            let kind = script::kind("v1 ConfigMap");
            let refused = decode::object(kind, body.as_bytes(), format, FieldValidation::Warn);
            assert_eq!(refused.expect_err("no object").code(), 400, "{bracket}");
            assert_eq!(
                apply_body(body.as_bytes(), FieldValidation::Warn).expect_err("no object").code(),
                400
            );
        }
    };
    // Half the stack of a worker thread of the quick build. `packaging/check` tries the release.
    std::thread::Builder::new().stack_size(8 << 20).spawn(refuse).unwrap().join().unwrap();
}

/// The largest bodies are gone through once, not once for each of their parts: that would take minutes.
#[test]
fn long_bodies_take_no_longer_than_they_are() {
    let kind = script::kind("v1 Pod");
    let unknown = format!("{{{}}}", members(100_000, &|at| format!("\"{at}\":0")));
    let repeated =
        format!("{{{}}}", members(100_000, &|at| format!("\"{}\":{{}}", ["spec", "status"][at / 50_000])));
    for body in [&unknown, &repeated] {
        decode::object(kind, body.as_bytes(), "json", FieldValidation::Warn).expect("an object");
        apply_body(body.as_bytes(), FieldValidation::Warn).expect("an object");
    }
    let containers = members(50_000, &|at| format!("{{\"name\":\"{at}\"}}"));
    let pod = format!(
        "{{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{{\"name\":\"p\"}},\"spec\":{{\"containers\":[{containers}]}}}}"
    );
    let (applied, _) = apply_body(pod.as_bytes(), FieldValidation::Strict).expect("an object");
    let manager = manager("m", "Apply");
    let made = apply(kind, None, &applied, &manager, false).expect("a pod");
    assert_eq!(apply(kind, Some(&made), &applied, &manager, false).expect("a pod"), made);
    patch::strategic(kind, &made, pod.as_bytes()).expect("a pod");
}

/// What is long stands above much else: repeated for each of them it would fill any memory.
#[test]
fn long_names_are_not_repeated_for_all_below_them() {
    let long = "x".repeat(1_000_000);
    let manager = manager("m", "Apply");
    // As what is owned.
    let variables = members(50_000, &|at| format!("{{\"name\":\"{at}\"}}"));
    let pod = format!(
        "{{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{{\"name\":\"p\"}},\"spec\":{{\"containers\":[{{\"name\":\"{long}\",\"env\":[{variables}]}}]}}}}"
    );
    let kind = script::kind("v1 Pod");
    let (applied, _) = apply_body(pod.as_bytes(), FieldValidation::Strict).expect("an object");
    let made = apply(kind, None, &applied, &manager, false).expect("a pod");
    assert_eq!(apply(kind, Some(&made), &applied, &manager, false).expect("a pod"), made);

    // As what is complained about.
    let kind = script::kind("apiextensions.k8s.io/v1 CustomResourceDefinition");
    for (unknown, word) in [
        (members(50_000, &|at| format!("\"{at}\":0")), "unknown"),
        (members(50_000, &|_| "\"type\":\"a\"".into()), "duplicate"),
    ] {
        let schema = format!("{{\"properties\":{{\"{long}\":{{{unknown}}}}}}}");
        let definition = format!(
            "{{\"apiVersion\":\"apiextensions.k8s.io/v1\",\"kind\":\"CustomResourceDefinition\",\"spec\":{{\"versions\":[{{\"name\":\"v1\",\"schema\":{{\"openAPIV3Schema\":{schema}}}}}]}}}}"
        );
        let decoded =
            decode::object(kind, definition.as_bytes(), "json", FieldValidation::Warn).expect("an object");
        assert!(decoded.warnings.len() == 1 && decoded.warnings[0].starts_with(word));
        let (applied, repeated) =
            apply_body(definition.as_bytes(), FieldValidation::Warn).expect("an object");
        assert!(repeated.len() <= 1);
        if word == "unknown" {
            let refused = apply(kind, None, &applied, &manager, false).expect_err("unknown fields");
            assert!(refused.to_string().len() < 2 * long.len());
        }
    }
}

/// A client may send the list of managers itself: each level was copied with all below it.
#[test]
fn deep_managed_fields_cost_no_more_than_their_size() {
    let wide: String = (0..100_000).map(|at| format!("\"f:{at}\":{{}}")).collect::<Vec<_>>().join(",");
    let fields = (0..110).fold(format!("{{{wide}}}"), |below, _| format!("{{\"f:a\":{below}}}"));
    let text = format!(
        "{{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{{\"name\":\"c\",\"managedFields\":[{{\"manager\":\"m\",\"operation\":\"Update\",\"apiVersion\":\"v1\",\"fieldsType\":\"FieldsV1\",\"fieldsV1\":{fields}}}]}}}}"
    );
    let kind = script::kind("v1 ConfigMap");
    let sent =
        decode::object(kind, text.as_bytes(), "json", FieldValidation::Warn).expect("an object").object;
    let mut object = sent.clone();
    let manager = manager("other", "Update");
    update(kind, Some(&sent), &mut object, &manager);
    assert_eq!(object["metadata"]["managedFields"], sent["metadata"]["managedFields"]);
}

#[test]
fn a_patched_object_is_refused_with_422() {
    let kind = script::kind("apps/v1 Deployment");
    let object = serde_json::json!({"spec": {"foo": 1}});
    let error = decode::patched(kind, object, FieldValidation::Strict).expect_err("an unknown field");
    assert_eq!(error.code(), 422);
    assert_eq!(
        error.to_string(),
        r#" "" is invalid: patch: Invalid value: "{\"spec\":{\"foo\":1}}": strict decoding error: unknown field "spec.foo""#
    );
}
