//! Answers of webhooks as people write them, and what comes of them.

use serde_json::{Value, json};

use super::review::Review;
use crate::admission::admission_test::merged;

fn outcome(version: &'static str, changes: bool, answer: Value) -> String {
    let review = Review { version, uid: "u".into(), changes };
    match review.answer(answer) {
        Err(error) => error,
        Ok(answer) => match answer.refusal("a.example.com") {
            Some(refusal) => format!("{} {:?} {refusal}", refusal.code(), refusal.reason()),
            None => {
                answer.patch.map_or("allowed".into(), |patch| String::from_utf8_lossy(&patch).into_owned())
            }
        },
    }
}

#[test]
fn an_answer_is_taken_at_its_word_or_not_at_all() {
    let said = |response: Value| json!({"kind": "AdmissionReview", "apiVersion": "admission.k8s.io/v1", "response": response});
    let allows = |more: Value| said(merged(&json!({"uid": "u", "allowed": true}), &more));
    let denied = "admission webhook \"a.example.com\" denied the request";
    for (changes, answer, wanted) in [
        (false, said(json!({"uid": "u", "allowed": true})), "allowed"),
        (false, said(json!({"uid": "u"})), &format!("400 \"\" {denied} without explanation")),
        (
            false,
            said(json!({"uid": "u", "status": {"message": "no", "code": 403, "reason": "Forbidden"}})),
            &format!("403 \"Forbidden\" {denied}: no"),
        ),
        (
            false,
            said(json!({"uid": "u", "status": {"code": 200, "reason": "Because"}})),
            &format!("400 \"Because\" {denied}: Because"),
        ),
        (true, allows(json!({"patch": "W10=", "patchType": "Other"})), "allowed"),
        (false, json!({}), "webhook response was absent"),
        (false, said(json!({"uid": "v", "allowed": true})), "expected response.uid=\"u\", got \"v\""),
        (
            false,
            json!({"response": {"uid": "u", "allowed": true}}),
            "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got , Kind=",
        ),
        (false, allows(json!({"patch": "W10="})), "validating webhook may not return response.patch"),
        (
            true,
            allows(json!({"patch": "W10="})),
            "webhook returned response.patch but not response.patchType",
        ),
        (true, allows(json!({"patch": "W3t9\nXQ==", "patchType": "JSONPatch"})), "[{}]"),
        (
            true,
            said(json!({"uid": "u", "allowed": false, "patch": "YQ==", "patchType": "Other"})),
            &format!("400 \"\" {denied} without explanation"),
        ),
        (false, said(json!({"uid": "u", "allowed": "true"})), "response.allowed has the wrong type"),
        (false, allows(json!({"warnings": "a"})), "response.warnings has the wrong type"),
        // `[]` and `null`.
        (true, allows(json!({"patch": "W10=", "patchType": "JSONPatch"})), "allowed"),
        (true, allows(json!({"patch": "bnVsbA==", "patchType": "JSONPatch"})), "allowed"),
    ] {
        assert_eq!(outcome("v1", changes, answer.clone()), wanted, "{answer}");
    }
    let older = json!({"response": {"allowed": true, "patch": "W3t9XQ=="}});
    assert_eq!(outcome("v1beta1", true, older), "[{}]");
}
