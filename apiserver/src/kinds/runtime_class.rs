//! RuntimeClasses: a handler of the container runtime, and what it adds to its pods.

use serde_json::json;

use super::check::all_immutable;
use super::cursor::{Cursor, judge};
use super::pod::{resources, scheduling};
use super::{Hooks, lifecycle, names};

pub(super) const HOOKS: Hooks = Hooks {
    validate: |class| judge(class, validate),
    validate_update: |new, old| all_immutable(new, old, &["/handler"]),
    ..Hooks::NONE
};

fn validate(class: Cursor) {
    class.at("handler").required_name(names::dns_label);
    resources::amounts(class.at("overhead").holding(&json!({"limits": class.value["overhead"]["podFixed"]})));
    class.at("scheduling.nodeSelector").check(|map, path, errors| lifecycle::labels(map, "", path, errors));
    class.at("scheduling.tolerations").items().for_each(|item| item.check(scheduling::toleration));
}
