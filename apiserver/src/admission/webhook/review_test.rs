//! Answers of webhooks as people write them, and what comes of them.

use serde_json::{Value, json};

use super::review::Review;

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
    let denied = "admission webhook \"a.example.com\" denied the request";
    for (changes, answer, wanted) in [
        (false, said(json!({"uid": "u", "allowed": true})), "allowed".to_owned()),
        (false, said(json!({"uid": "u"})), format!("400 \"\" {denied} without explanation")),
        (
            false,
            said(json!({"uid": "u", "status": {"message": "no", "code": 403, "reason": "Forbidden"}})),
            format!("403 \"Forbidden\" {denied}: no"),
        ),
        (
            false,
            said(json!({"uid": "u", "status": {"code": 200, "reason": "Because"}})),
            format!("400 \"Because\" {denied}: Because"),
        ),
        (
            true,
            said(json!({"uid": "u", "allowed": true, "patch": "W10=", "patchType": "Other"})),
            "allowed".to_owned(),
        ),
        (false, json!({}), "webhook response was absent".to_owned()),
        (
            false,
            said(json!({"uid": "v", "allowed": true})),
            "expected response.uid=\"u\", got \"v\"".to_owned(),
        ),
        (
            false,
            json!({"response": {"uid": "u", "allowed": true}}),
            "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got , Kind=".to_owned(),
        ),
        (
            false,
            said(json!({"uid": "u", "allowed": true, "patch": "W10="})),
            "validating webhook may not return response.patch".to_owned(),
        ),
        (
            true,
            said(json!({"uid": "u", "allowed": true, "patch": "W10="})),
            "webhook returned response.patch but not response.patchType".to_owned(),
        ),
        (
            true,
            said(json!({"uid": "u", "allowed": true, "patch": "W3t9\nXQ==", "patchType": "JSONPatch"})),
            "[{}]".to_owned(),
        ),
        (
            true,
            said(json!({"uid": "u", "allowed": false, "patch": "YQ==", "patchType": "Other"})),
            format!("400 \"\" {denied} without explanation"),
        ),
        (
            false,
            said(json!({"uid": "u", "allowed": "true"})),
            "response.allowed has the wrong type".to_owned(),
        ),
        (
            false,
            said(json!({"uid": "u", "allowed": true, "warnings": "a"})),
            "response.warnings has the wrong type".to_owned(),
        ),
        // `[]` and `null`.
        (
            true,
            said(json!({"uid": "u", "allowed": true, "patch": "W10=", "patchType": "JSONPatch"})),
            "allowed".to_owned(),
        ),
        (
            true,
            said(json!({"uid": "u", "allowed": true, "patch": "bnVsbA==", "patchType": "JSONPatch"})),
            "allowed".to_owned(),
        ),
    ] {
        assert_eq!(outcome("v1", changes, answer.clone()), wanted, "{answer}");
    }
    let older = json!({"response": {"allowed": true, "patch": "W3t9XQ=="}});
    assert_eq!(outcome("v1beta1", true, older), "[{}]");
}
