//! One webhook of a configuration, compiled.

use std::time::Duration;

use balsa_cel::Type;
use balsa_cel::admission::environment;
use balsa_kinds::policy::Compiled;
use balsa_kinds::walk::{int, items, text};
use serde_json::{Value, json};

use crate::egress::Egress;
use crate::remote::Logins;
use crate::webhook::Webhook;

pub(super) struct Hook {
    pub name: String,
    pub configuration: String,
    /// What it is for, as a `MatchResources` of policies.
    pub constraints: Value,
    pub conditions: Vec<Compiled>,
    /// No good answer refuses the write.
    pub fails: bool,
    pub timeout: Duration,
    pub may_run_dry: bool,
    /// It is asked once more if the object changes after it.
    pub wants_changes: bool,
    /// Of the review that it is sent; None if it names none that is known.
    pub review_version: Option<&'static str>,
    pub server: Webhook,
}

/// The versions of `AdmissionReview`.
const REVIEWS: [&str; 2] = ["v1", "v1beta1"];

impl Hook {
    /// The webhooks of a configuration. One without rules is for nothing.
    pub fn all(configuration: &Value, logins: &Logins, egress: &Egress) -> Vec<Hook> {
        let name = text(configuration, "/metadata/name");
        let hooks = items(configuration, "/webhooks").iter();
        hooks
            .filter(|hook| !items(hook, "/rules").is_empty())
            .map(|hook| Hook::new(name, hook, logins, egress))
            .collect()
    }

    fn new(configuration: &str, hook: &Value, logins: &Logins, egress: &Egress) -> Hook {
        let environment = environment(false, true);
        let conditions = items(hook, "/matchConditions")
            .iter()
            .map(|condition| Compiled::new(text(condition, "/expression"), &environment, &[Type::Bool]));
        let mut accepted = items(hook, "/admissionReviewVersions").iter().filter_map(Value::as_str);
        Hook {
            name: text(hook, "/name").to_owned(),
            configuration: configuration.to_owned(),
            constraints: json!({
                "resourceRules": hook["rules"], "matchPolicy": hook["matchPolicy"],
                "namespaceSelector": hook["namespaceSelector"], "objectSelector": hook["objectSelector"],
            }),
            conditions: conditions.collect(),
            fails: text(hook, "/failurePolicy") != "Ignore",
            timeout: Duration::from_secs(int(hook, "/timeoutSeconds").unwrap_or(10).clamp(1, 30) as u64),
            may_run_dry: matches!(text(hook, "/sideEffects"), "None" | "NoneOnDryRun"),
            wants_changes: text(hook, "/reinvocationPolicy") == "IfNeeded",
            review_version: accepted.find_map(|version| REVIEWS.into_iter().find(|known| *known == version)),
            server: Webhook::of(&hook["clientConfig"], egress).authenticated(logins),
        }
    }

    /// Told from all others.
    pub fn key(&self) -> String {
        format!("{}/{}", self.configuration, self.name)
    }
}
