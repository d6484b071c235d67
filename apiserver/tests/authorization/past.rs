//! Walks over the same rights in the past, versions and logs included. Each read needs today's right and the permission for history.

use super::Right;
use super::doors::{Ask, Door};
use super::world::{self, World};

#[tokio::test(flavor = "multi_thread")]
async fn the_past_needs_todays_right_and_the_permission_for_history() {
    check_the_past(Right::all()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_past_needs_each_right_of_a_sample() {
    check_the_past(Right::sample()).await;
}

async fn check_the_past(rights: Vec<Right>) {
    let (mut world, mut faults) = (World::start(&rights).await, Vec::new());
    let list = world.admin().get("/api/v1/namespaces").await.ok();
    let at = list["metadata"]["resourceVersion"].as_str().and_then(|revision| revision.parse().ok());
    for has_permission in [false, true] {
        for (index, right) in rights
            .iter()
            .enumerate()
            .filter(|(_, right)| right.is_served(Door::Rest) && right.kind.prefix().is_some())
        {
            let is_read = matches!(right.verb, "get" | "list" | "watch")
                && matches!(right.subresource, "" | "status" | "log");
            let ask = Ask { at, ..right.ask() };
            for (user, has_right) in [(world::all_but(index), false), (world::only(index), true)] {
                let versions = world.ask(Door::History, &user, &ask).await.expect("a response");
                let may_get = has_right == (right.verb == "get" && right.subresource.is_empty());
                let is_shown = versions.code == 200 && versions.text.contains(world::LABEL);
                if !(if may_get && has_permission { is_shown } else { versions.is_unauthorized() }) {
                    faults.push(format!(
                        "versions for {right} as {user}, permission {has_permission}: {versions}"
                    ));
                }
                let Some(outcome) = world.ask(Door::Rest, &user, &ask).await else { continue };
                let is_right = match (has_right, is_read, has_permission) {
                    (false, ..) | (true, true, false) => outcome.is_unauthorized(),
                    (true, false, _) => matches!(outcome.code, 403 | 405),
                    // The pod has several containers, and the request names none.
                    (true, true, true) => {
                        outcome.code == 200
                            || (right.subresource == "log" && outcome.text.contains("container name"))
                    }
                };
                let fault = world
                    .overstepped(&Right { verb: "get", ..*right }, &outcome)
                    .await
                    .or((!is_right).then(|| outcome.to_string()));
                faults.extend(
                    fault.map(|why| format!("{right} as {user}, permission {has_permission}: {why}")),
                );
            }
        }
        world.grant_to_all("balsa:history-viewer").await;
    }
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}
