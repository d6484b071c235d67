//! What was authorized is what is read or written: every verb of every resource and subresource, through both doors.
//!
//! The walk follows the table of kinds, which discovery is held against. For each verb there are two users. One has that
//! single right, on the object `mine` of namespace `dev`: the request must get past authorization, and may show and
//! change nothing else. The other has every right but that one, and all of them elsewhere: the same request is refused.
//! Verbs that are not served are tried as well; they must not fall back to another resource.

mod doors;
mod past;
mod pod_addresses;
mod world;

use balsa_apiserver::kinds::{self, Kind};

use crate::each;
use doors::{Ask, Door, Outcome};
use world::World;

const VERBS: [&str; 8] = ["get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"];

/// One resource or subresource and one verb.
#[derive(Clone, Copy)]
pub struct Right {
    pub kind: &'static Kind,
    /// Empty: the object itself.
    pub subresource: &'static str,
    pub verb: &'static str,
}

impl Right {
    fn all() -> Vec<Right> {
        let mut rights = Vec::new();
        for kind in kinds::all() {
            let subresources = kind.subresources.iter().map(|subresource| subresource.name);
            for subresource in std::iter::once("").chain(subresources) {
                rights.extend(VERBS.map(|verb| Right { kind, subresource, verb }));
            }
        }
        rights
    }

    /// For the short form of a sweep. The step shares no factor with the number of verbs, so every verb occurs.
    fn sample() -> Vec<Right> {
        Right::all().into_iter().step_by(2 * VERBS.len() + 1).collect()
    }

    fn is_served(&self, door: Door) -> bool {
        let connects = matches!(self.subresource, "log" | "exec" | "attach" | "portforward" | "proxy");
        let verbs = match self.subresource {
            "" => self.kind.verbs,
            name => self.kind.subresource(name).expect("of the table").verbs,
        };
        verbs.contains(&self.verb) && !(door == Door::Grpc && (connects || self.verb == "deletecollection"))
    }

    /// Sessions in a pod take the right to create as well, however they are asked for.
    fn needs_more(&self) -> bool {
        self.verb == "get" && matches!(self.subresource, "exec" | "attach" | "portforward")
    }

    /// The request for the one object, or for its collection.
    fn ask(&self) -> Ask {
        let (namespace, name) = world::mine(self.kind);
        Ask::new(self, namespace, name)
    }
}

impl std::fmt::Display for Right {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Kind { group, version, plural, .. } = self.kind;
        write!(f, "{} {group}/{version} {plural}/{}", self.verb, self.subresource)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_right_is_enough_for_its_request_and_for_nothing_else() {
    check_each_alone(Right::all()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_right_of_a_sample_is_enough_for_its_request_and_for_nothing_else() {
    check_each_alone(Right::sample()).await;
}

async fn check_each_alone(rights: Vec<Right>) {
    let mut world = World::start(&rights).await;
    let mut faults = Vec::new();
    for (index, right) in rights.iter().enumerate() {
        for door in [Door::Rest, Door::Grpc] {
            let Some(refused) = world.ask(door, &world::all_but(index), &right.ask()).await else { continue };
            if !refused.is_unauthorized() {
                faults.push(format!("{right} by {door:?} without the right: {refused}"));
            }
            let asked = world.ask(door, &world::only(index), &right.ask()).await;
            let outcome = asked.expect("the door has such a request: it was just made");
            let is_right = match (right.is_served(door), right.needs_more()) {
                (true, false) => !outcome.is_unauthorized(),
                (true, true) => outcome.is_unauthorized(),
                (false, _) => matches!(outcome.code, 400 | 403..=405),
            };
            if !is_right {
                faults.push(format!("{right} by {door:?} with the right: {outcome}"));
            }
            faults.extend(
                world.overstepped(right, &outcome).await.map(|why| format!("{right} by {door:?}: {why}")),
            );
        }
    }
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

/// A request whose address is not that of the object which was authorized, or is none at all.
struct Detour {
    ask: Ask,
    door: Door,
    codes: &'static [u16],
}

fn detours(kind: &'static Kind) -> Vec<Detour> {
    let mut detours = Vec::new();
    let mut add = |door, ask, codes| detours.push(Detour { ask, door, codes });
    let (namespace, name) = world::mine(kind);
    for verb in VERBS {
        let right = Right { kind, subresource: "", verb };
        let plain = Ask::new(&right, namespace, name);
        if !kind.namespaced {
            // The administrator of a namespace reaches nothing outside of it by naming it first.
            for name in [name, world::other(kind).1] {
                let below = Ask { below: "dev", ..Ask::new(&right, "", name) };
                add(Door::Rest, below.clone(), &[404]);
                add(Door::Grpc, below, &[403, 404, 405]);
            }
        } else if kind.serves(verb) && !matches!(verb, "list" | "watch") {
            let nowhere = Ask { namespace: "", ..plain.clone() };
            add(Door::Rest, nowhere.clone(), &[404, 405]);
            add(Door::Grpc, nowhere, &[400, 404, 405]);
        }
        if matches!(verb, "list" | "watch") && kind.serves(verb) {
            // Authorized for one name, asked to select another.
            let crossed = Ask { is_named: true, selects: world::other(kind).1, ..plain };
            add(Door::Grpc, crossed.clone(), &[400]);
            if verb == "watch" {
                add(Door::Rest, crossed, &[400]);
            }
        }
    }
    detours
}

#[tokio::test(flavor = "multi_thread")]
async fn no_detour_leads_past_authorization() {
    let mut world = World::start(&[]).await;
    let mut faults = Vec::new();
    for kind in kinds::all() {
        for Detour { ask, door, codes } in detours(kind) {
            let user = if ask.below.is_empty() { world::EVERYWHERE } else { world::IN_DEV };
            let Some(outcome) = world.ask(door, user, &ask).await else { continue };
            if !codes.contains(&outcome.code) {
                faults.push(format!("{ask:?} by {door:?}: {outcome}"));
            }
        }
        let untouched = Right { kind, subresource: "", verb: "get" };
        let nothing = Outcome { code: 404, text: String::new() };
        faults.extend(
            world.overstepped(&untouched, &nothing).await.map(|why| format!("{}: {why}", kind.plural)),
        );
    }
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_creates_takes_the_right_to_create() {
    let rights = Right::all();
    let mut world = World::start(&rights).await;
    let mut faults = Vec::new();
    for (index, right) in rights.iter().enumerate() {
        let creates = match right.verb {
            "update" => right.kind.traits.create_on_update,
            "patch" => true,
            _ => false,
        };
        if !creates || !right.subresource.is_empty() || !right.is_served(Door::Rest) {
            continue;
        }
        let (namespace, _) = world::mine(right.kind);
        let ask = Ask { is_apply: right.verb == "patch", ..Ask::new(right, namespace, world::ABSENT) };
        for door in [Door::Rest, Door::Grpc] {
            let outcome =
                world.ask(door, &world::only(index), &ask).await.expect("both doors update and patch");
            if !outcome.text.contains("cannot create resource") {
                faults.push(format!("{right} by {door:?}: {outcome}"));
            }
            faults.extend(
                world.overstepped(right, &outcome).await.map(|why| format!("{right} by {door:?}: {why}")),
            );
        }
    }
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

/// The walk follows the table; both discovery documents must not offer more.
#[tokio::test(flavor = "multi_thread")]
async fn discovery_offers_what_the_walk_walks_over() {
    let world = World::start(&[]).await;
    let mut walked: Vec<String> =
        Right::all().iter().filter(|right| right.is_served(Door::Rest)).map(ToString::to_string).collect();
    let mut offered = Vec::new();
    for kind in kinds::all() {
        let list = world.admin().get(&doors::group_path(kind)).await.ok();
        let Kind { group, version, .. } = &**kind;
        for resource in list["resources"].as_array().expect("resources") {
            let name = resource["name"].as_str().expect("text");
            let (plural, subresource) = name.split_once('/').unwrap_or((name, ""));
            for verb in each(&resource["verbs"], "") {
                offered.push(format!("{verb} {group}/{version} {plural}/{subresource}"));
            }
        }
    }
    walked.sort();
    offered.sort();
    offered.dedup();
    assert_eq!(offered, walked);
    let types = world.component().discover().await.expect("discovery");
    for ty in types {
        let kind = kinds::lookup(&ty.group, &ty.version, &ty.resource);
        assert_eq!(kind.expect("of the table").verbs, ty.verbs, "{}", ty.resource);
    }
}
