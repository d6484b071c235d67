//! Measures memory and OpenAPI with as many CRDs as a cloud's Crossplane provider installs.

use std::time::Instant;

use anyhow::{Result, ensure};
use balsa_lab::usage;
use serde_json::{Map, Value, json};

use crate::connection::{Connection, Write};
use crate::report::Figures;
use crate::requests::{await_answer, send_all};
use crate::servers::Side;
use crate::spread::Spread;

pub(super) const NAME: &str = "572 CRDs";
const DEFINITIONS: usize = 572;
const GROUPS: usize = 52;
/// A schema has this many objects of this many fields, about 80 KB in all.
const WIDTH: usize = 18;
const COLLECTION: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";

pub(super) async fn measure(side: &Side) -> Result<Figures> {
    send_all(&side.access, (0..DEFINITIONS).map(|number| Write::create(COLLECTION, &definition(number))))
        .await?;
    await_answer(&side.access, "/apis", |groups| {
        groups.to_string().matches(".bench.test\"").count() >= GROUPS
    })
    .await?;
    let steady = side.memory_mib(usage::resident_mib);
    side.pids().into_iter().try_for_each(usage::forget_peak)?;
    let mut connection = Connection::open(&side.access).await?;
    let index = seconds(&mut connection, "/openapi/v3").await?;
    let v2 = seconds(&mut connection, "/openapi/v2").await?;
    connection.accept = PROTOBUF;
    seconds(&mut connection, "/openapi/v2").await?;
    Ok(vec![
        ("572 CRDs: memory of server and store, MiB", "", steady),
        (
            "572 CRDs: its peak while OpenAPI is fetched, MiB",
            "under twice the row above",
            side.memory_mib(usage::peak_mib),
        ),
        ("572 CRDs: first index of OpenAPI v3, s", "", index),
        ("572 CRDs: first OpenAPI v2, s", "", v2),
    ])
}

async fn seconds(connection: &mut Connection, path: &str) -> Result<Spread> {
    let began = Instant::now();
    let code = connection.ask("GET", path, "", "").await?.code;
    ensure!(code == 200, "GET {path} got {code}");
    Ok(std::iter::once(began.elapsed().as_secs_f64()).collect())
}

fn definition(number: usize) -> Value {
    let group = format!("group{}.bench.test", number % GROUPS);
    let field = |name: String| {
        let description =
            format!("Field {name} of kind {number} holds a setting of the resource in the cloud. ").repeat(3);
        (name, json!({ "type": "string", "description": description }))
    };
    let part = |part| {
        let fields: Map<_, _> = (0..WIDTH).map(|at| field(format!("field{part}x{at}"))).collect();
        (format!("part{part}"), json!({ "type": "object", "properties": fields }))
    };
    let spec = json!({ "type": "object", "properties": (0..WIDTH).map(part).collect::<Map<_, _>>() });
    let schema = json!({ "openAPIV3Schema": { "type": "object", "properties": { "spec": spec } } });
    json!({
        "metadata": { "name": format!("kind{number}s.{group}") },
        "spec": {
            "group": group, "scope": "Namespaced",
            "names": { "plural": format!("kind{number}s"), "kind": format!("Kind{number}") },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": schema, "subresources": { "status": {} } }],
        },
    })
}
