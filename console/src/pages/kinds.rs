//! Lists the cluster's resources by group, custom ones too.

use std::collections::BTreeMap;

use maud::{Markup, html};

use crate::view::View;

pub fn render(view: &View) -> Markup {
    let (names, mut groups) = (view.resources.listable(), BTreeMap::<_, Vec<_>>::new());
    for name in &names {
        let (resource, group) = name.split_once('.').unwrap_or((name, ""));
        groups.entry(group).or_default().push((resource, view.address.to("table").with("kind", name)));
    }
    html! {
        div.kinds {
            @for (group, resources) in groups {
                section {
                    h2 { (if group.is_empty() { "core" } else { group }) }
                    @for (resource, address) in resources { div { a data-row href=(address) { (resource) } } }
                }
            }
        }
    }
}
