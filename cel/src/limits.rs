//! Every bound of CEL, with its unit and reason. Those marked *stock* are Kubernetes' own numbers: an expression that
//! runs there runs here, and the same one is stopped at the same point.

/// Cost units that one evaluation of one expression may use; about 0.1 seconds. *Stock.*
pub const PER_CALL_COST: u64 = 1_000_000;
/// Cost units for all rules of one custom resource, or all expressions of one policy binding. *Stock.*
pub const PER_OBJECT_COST: i64 = 10_000_000;
/// Cost units for the match conditions of one webhook or policy binding. *Stock.*
pub const MATCH_CONDITIONS_COST: i64 = 2_500_000;
/// Bytes that a message made by a `messageExpression` may have. *Stock.*
pub const MESSAGE_BYTES: usize = 5 * 1024;

/// Code points of an expression. *Stock.*
pub const EXPRESSION_CHARS: usize = 100_000;
/// How deep an expression may nest; also the longest chain of `a.b.c` or `a + b + c`. *Stock.*
pub const DEPTH: u16 = 250;
/// Height of the tree after macros are expanded. The evaluator recurses once a level, on stacks of 2 MiB.
pub const TREE_HEIGHT: u16 = 2 * DEPTH;

/// Bytes that one evaluation may allocate in all. Costs alone do not bound memory: `s.replace('', s)` is cheap by
/// stock's table and squares its input.
pub const MEMORY_BYTES: u64 = 128 * 1024 * 1024;
/// Elementary steps (elements compared or visited, characters searched) of one evaluation. Costs alone do not bound
/// time: two lists that hold the same list twice, forty times nested, compare at a cost of one. About a second of one core.
pub const STEPS: u64 = 10_000_000;
/// Bytes of a compiled regular expression.
pub const REGEX_BYTES: usize = 4 * 1024 * 1024;

/// Bytes of the largest request, from which estimates derive how many items a list without `maxItems` can have. *Stock.*
pub const REQUEST_BYTES: u64 = 3 * 1024 * 1024;

const _: () =
    assert!(PER_OBJECT_COST as u64 >= PER_CALL_COST && MATCH_CONDITIONS_COST as u64 >= PER_CALL_COST);
