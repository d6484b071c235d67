//! Scales, restarts, undoes and deletes. A GET shows what would happen, and the POST of its form does it.
//!
//! The form carries what the person saw, so the write fails if the object was replaced, or if an undo would now differ.

use anyhow::{Context, Result, bail, ensure};
use aws_lc_rs::digest::{SHA256, digest};
use balsa_history::output;
use balsa_history::resources::text;
use balsa_history::undo::Undo;
use http::Method;
use jiff::Timestamp;
use maud::{Markup, html};
use serde_json::{Value, json};

use crate::address::Address;
use crate::view::View;
use crate::widgets::{difference, empty};

const UNKNOWN: &str = "the actions are scale, restart, undo and delete";

pub async fn propose(view: &View) -> Result<Markup> {
    let (cluster, object) = (view.today(), view.subject()?);
    let (path, name) = (view.resources.path(&object)?, output::object(&object, ""));
    let form = |target: &Address, seen: &str, label: &str, question: Markup| {
        html! {
            section { form method="post" action=(target) {
                (question)
                input type="hidden" name="seen" value=(seen);
                p { button #confirm .primary.danger[label == "Delete"] { (label) } " " a.button href=(view.link("object", &object)) { "Cancel" } }
            } }
        }
    };
    let (label, question) = match view.address.get("do") {
        "undo" => {
            let undo = Undo::plan(&cluster, &view.resources, &object, view.moment("to")?).await?;
            if undo.fields.is_empty() {
                return Ok(empty(&format!("{name} is already as it was then.")));
            }
            undo.check(&cluster).await?;
            let question = html! { p { (if undo.creates { "This creates " } else { "This updates " }) b { (name) } ":" } (difference(&undo.fields)) };
            return Ok(form(&view.address.with("to", undo.to), &fingerprint(&undo)?, "Undo", question));
        }
        "scale" => {
            let scale: Value = cluster.get(&format!("{path}/scale")).await?;
            let replicas = scale["spec"]["replicas"].as_u64().unwrap_or(0);
            (
                "Scale",
                html! { label { "Replicas of " b { (name) } " " input name="replicas" type="number" min="0" required autofocus value=(replicas); } },
            )
        }
        "restart" => ("Restart", html! { p { "This replaces all pods of " b { (name) } " in a rollout." } }),
        "delete" => {
            ("Delete", html! { p { "This deletes " b { (name) } " and all that it owns or contains." } })
        }
        _ => bail!(UNKNOWN),
    };
    Ok(form(&view.address, text(&cluster.get::<Value>(&path).await?["metadata"]["uid"]), label, question))
}

/// Returns the page to show next.
pub async fn perform(view: &View, form: &Address) -> Result<Address> {
    let (cluster, object) = (view.today(), view.subject()?);
    let (path, next) = (view.resources.path(&object)?, view.link("object", &object).with("at", ""));
    let seen = form.find("seen").context("the form is incomplete: go back and load it again")?;
    let (method, path, body) = match view.address.get("do") {
        "undo" => {
            let undo = Undo::plan(&cluster, &view.resources, &object, view.moment("to")?).await?;
            ensure!(
                fingerprint(&undo)? == seen,
                "the object has changed meanwhile: go back and check the difference again"
            );
            return undo.write(&cluster).await.map(|()| next);
        }
        "scale" => {
            let replicas: u32 =
                form.get("replicas").parse().context("replicas must be a whole number, 0 or more")?;
            (
                Method::PATCH,
                format!("{path}/scale"),
                json!({ "metadata": { "uid": seen }, "spec": { "replicas": replicas } }),
            )
        }
        "restart" => {
            let template = json!({ "metadata": { "annotations": { "kubectl.kubernetes.io/restartedAt": Timestamp::now() } } });
            (Method::PATCH, path, json!({ "metadata": { "uid": seen }, "spec": { "template": template } }))
        }
        "delete" => (
            Method::DELETE,
            path,
            json!({ "preconditions": { "uid": seen }, "propagationPolicy": "Background" }),
        ),
        _ => bail!(UNKNOWN),
    };
    cluster.send::<Value>(method, &path, Some(&body)).await.map(|_| next)
}

/// Unlike the resourceVersion, it stays the same while a controller updates the status.
fn fingerprint(undo: &Undo) -> Result<String> {
    Ok(format!("{:?}", digest(&SHA256, &serde_json::to_vec(&undo.fields)?)))
}
