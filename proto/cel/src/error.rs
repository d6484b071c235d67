//! Defines the errors of an evaluation.

/// Display is stock's text.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum EvalError {
    /// `no such key: x`, `division by zero`, `no such overload`, …: what an expression can guard against.
    #[error("{0}")]
    Failed(String),
    /// One evaluation needs more than one may. `||`, `&&` and `all` do not hide it.
    #[error("operation cancelled: actual cost limit exceeded")]
    CostExceeded,
    /// The budget that evaluations share is spent.
    #[error("running out of cost budget")]
    OutOfBudget,
}

pub fn failed(message: impl Into<String>) -> EvalError {
    EvalError::Failed(message.into())
}

pub fn no_such_overload() -> EvalError {
    failed("no such overload")
}
