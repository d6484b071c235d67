//! JSON to messages and back.

use bytes::Bytes;
use http_body_util::BodyExt;
use prost::Message;

use super::*;
use balsa_wire::etcd::etcdserverpb as pb;

fn input(method: &str) -> MessageDescriptor {
    schema::method(method).expect("a method").input()
}

fn from(method: &str, json: &str) -> Result<Vec<u8>, String> {
    let value: Value = serde_json::from_str(json).expect("JSON");
    from_json::message(&input(method), value).map_err(|error| error.to_string())
}

fn to(method: &str, message: &impl Message) -> String {
    json(&schema::method(method).expect("a method"), message.encode_to_vec().into()).expect("well-formed")
}

#[test]
fn either_name_and_either_form_of_a_number() {
    let want = pb::RangeRequest {
        key: "a".into(),
        range_end: "b".into(),
        limit: 5,
        sort_order: 2,
        ..Default::default()
    };
    for json in [
        r#"{"key":"YQ==","range_end":"Yg==","limit":"5","sort_order":"DESCEND"}"#,
        r#"{"key":"YQ==","rangeEnd":"Yg==","limit":5,"sortOrder":2,"nobody knows":[{}]}"#,
        r#"{"key":"YQ==","range_end":"Yg==","limit":5,"sort_order":"DESCEND","serializable":null}"#,
    ] {
        let bytes = from("etcdserverpb.KV/Range", json).expect("a message");
        assert_eq!(pb::RangeRequest::decode(&bytes[..]).expect("a request"), want, "{json}");
    }
}

#[test]
fn what_cannot_be_meant_is_refused() {
    let rows = [
        ("Range", r#"[]"#),
        ("Range", r#"{"key":1}"#),
        ("Range", r#"{"key":"???"}"#),
        ("Range", r#"{"key":"YQ==","limit":1.5}"#),
        ("Range", r#"{"limit":"x"}"#),
        ("Range", r#"{"keys_only":"true"}"#),
        ("Range", r#"{"sort_order":"NOPE"}"#),
        ("Txn", r#"{"compare":{}}"#),
        ("Txn", r#"{"compare":[{"unknown":1,"target":"VALU"}]}"#),
    ];
    let refusals =
        rows.map(|(method, json)| from(&format!("etcdserverpb.KV/{method}"), json).expect_err(json));
    expect_test::expect![[r#"
        a message must be a JSON object
        key: invalid type: integer `1`, expected a base64-encoded string
        key: invalid base64: Invalid symbol 63, offset 0.
        limit: expected integer value
        limit: invalid digit found in string
        keys_only: invalid type: string "true", expected a boolean
        sort_order: unrecognized enum value 'NOPE'
        compare: invalid type: map, expected a list
        compare: unrecognized enum value 'VALU'"#]]
    .assert_eq(&refusals.join("\n"));
}

#[test]
fn a_choice_is_shown_even_when_it_is_empty() {
    let put = pb::response_op::Response::ResponsePut(pb::PutResponse::default());
    let response = pb::TxnResponse {
        header: Some(pb::ResponseHeader { cluster_id: u64::MAX, revision: -1, ..Default::default() }),
        succeeded: true,
        responses: vec![pb::ResponseOp { response: Some(put) }, pb::ResponseOp { response: None }],
    };
    assert_eq!(
        to("etcdserverpb.KV/Txn", &response),
        r#"{"header":{"cluster_id":"18446744073709551615","revision":"-1"},"succeeded":true,"responses":[{"response_put":{}},{}]}"#
    );
}

#[test]
fn enums_have_names_and_strings_are_safe_in_html() {
    let alarm = pb::AlarmMember { member_id: 1, alarm: 1 };
    let response =
        pb::AlarmResponse { header: None, alarms: vec![alarm, pb::AlarmMember { member_id: 0, alarm: 9 }] };
    assert_eq!(
        to("etcdserverpb.Maintenance/Alarm", &response),
        r#"{"alarms":[{"memberID":"1","alarm":"NOSPACE"},{"alarm":9}]}"#
    );
    let users = pb::AuthUserListResponse { header: None, users: vec!["a<b>&\n\"é".into()] };
    assert_eq!(to("etcdserverpb.Auth/UserList", &users), r#"{"users":["a\u003cb\u003e\u0026\n\"é"]}"#);
}

#[tokio::test]
async fn a_body_is_one_object_after_the_other() {
    let input = input("etcdserverpb.Lease/LeaseKeepAlive");
    let parts = [r#"{"ID":"#, r#"7} {"ID""#, r#":"8"}"#, " "];
    let frames = stream::iter(parts.map(|part| Ok::<_, Infallible>(Frame::data(Bytes::from(part)))));
    let mut messages = Messages::new(StreamBody::new(Box::pin(frames)), input, 100);
    let mut ids = Vec::new();
    while let Some(message) = messages.next().await.expect("a message") {
        ids.push(pb::LeaseKeepAliveRequest::decode(&message[..]).expect("a request").id);
    }
    assert_eq!(ids, [7, 8]);
}

/// Parsing the buffer after each piece would read 500 GB.
#[tokio::test]
async fn a_body_of_tiny_pieces_is_parsed_once() {
    let json = Bytes::from(format!(r#"{{"key":"{}"}}"#, "A".repeat(1_000_000)));
    let pieces = (0..json.len()).map(|at| Ok::<_, Infallible>(Frame::data(json.slice(at..=at))));
    let body = StreamBody::new(stream::iter(pieces));
    let message = Messages::new(body, input("etcdserverpb.KV/Range"), 2 << 20).next().await;
    assert_eq!(pb::RangeRequest::decode(&message.unwrap().unwrap()[..]).unwrap().key.len(), 750_000);
}

#[tokio::test]
async fn a_body_that_is_cut_off_or_too_long_is_refused() {
    let input = input("etcdserverpb.KV/Range");
    let outcome = async |body: &'static str, max_bytes| {
        let mut messages = Messages::new(Full::<Bytes>::from(body), input.clone(), max_bytes);
        messages.next().await.map_err(|status| status.message().to_owned())
    };
    assert_eq!(outcome("", 10).await, Ok(None));
    assert!(outcome("{bad", 10).await.is_err());
    assert!(outcome("{\"key\":", 10).await.is_err());
    let too_long = outcome("{\"key\":\"YQ==\"}", 10).await;
    assert_eq!(too_long, Err("etcdserver: request is too large".to_owned()));
}

#[tokio::test]
async fn what_is_not_there_and_what_is_not_posted() {
    let nobody = tower::service_fn(async |_: Request<Body>| -> Result<Response<Body>, Infallible> {
        panic!("no service is asked")
    });
    for (verb, path, want) in [
        (Verb::POST, "/v3/nope", (404, "Not Found\n")),
        (Verb::GET, "/v3/kv/range", (405, "Method Not Allowed\n")),
        (Verb::POST, "/v3/kv/range/", (404, "Not Found\n")),
    ] {
        let mut request = Request::new(Full::<Bytes>::default());
        *request.method_mut() = verb;
        *request.uri_mut() = path.parse().expect("a path");
        let response = serve(nobody, request, 100).await;
        let status = response.status().as_u16();
        let body = response.into_body().collect().await.expect("a body").to_bytes();
        assert_eq!((status, &body[..]), (want.0, want.1.as_bytes()), "{path}");
    }
}
