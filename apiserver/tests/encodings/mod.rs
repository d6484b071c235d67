//! What requests and answers are written in: JSON, YAML and protobuf, and what is refused.

use balsa_apiserver::protobuf::{self, Form};
use bytes::{Buf, Bytes, BytesMut};
use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use serde_json::{Value, json};

use crate::harness::{Client, Cluster, Reply};
use crate::{DEPLOYMENTS, MAPS, config_map, deployment, names};

const PROTOBUF: &str = protobuf::CONTENT_TYPE;
const ALL_TYPES: &str = "application/json, application/yaml, application/vnd.kubernetes.protobuf";

fn message(object: &Value) -> Bytes {
    let word = |name: &str| object[name].as_str().expect("a word");
    let form = Form::of(word("apiVersion"), word("kind")).expect("a built-in kind");
    let mut out = BytesMut::new();
    form.write(object.to_string().as_bytes(), &mut out).expect("a valid object");
    out.freeze()
}

/// The object of an answer in protobuf.
fn read(reply: &Reply) -> Value {
    assert_eq!(reply.headers["content-type"], PROTOBUF);
    protobuf::to_value(&reply.body).expect("an enveloped message")
}

async fn send(client: &Client, method: Method, path: &str, accept: &str, body: &Value) -> Reply {
    let headers = [("content-type", PROTOBUF), ("accept", accept)];
    client.send(method, path, &headers, message(body)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_go_clients_speak_protobuf() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let get = async |path: &str, accept: &str| admin.send(Method::GET, path, &[("accept", accept)], "").await;
    let both = "application/vnd.kubernetes.protobuf,application/json";

    let made = send(&admin, Method::POST, MAPS, both, &config_map("one", json!({ "a": "b" }))).await;
    assert_eq!(made.code, 201);
    assert_eq!(read(&made), admin.get(&format!("{MAPS}/one")).await.ok());
    let taken = send(&admin, Method::POST, MAPS, both, &config_map("one", json!({}))).await;
    assert_eq!((taken.code, read(&taken)["reason"].clone()), (409, json!("AlreadyExists")));

    // A long list goes out in pieces, after its length.
    for number in 0..40 {
        let mut map = config_map(&format!("long-{number}"), json!({}));
        map["data"]["a"] = json!("x".repeat(5_000));
        assert_eq!(send(&admin, Method::POST, MAPS, both, &map).await.code, 201);
    }
    for _ in 0..2 {
        let listed = get("/api/v1/configmaps?fieldSelector=metadata.namespace%3Ddefault", both).await;
        assert_eq!(list_names(&listed), names(&admin.get(MAPS).await.ok()));
    }
    let partial = format!("{PROTOBUF};as=PartialObjectMetadataList;g=meta.k8s.io;v=v1");
    assert_eq!(list_names(&get(MAPS, &partial).await).len(), names(&admin.get(MAPS).await.ok()).len());

    // Discovery, subresources and reviews.
    assert_eq!(read(&get("/apis", both).await)["groups"][1]["name"], "apps");
    let web = deployment("web", 2);
    assert_eq!(send(&admin, Method::POST, DEPLOYMENTS, both, &web).await.code, 201);
    let path = "/apis/apps/v1/namespaces/default/deployments/web/scale";
    let mut scale = read(&get(path, both).await);
    scale["spec"]["replicas"] = json!(5);
    assert_eq!(read(&send(&admin, Method::PUT, path, both, &scale).await)["spec"]["replicas"], 5);
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
        "spec": { "resourceAttributes": { "verb": "get", "resource": "pods" } },
    });
    let answered =
        send(&admin, Method::POST, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", both, &review)
            .await;
    assert_eq!(read(&answered)["status"]["allowed"], true);
    let options = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": "other" } });
    assert_eq!(send(&admin, Method::DELETE, &format!("{MAPS}/one"), both, &options).await.code, 409);
}

/// The names in a list: `{ metadata = 1, items = 2 { metadata = 1 { name = 1 } } }` behind what says the kind.
fn list_names(reply: &Reply) -> Vec<String> {
    assert_eq!((reply.code, reply.header("content-type")), (200, PROTOBUF));
    let unknown = reply.body.strip_prefix(protobuf::MAGIC).expect("an envelope");
    let list = fields(unknown, 2)[0];
    assert!(reply.body.ends_with(list), "the length is that of the list");
    let name = |item: &&[u8]| String::from_utf8_lossy(fields(fields(item, 1)[0], 1)[0]).into_owned();
    fields(list, 2).iter().map(name).collect()
}

/// The bytes of every field with the number.
fn fields(mut bytes: &[u8], wanted: u64) -> Vec<&[u8]> {
    let mut found = Vec::new();
    while !bytes.is_empty() {
        let tag = varint(&mut bytes);
        let length = varint(&mut bytes) as usize;
        if tag & 7 == 2 {
            let (field, rest) = bytes.split_at(length);
            bytes = rest;
            found.extend((tag >> 3 == wanted).then_some(field));
        }
    }
    found
}

fn varint(bytes: &mut &[u8]) -> u64 {
    let length = bytes.iter().position(|byte| byte & 0x80 == 0).expect("an end") + 1;
    let (number, rest) = bytes.split_at(length);
    *bytes = rest;
    number.iter().rev().fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f))
}

/// The events of a protobuf watch: type and object.
struct Frames {
    body: hyper::body::Incoming,
    rest: BytesMut,
}

impl Frames {
    async fn start(client: &Client, path: &str, accept: &str) -> Frames {
        let request = Request::builder().uri(path).header("host", "localhost").header("accept", accept);
        let response = client.open(request.body(Full::new(Bytes::new())).expect("a request")).await;
        assert_eq!(response.headers()["content-type"], "application/vnd.kubernetes.protobuf;stream=watch");
        Frames { body: response.into_body(), rest: BytesMut::new() }
    }

    /// `TYPE name`
    async fn next(&mut self) -> String {
        loop {
            let length =
                self.rest.first_chunk().map_or(usize::MAX, |head| u32::from_be_bytes(*head) as usize);
            if self.rest.len().checked_sub(4).is_some_and(|arrived| arrived >= length) {
                self.rest.advance(4);
                let event = self.rest.split_to(length);
                let object = protobuf::to_value(fields(fields(&event, 2)[0], 1)[0]).expect("an envelope");
                let name = object["metadata"]["name"].as_str().or(object["reason"].as_str());
                return format!(
                    "{} {}",
                    String::from_utf8_lossy(fields(&event, 1)[0]),
                    name.unwrap_or_default()
                );
            }
            let frame = self.body.frame().await.expect("one more event").expect("no error");
            self.rest.extend_from_slice(&frame.into_data().unwrap_or_default());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn watches_are_framed() {
    let mut cluster = Cluster::start().await;
    let admin = cluster.admin();
    admin.post(MAPS, &config_map("one", json!({}))).await.ok();
    let state = "watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true";
    let mut watch = Frames::start(&admin, &format!("{MAPS}?{state}"), PROTOBUF).await;
    while watch.next().await != "ADDED one" {}
    while watch.next().await != "BOOKMARK " {}
    let metadata = format!("{PROTOBUF};as=PartialObjectMetadata;g=meta.k8s.io;v=v1");
    let mut partial = Frames::start(&admin, &format!("{MAPS}?watch=1"), &metadata).await;
    while partial.next().await != "ADDED one" {}
    admin.post(MAPS, &config_map("two", json!({}))).await.ok();
    admin.delete(&format!("{MAPS}/two"), &json!({})).await.ok();
    for watch in [&mut watch, &mut partial] {
        assert_eq!([watch.next().await, watch.next().await], ["ADDED two", "DELETED two"]);
    }
    // The history of a cache begins where it was filled.
    cluster.restart_server().await;
    let mut late = Frames::start(&admin, &format!("{MAPS}?watch=1&resourceVersion=1"), PROTOBUF).await;
    assert_eq!(late.next().await, "ERROR Expired");
}

#[tokio::test(flavor = "multi_thread")]
async fn yaml_is_read_and_written_and_the_rest_refused() {
    let cluster = Cluster::start().await;
    let admin = cluster.admin();
    let yaml = [("content-type", "application/yaml; charset=utf-8"), ("accept", "application/yaml")];
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: one}\ndata:\n  a: |\n    1\n    2\n";
    let made = admin.send(Method::POST, MAPS, &yaml, map).await;
    assert_eq!((made.code, made.header("content-type")), (201, "application/yaml"));
    assert!(made.text().contains("kind: ConfigMap\n"));
    assert_eq!(admin.get(&format!("{MAPS}/one")).await.ok()["data"]["a"], "1\n2\n");
    let gone = admin.send(Method::GET, &format!("{MAPS}/none"), &yaml, "").await;
    assert_eq!(gone.code, 404);
    assert!(gone.text().contains("reason: NotFound\n"));
    let options = "apiVersion: v1\nkind: DeleteOptions\npreconditions: {uid: other}\n";
    assert_eq!(admin.send(Method::DELETE, &format!("{MAPS}/one"), &yaml, options).await.code, 409);

    let cbor = [("content-type", "application/cbor"), ("accept", "application/json")];
    assert_eq!(
        admin.send(Method::POST, MAPS, &cbor, &b"\xd9\xd9\xf7\xa0"[..]).await.failure(),
        format!(
            "415 UnsupportedMediaType: the body of the request was in an unknown format - accepted media types include: \
             {ALL_TYPES}"
        )
    );
    let refused = admin.send(Method::GET, MAPS, &[("accept", "application/cbor")], "").await;
    let expect = format!("406 NotAcceptable: only the following media types are accepted: {ALL_TYPES}");
    assert_eq!(refused.failure(), expect);
    let refused = admin.send(Method::GET, &format!("{MAPS}?watch=1"), &yaml[1..], "").await;
    assert!(refused.text().contains("application/vnd.kubernetes.protobuf;stream=watch"));
}
