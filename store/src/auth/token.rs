//! The two kinds of tokens.

use std::sync::Arc;

use super::SimpleTokens;
use super::jwt::{JwtError, JwtTokens};
pub use crate::config::{JwtOptions, TokenOptions, TokenOptionsError};

/// Cheap to clone.
#[derive(Debug, Clone)]
pub enum Tokens {
    Simple(SimpleTokens),
    Jwt(Arc<JwtTokens>),
}

impl Tokens {
    /// Reads key files. The simple tokens are those that apply gives out.
    pub fn open(options: &TokenOptions, simple: SimpleTokens) -> Result<Self, JwtError> {
        match options {
            TokenOptions::Simple => Ok(Tokens::Simple(simple)),
            TokenOptions::Jwt(options) => Ok(Tokens::Jwt(Arc::new(JwtTokens::open(options)?))),
        }
    }
}
