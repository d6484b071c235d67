//! Renders what surrounds every page: the navigation, the search, the namespace and the time slider.

use balsa_history::cluster::{changes_path, qualified};
use balsa_history::output::local;
use balsa_history::resources::{items, text};
use balsa_machinery::history::ChangeList;
use http::Method;
use jiff::Timestamp;
use maud::{DOCTYPE, Markup, html};
use serde_json::{Value, json};

use crate::pages;
use crate::view::{ALL, View};
use crate::widgets::hidden;

/// Each has a label, a URL and the key that follows `g`.
const NAVIGATION: [&[(&str, &str, &str)]; 4] = [
    &[("Overview", "overview", "o"), ("Timeline", "timeline", "t"), ("Events", "table?kind=events", "e")],
    &[
        ("Pods", "table?kind=pods", "p"),
        ("Deployments", "table?kind=deployments.apps", "d"),
        ("StatefulSets", "table?kind=statefulsets.apps", "f"),
        ("DaemonSets", "table?kind=daemonsets.apps", "a"),
        ("Jobs", "table?kind=jobs.batch", "j"),
    ],
    &[
        ("Services", "table?kind=services", "s"),
        ("ConfigMaps", "table?kind=configmaps", "c"),
        ("Volume claims", "table?kind=persistentvolumeclaims", "v"),
        ("All kinds", "kinds", "k"),
    ],
    &[("Nodes", "table?kind=nodes", "n"), ("Store", "store", "r")],
];
const KEYS: [(&str, &str); 8] = [
    ("/", "Search: a kind, deploy/web, or part of a pod's name"),
    ("f", "Filter the table or the log"),
    ("n", "Choose the namespace"),
    ("t", "Choose the time"),
    ("j k", "Next and previous row; Enter opens it"),
    ("g", "Then the key beside a page: go there"),
    ("d", "Dark or light"),
    ("?", "This help"),
];

pub async fn around(view: &View, content: Markup) -> Markup {
    let (user, namespace, slider) = futures::join!(user(view), namespace(view), slider(view));
    let title = pages::title(view);
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Balsa" }
                link rel="stylesheet" href="console.css";
                link rel="icon" href="icon.svg";
                script type="module" blocking="render" src="console.js" {}
            }
            body.past[view.cluster.at.is_some()] data-address=(view.address) data-live[pages::is_live(view)] {
                (navigation(view, user))
                header {
                    form action="go" role="search" {
                        (hidden(&view.address.to("go"), &[]))
                        input #search name="q" list="kinds" placeholder="Search: pods, deploy/web" aria-label="Search" autocomplete="off" data-key="/";
                        datalist #kinds { @for kind in view.resources.listable() { option value=(kind) {} } }
                    }
                    (namespace) (slider)
                }
                main {
                    p #offline .notice.bad role="alert" hidden { "Disconnected from the console, so this page is stale. Is " code { "balsa console" } " still running?" }
                    div.heading { h1 { (title) } (pages::controls(view)) }
                    div #content { (content) }
                }
                div #help popover { h2 { "Keys" } dl { @for (key, effect) in KEYS { dt { kbd { (key) } } dd { (effect) } } } }
            }
        }
    }
}

fn navigation(view: &View, user: Option<String>) -> Markup {
    let kind = view.resources.subject(view.address.get("kind"), "", "");
    let current =
        kind.map_or_else(|_| view.address.page.clone(), |kind| format!("table?kind={}", qualified(&kind)));
    html! {
        nav aria-label="Pages" {
            a.brand href=(view.address.to("overview")) { img src="icon.svg" alt=""; "Balsa" }
            @for group in NAVIGATION {
                div {
                    @for (label, url, key) in group {
                        a href=(view.address.to(url)) data-key={ "g" (key) } aria-current=[(*url == current).then_some("page")] { (label) kbd { (key) } }
                    }
                }
            }
            footer {
                p { b { (user.unwrap_or_default()) } br; (view.cluster.kubeconfig.current_context.as_deref().unwrap_or_default()) }
                button #theme data-key="d" { "Theme" } " " button popovertarget="help" data-key="?" { "Keys" }
            }
        }
    }
}

async fn user(view: &View) -> Option<String> {
    let review = json!({ "apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview" });
    let review: Value = view
        .today()
        .send(Method::POST, "/apis/authentication.k8s.io/v1/selfsubjectreviews", Some(&review))
        .await
        .ok()?;
    Some(text(&review["status"]["userInfo"]["username"]).to_owned())
}

/// It is a text field, since a user may have rights in a namespace without the right to list namespaces.
async fn namespace(view: &View) -> Markup {
    let known = view.table("namespaces", Vec::new()).await.unwrap_or_default();
    let target = if view.address.find("name").is_some() {
        view.address.to("table").with("kind", view.address.get("kind"))
    } else {
        view.address.clone()
    };
    let shown = if view.cluster.namespace.is_empty() { "all" } else { &view.cluster.namespace };
    html! {
        form action=(target.page) {
            (hidden(&target, &["ns", "from"]))
            label { "Namespace " input #namespace name="ns" list="namespaces" placeholder=(shown) required autocomplete="off" data-key="n"; }
            datalist #namespaces {
                option value=(ALL) { "all namespaces" }
                @for row in items(&known["rows"]) { option value=(text(&row["cells"][0])) {} }
            }
        }
    }
}

async fn slider(view: &View) -> Markup {
    // No change is that new, so the answer has only the archive's reach.
    let probe = changes_path(&view.cluster.namespace, &vec![("since", (i64::MAX - 1).to_string())]);
    let reach =
        view.cluster.get::<ChangeList>(&probe).await.map(|list| list.reaches_back_to.unwrap_or_default());
    let time = view.cluster.time_of(view.cluster.at).await.unwrap_or_default();
    let now = Timestamp::now();
    html! {
        form.time action=(view.address.page) {
            (hidden(&view.address, &["at", "from"]))
            @match reach {
                Ok(oldest) => {
                    input #slider type="range" aria-label="Time" title={ "History reaches back to " (local(oldest)) }
                        min=(oldest.as_second() + 1) max=(now.as_second() + 1) value=(time.map_or(now.as_second() + 1, Timestamp::as_second));
                    input #at name="at" aria-label="Time" placeholder="14:05, 10m ago" value=[time.map(local)] autocomplete="off" data-key="t";
                }
                Err(error) => span.muted title=(format!("{error:#}")) { "No history here" }
            }
            @if view.address.find("at").is_some() { a.button #now href=(view.address.with("at", "").with("from", "")) { "Back to now" } }
            @else if pages::is_live(view) { span #live .good { "● Live" } }
        }
    }
}
