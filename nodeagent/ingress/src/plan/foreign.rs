//! Classifies the annotations that Balsa does not implement.
//!
//! Controllers keep adding annotations, so names are judged by the words in them and not by a complete list. A name
//! that is wrongly taken for a restriction costs an outage with an event; the opposite mistake publishes a private site.

use k8s_openapi::api::networking::v1::Ingress;

use crate::world::annotation;

pub const NGINX: &str = "nginx.ingress.kubernetes.io";

/// Parts of the names that controllers use.
const CONTROLLERS: &str = "ingress nginx traefik haproxy konghq projectcontour apisix zalando.org f5.com citrix.com \
    netscaler ngrok getambassador openshift.io cloud.google.com networking.gke.io bluemix.net caddy cloudflare bunkerweb";
/// These words mark a restriction under any prefix.
const CERTAIN: &str = "whitelist allowlist blacklist denylist blocklist source-range auth-url auth-type auth-secret \
    basic-auth middlewares";
/// These words mark a restriction under the prefix of a controller.
const LIKELY: &str = "auth white-list allow-list black-list block- deny allowed cidr acl- -acl access-list access-rule \
    ip-restriction security-group snippet config-frontend config-backend config-proxy config-defaults middleware plugin \
    filter predicate policies traffic-policy access-policy modsecurity owasp waf app-protect appprotect jwt oidc saml \
    api-key client-ca ca-secret client-cert verify-client mtls tls.options passthrough private-ip scheme conditions. \
    actions. matcher permanent-redirect temporal-redirect request-redirect pomerium konghq.com/methods \
    konghq.com/headers konghq.com/snis konghq.com/override skipper-routes backend-config responder";
/// These have one of the words above, but restrict nothing or only modify another annotation.
const HARMLESS: &str = "enable-global-auth limit-whitelist limit-allowlist ignored-cidrs redirect-code auth-realm cors \
    auth-tls-verify-depth auth-tls-error-page auth-tls-pass-certificate-to-upstream auth-cache- auth-keepalive";
/// ingress-nginx applies these to all paths of a host, whichever Ingress has them.
const OF_HOST: [&str; 3] = ["server-snippet", "auth-tls-secret", "ssl-passthrough"];
/// The value true of these switches keeps plain HTTP from the backend.
const TLS_ONLY: &str = "ssl-redirect force-https redirect-to-https router.tls";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Effect {
    Restricts,
    RestrictsHost,
    /// Balsa meets it by redirecting to HTTPS.
    RequiresTls,
    /// It belongs to a controller, and restricts nothing.
    Ignored,
    Unrelated,
}

pub fn effect(name: &str, value: &str) -> Effect {
    let name = name.to_ascii_lowercase();
    let has = |words: &str| words.split(' ').any(|word| name.contains(word));
    let is_only = |words: &[&str]| value.split(',').all(|word| words.contains(&word.trim()));
    let (prefix, last) = name.rsplit_once('/').unwrap_or((&name, &name));
    let is_of_controller = CONTROLLERS.split(' ').any(|word| prefix.contains(word));
    let is_off = boolean(value) == Some(false) || matches!(value, "off" | "none" | "disabled");
    match last {
        "ingress.allow-http" if is_off => Effect::RequiresTls,
        _ if !is_of_controller => {
            if has(CERTAIN) && !is_off {
                Effect::Restricts
            } else {
                Effect::Unrelated
            }
        }
        "router.entrypoints" | "protocols" if is_only(&["websecure", "https", "grpcs"]) => {
            Effect::RequiresTls
        }
        // Traefik's other entry points are usually ports that only some clients reach.
        "router.entrypoints" if !is_only(&["web", "websecure", "http", "https"]) => Effect::Restricts,
        "scheme" if value == "internet-facing" => Effect::Ignored,
        _ if TLS_ONLY.split(' ').any(|word| last.ends_with(word)) && !is_off => Effect::RequiresTls,
        // Any of a router's TLS settings makes Traefik serve it only with TLS.
        _ if last == "router.tls.certresolver" || last.starts_with("router.tls.domains") => {
            Effect::RequiresTls
        }
        _ if is_off || has(HARMLESS) => Effect::Ignored,
        _ if prefix == NGINX && OF_HOST.contains(&last) => Effect::RestrictsHost,
        _ if has(CERTAIN) || has(LIKELY) => Effect::Restricts,
        _ => Effect::Ignored,
    }
}

pub fn restricts_host(ingress: &Ingress) -> bool {
    let mut all = ingress.metadata.annotations.iter().flatten();
    all.any(|(name, value)| effect(name, value.trim()) == Effect::RestrictsHost)
}

/// A canary relies on the checks of the Ingress that has the same paths, so it must never serve in its place.
pub fn is_canary(ingress: &Ingress) -> bool {
    annotation(ingress, &format!("{NGINX}/canary")).is_some_and(|value| boolean(value.trim()) == Some(true))
}

/// Takes the spellings that Go takes.
pub fn boolean(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
        "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotations_are_classified() {
        let restricting = "NGINX/auth-signin=x NGINX/auth-proxy-set-headers=x NGINX/stream-snippet=x NGINX/auth-tls-match-cn=x
            traefik.ingress.kubernetes.io/router.pathmatcher=Path NGINX/configuration-snippet=x NGINX/enable-modsecurity=true
            NGINX/whitelist-source-ranges=x ingress.kubernetes.io/whitelist-source-range=x
            traefik.ingress.kubernetes.io/router.middlewares=x traefik.ingress.kubernetes.io/router.tls.options=x
            traefik.ingress.kubernetes.io/router.entrypoints=vpn haproxy.org/allow-list=x haproxy.org/deny-list=x
            haproxy-ingress.github.io/oauth=x haproxy.router.openshift.io/ip_whitelist=x konghq.com/plugins=x
            alb.ingress.kubernetes.io/inbound-cidrs=x alb.ingress.kubernetes.io/scheme=internal nginx.com/jwt-key=x
            nginx.org/basic-auth-secret=x zalando.org/skipper-filter=x k8s.apisix.apache.org/enable-auth=true
            ingress.pomerium.io/policy=x example.com/ip-allowlist=x traefik.frontend.auth.basic=x";
        let tls_only = "kubernetes.io/ingress.allow-http=false traefik.ingress.kubernetes.io/router.tls=true
            traefik.ingress.kubernetes.io/router.entrypoints=websecure konghq.com/protocols=https
            haproxy.org/ssl-redirect=true traefik.ingress.kubernetes.io/router.tls.certresolver=x";
        let ignored = "NGINX/proxy-buffering=on NGINX/enable-modsecurity=false NGINX/cors-allow-origin=x
            NGINX/limit-rps=9 NGINX/limit-whitelist=x NGINX/auth-cache-key=x NGINX/auth-keepalive=9
            traefik.ingress.kubernetes.io/router.entrypoints=web,websecure konghq.com/strip-path=true";
        let unrelated = "cert-manager.io/cluster-issuer=x kubernetes.io/ingress.class=x example.com/author=x
            acme.cert-manager.io/http01-ingress-class=x kubectl.kubernetes.io/last-applied-configuration=x";
        for (annotations, expected) in [
            (restricting, Effect::Restricts),
            ("NGINX/auth-tls-secret=x NGINX/server-snippet=x", Effect::RestrictsHost),
            (tls_only, Effect::RequiresTls),
            (ignored, Effect::Ignored),
            (unrelated, Effect::Unrelated),
        ] {
            for annotation in annotations.replace("NGINX", NGINX).split_whitespace() {
                let (name, value) = annotation.split_once('=').unwrap();
                assert_eq!(effect(name, value), expected, "{annotation}");
            }
        }
    }
}
