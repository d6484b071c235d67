//! Validation of a container's probes and lifecycle hooks.

use balsa_machinery::names;

use crate::kinds::cursor::Cursor;

const COUNTS: &[&str] =
    &["initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold"];

/// `grace` is the `terminationGracePeriodSeconds` of the pod.
pub(super) fn validate(container: Cursor, grace: Cursor) {
    for hook in ["lifecycle.postStart", "lifecycle.preStop"] {
        container.at(hook).if_set(|hook| handler(hook, grace));
    }
    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        let Some(probe) = container.get(name) else { continue };
        handler(probe, grace);
        probe.none_negative(COUNTS);
        let (own_grace, successes) =
            (probe.at("terminationGracePeriodSeconds"), probe.at("successThreshold"));
        if own_grace.is_set() && own_grace.int() <= 0 {
            own_grace.invalid("must be greater than 0");
        }
        if name == "readinessProbe" {
            own_grace.if_set(|seconds| seconds.invalid("must not be set for readinessProbes"));
        } else if successes.is_set() && successes.int() != 1 {
            successes.invalid("must be 1");
        }
    }
}

fn handler(handler: Cursor, grace: Cursor) {
    let mut kinds =
        ["exec", "httpGet", "tcpSocket", "grpc", "sleep"].into_iter().filter(|kind| handler.has(kind));
    let Some(kind) = kinds.next() else { return handler.missing("must specify a handler type") };
    let action = handler.at(kind);
    match kind {
        "exec" => action.require_all(&["command"]),
        "httpGet" => http_get(action),
        "sleep" => {
            let seconds = action.at("seconds").int();
            if grace.is_set() && !(0..=grace.int()).contains(&seconds) {
                let detail = format!(
                    "must be non-negative and less than terminationGracePeriodSeconds ({})",
                    grace.int()
                );
                action.invalid_as(seconds, detail);
            }
        }
        _ => action.at("port").port(),
    }
    kinds.for_each(|kind| handler.at(kind).forbidden("may not specify more than 1 handler type"));
}

fn http_get(action: Cursor) {
    action.at("path").required();
    action.at("port").port();
    action.at("scheme").optional_one_of(&["HTTP", "HTTPS"]);
    let headers = action.at("httpHeaders");
    headers.items().for_each(|header| headers.name_as(header.text_of("name"), names::http_header));
}
