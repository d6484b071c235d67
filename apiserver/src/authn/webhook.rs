//! `--authentication-token-webhook-config-file`: a TokenReview is sent elsewhere, and its answer counts for a while.
//!
//! Source: k8s.io/apiserver `plugin/pkg/authenticator/token/webhook` (behaviour).

use std::net::IpAddr;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;

use super::{Identity, add_authenticated};
use crate::remote::{Answers, RemoteWebhook};
use crate::request::User;
use crate::sharing::Consumer;

pub struct TokenWebhook {
    pub remote: RemoteWebhook,
    /// `v1` or `v1beta1`.
    pub version: String,
    pub lifetime: Duration,
    pub answers: Answers<Answered>,
}

/// None: nobody.
type Answered = Option<Identity>;

#[derive(Deserialize)]
struct Answer {
    kind: String,
    #[serde(default)]
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    authenticated: bool,
    user: UserInfo,
    audiences: Vec<String>,
    error: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct UserInfo {
    username: String,
    uid: String,
    groups: Vec<String>,
    extra: std::collections::BTreeMap<String, Vec<String>>,
}

impl TokenWebhook {
    /// `audiences` are those that the token may be for; `own` are the ones of this server. A TokenReview has no `address`.
    pub async fn authenticate(
        &self,
        token: &str,
        audiences: &[String],
        own: &[String],
        address: Option<IpAddr>,
    ) -> Result<Answered, String> {
        let question = json!({"token": token, "audiences": audiences});
        let key = Answers::<Answered>::key(question.to_string().as_bytes());
        if let Some(known) = self.answers.get(&key) {
            return Ok(known);
        }
        let review = json!({
            "apiVersion": format!("authentication.k8s.io/{}", self.version), "kind": "TokenReview", "metadata": {},
            "spec": question, "status": {"user": {}},
        });
        let answer = match address {
            Some(address) => self.remote.ask_for(&Consumer::at(address), &review).await,
            None => self.remote.ask(&review).await,
        };
        let answer = answer.map_err(|why| {
            tracing::warn!(error = %why, "a token webhook gave no answer");
            why.to_string()
        })?;
        let answer = Answer::deserialize(&answer)
            .map_err(|why| format!("the webhook answered with nonsense: {why}"))?;
        if answer.kind != "TokenReview" {
            return Err(format!("the webhook answered with the kind {:?}", answer.kind));
        }
        if !answer.status.authenticated && !answer.status.error.is_empty() {
            return Err(answer.status.error);
        }
        let answered = answer.status.into_identity(audiences, own);
        match answered {
            Some(_) => self.answers.keep(key, answered.clone(), self.lifetime),
            None => self.answers.keep_refusal(key, None, self.lifetime),
        }
        Ok(answered)
    }
}

impl Status {
    /// A webhook that names no audiences does not know about them: the token is then for this server.
    fn into_identity(self, asked: &[String], own: &[String]) -> Answered {
        let told = if self.audiences.is_empty() { own } else { &self.audiences };
        let audiences: Vec<String> =
            asked.iter().filter(|audience| told.contains(audience)).cloned().collect();
        if !self.authenticated || audiences.is_empty() {
            return None;
        }
        let UserInfo { username: name, uid, mut groups, extra } = self.user;
        add_authenticated(&mut groups);
        Some(Identity { user: User { name, uid, groups, extra }, audiences })
    }
}
