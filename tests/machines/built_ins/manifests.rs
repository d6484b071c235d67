//! Two control planes apply different folders, and prune only what is theirs alone.

use std::fs;

use anyhow::{Result, ensure};

use super::refuses;
use crate::harness::{Machine, says, until};

/// Each object comes before the one that it needs.
const APP: &str = "
{ apiVersion: example.com/v1, kind: Widget, metadata: { name: first, namespace: app } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: login, namespace: app }, stringData: { word: hunter2 } }
---
{ apiVersion: v1, kind: Namespace, metadata: { name: app } }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: widgets.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Widget, plural: widgets }
  versions: [{ name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }]
";
const GET_WIDGET: &str = "get --raw /apis/example.com/v1/namespaces/app/widgets/first";

pub fn check(m1: &Machine, m2: &Machine) -> Result<()> {
    let folder = m1.data_dir().join("apply");
    let has = |name: &str, value: &str| {
        m1.kubectl_says(&format!("get configmap {name} -o jsonpath={{.data.a}}"), value)
    };
    m1.write("foreign")?;
    m1.write("adopted")?;
    m1.kubectl("annotate configmap adopted balsa.io/applied=adopt")?;
    fs::write(folder.join("app.yaml"), APP)?;
    for name in ["shared", "foreign", "adopted", "replaced", "moved"] {
        put(m1, name, "one")?;
    }
    m1.kubectl_says(GET_WIDGET, "first")?;
    reports(m2, "foreign.yaml: ConfigMap default/foreign: it exists and is not from this folder")?;
    has("adopted", "one")?;

    m1.kubectl("delete configmap replaced moved")?;
    m1.kubectl(r#"patch configmap adopted -p {"data":{"a":"drift"}}"#)?;
    put(m2, "shared", "two")?;
    fs::write(folder.join("app.yaml"), &APP[..40])?;
    reports(m1, "m1 has applied a different manifest")?;
    reports(m1, "app.yaml: ")?;
    ["shared", "adopted", "replaced", "moved"].iter().try_for_each(|name| has(name, "one"))?;

    put(m2, "shared", "three")?;
    let away = m1.data_dir().join("away");
    fs::rename(&folder, &away)?;
    fs::create_dir(&folder)?;
    reports(m1, "an empty one took its place")?;
    has("shared", "three")?;
    m1.kubectl(GET_WIDGET)?;
    m1.kubectl("delete configmap replaced")?;
    m1.write("replaced")?;

    fs::rename(away.join("moved.yaml"), folder.join("renamed.yml"))?;
    until("pruning has finished", || {
        ensure!(!fs::read_to_string(m1.data_dir().join("applied.json"))?.contains("Widget"));
        Ok(())
    })?;
    for line in [GET_WIDGET, "get configmap adopted", "-n app get secret login"] {
        refuses(m1, line, "NotFound")?;
    }
    let kept =
        m1.kubectl("get -o yaml cm/shared cm/foreign cm/replaced cm/moved ns/app crd/widgets.example.com")?;
    ensure!(!kept.contains("deletionTimestamp"), "{kept}");
    until("no problem is left", || m1.balsa("status")).map(drop)
}

fn put(machine: &Machine, name: &str, value: &str) -> Result<()> {
    let text = format!(
        "{{ apiVersion: v1, kind: ConfigMap, metadata: {{ name: {name} }}, data: {{ a: {value} }} }}"
    );
    Ok(fs::write(machine.data_dir().join(format!("apply/{name}.yaml")), text)?)
}

fn reports(machine: &Machine, problem: &str) -> Result<()> {
    until("balsa status shows the problem", || says(&machine.balsa_fails("status")?, problem))
}
