//! TokenReview (whose token is this?) and SelfSubjectReview (who am I?).

use balsa_schema::error::ApiError;
use serde_json::{Value, json};

use super::{Authenticator, Identity};
use crate::request::{User, user_info};

impl Authenticator {
    /// A token that does not count is an answer, not an error.
    pub async fn token_review(&self, mut review: Value) -> Result<Value, ApiError> {
        let spec = &review["spec"];
        let token = spec["token"].as_str().unwrap_or_default().to_owned();
        if token.is_empty() {
            return Err(ApiError::bad_request("token is required for TokenReview in authentication"));
        }
        let asked: Vec<String> = spec["audiences"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect();
        let audiences = if asked.is_empty() { &self.inner.tokens.api_audiences } else { &asked };
        review["status"] = match self.identify(&token, audiences, None).await {
            Ok(Identity { user, audiences }) => {
                json!({"authenticated": true, "audiences": audiences, "user": user_info(&user)})
            }
            Err(why) => json!({"error": why, "user": {}}),
        };
        Ok(review)
    }

    pub fn self_subject_review(&self, user: &User, mut review: Value) -> Value {
        review["status"] = json!({"userInfo": user_info(user)});
        review
    }
}
