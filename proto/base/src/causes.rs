//! Formats the causes of an error.

use std::error::Error;
use std::iter::successors;

/// The error and all its causes, on one line.
pub fn with_causes(error: &dyn Error) -> String {
    successors(Some(error), |&error| error.source()).map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

/// The innermost cause alone, for errors whose outer texts only say that a call failed.
pub fn root_cause(error: &dyn Error) -> String {
    successors(Some(error), |&error| error.source()).last().unwrap_or(error).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    struct Failed(&'static str, #[source] Option<Box<dyn Error>>);

    #[test]
    fn causes_are_followed_to_any_depth() {
        let inner = Failed("refused", None);
        assert_eq!([with_causes(&inner), root_cause(&inner)], ["refused", "refused"]);
        let outer = Failed("call", Some(Box::new(Failed("connect", Some(Box::new(inner))))));
        assert_eq!([with_causes(&outer), root_cause(&outer)], ["call: connect: refused", "refused"]);
    }
}
