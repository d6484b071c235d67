//! Has a server evaluate CEL expressions, as the messages of an admission policy.
//!
//! kube-apiserver takes up to a second to load a policy, so one policy holds all expressions of a script. The name of
//! the object in a dry run chooses the expression.

use anyhow::{Result, bail};
use balsa_machinery::json::text;
use http::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::client::{Client, Reply, Request};
use super::limits;
use super::script::{Script, Verb};

const POLICIES: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies";
const BINDINGS: &str = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings";
const DENIED: &str = "denied request: ";

/// `policy.yaml`
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Policy {
    policy: Value,
    binding: Value,
    object: Value,
}

impl Policy {
    /// A reply for each `evaluate` of the script: the refusal of the expression, or its value.
    pub async fn evaluate(&self, client: &mut Client, script: &Script) -> Result<Vec<Reply>> {
        let steps = script.steps.iter().filter(|step| step.verb == Verb::Evaluate);
        let mut replies = Vec::new();
        let token = format!("ready-{:x}", rand::random::<u64>());
        let mut validations = vec![validation("ready", &format!("'{token}'"))];
        for (index, step) in steps.enumerate() {
            let candidate = validation(&format!("e{index}"), text(&step.body, ""));
            let policy = self.with(std::slice::from_ref(&candidate));
            let reply =
                client.send(&Request::new(Method::POST, &format!("{POLICIES}?dryRun=All"), &policy)).await?;
            validations.extend(reply.is_success().then_some(candidate));
            replies.push(reply);
        }
        client.expect(&Request::new(Method::POST, POLICIES, &self.with(&validations))).await?;
        client.expect(&Request::new(Method::POST, BINDINGS, &self.binding)).await?;
        let deadline = Instant::now() + limits::WAIT;
        while !self.message(client, script, "ready").await?.contains(&token) {
            if Instant::now() > deadline {
                bail!("the policy took no effect");
            }
            tokio::time::sleep(limits::POLL_INTERVAL).await;
        }
        for (index, reply) in replies.iter_mut().enumerate().filter(|(_, reply)| reply.is_success()) {
            let value = self.message(client, script, &format!("e{index}")).await?;
            *reply =
                Reply { code: 200, body: json!({ "value": value }).to_string().into(), ..Reply::default() };
        }
        Ok(replies)
    }

    /// The paths of the objects that `evaluate` leaves behind.
    pub fn objects(&self) -> [String; 2] {
        [(POLICIES, &self.policy), (BINDINGS, &self.binding)]
            .map(|(collection, object)| format!("{collection}/{}", text(object, "/metadata/name")))
    }

    fn with(&self, validations: &[Value]) -> Value {
        let mut policy = self.policy.clone();
        policy["spec"]["validations"] = validations.into();
        policy
    }

    async fn message(&self, client: &mut Client, script: &Script, name: &str) -> Result<String> {
        let mut object = self.object.clone();
        object["metadata"]["name"] = name.into();
        let path = format!("{}?dryRun=All", script.collection);
        let status = client.send(&Request::new(Method::POST, &path, &object)).await?.json();
        let message = text(&status, "/message");
        Ok(message.split_once(DENIED).map_or(message, |(_, own)| own).to_owned())
    }
}

/// Denies the object of this name. If the expression fails, both servers fall back to `message`.
fn validation(name: &str, expression: &str) -> Value {
    let printed = format!("strings.quote('%s'.format([dyn({expression})]))");
    json!({
        "expression": format!("request.name != '{name}'"),
        "messageExpression": format!("request.name == '{name}' ? {printed} : ''"),
        "message": "fails",
    })
}
