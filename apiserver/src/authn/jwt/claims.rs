//! What a token says before its signature has been checked.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Number, Value};

use super::Payload;

/// How far in the future `nbf` may be, since clocks differ; the value of go-oidc 2, which upstream uses.
const NOT_BEFORE_LEEWAY: SignedDuration = SignedDuration::from_mins(1);

pub struct Claims {
    payload: Payload,
}

impl Claims {
    pub fn untrusted(token: &str) -> Result<Claims, String> {
        let mut parts = token.split('.');
        let (Some(_), Some(payload), Some(_), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err("malformed token".to_owned());
        };
        let payload =
            URL_SAFE_NO_PAD.decode(payload).map_err(|why| format!("error decoding token: {why}"))?;
        let payload =
            serde_json::from_slice(&payload).map_err(|why| format!("while unmarshaling token: {why}"))?;
        Ok(Claims { payload })
    }

    pub fn issuer(&self) -> &str {
        match self.payload.get("iss").and_then(Value::as_str).unwrap_or_default() {
            // http://openid.net/specs/openid-connect-core-1_0.html#GoogleIss
            "accounts.google.com" => "https://accounts.google.com",
            issuer => issuer,
        }
    }

    /// For whom, and when, the token counts.
    pub fn check(&self, audiences: &[String], now: Timestamp) -> Result<(), String> {
        let own = match self.payload.get("aud") {
            Some(Value::String(one)) => vec![one.as_str()],
            Some(Value::Array(many)) => {
                let all = many.iter().map(Value::as_str).collect::<Option<_>>();
                all.ok_or("failed to unmarshal claims: aud must hold strings")?
            }
            _ => Vec::new(),
        };
        let (expiry, start) = (self.time("exp")?, self.time("nbf")?);
        self.time("iat")?;
        if !audiences.iter().any(|audience| own.contains(&audience.as_str())) {
            return Err(format!("expected audience in {audiences:?} got {own:?}"));
        }
        let expiry = expiry.unwrap_or(Timestamp::UNIX_EPOCH);
        if expiry < now {
            return Err(format!("token is expired (Token Expiry: {expiry})"));
        }
        match start {
            Some(start) if now + NOT_BEFORE_LEEWAY < start => {
                Err(format!("current time {now} before the nbf (not before) time: {start}"))
            }
            _ => Ok(()),
        }
    }

    /// Seconds, as a number or as the text of one. A claim that cannot be read is an error, and one out of range is clamped.
    fn time(&self, claim: &str) -> Result<Option<Timestamp>, String> {
        let seconds = match self.payload.get(claim) {
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(text)) => text.parse::<Number>().ok().and_then(|number| number.as_f64()),
            Some(other) => other.as_f64(),
        };
        let seconds =
            seconds.ok_or_else(|| format!("failed to unmarshal claims: {claim} must be a number"))?;
        let beyond = if seconds > 0.0 { Timestamp::MAX } else { Timestamp::MIN };
        Ok(Some(Timestamp::from_second(seconds as i64).unwrap_or(beyond)))
    }

    pub fn into_value(self) -> Payload {
        self.payload
    }
}
