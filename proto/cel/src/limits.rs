//! Lists every limit of CEL, with its unit and reason.
//! Those marked *stock* are Kubernetes' own numbers: an expression that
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
/// Steps of all evaluations that share a budget of costs. A rule that costs one unit may run for each item of a list.
pub const SHARED_STEPS: u64 = 5 * STEPS;
/// Bytes of text that can be scanned or copied in the time of a step.
pub(crate) const BYTES_PER_STEP: u64 = 256;
/// Steps of a pattern that take the time of a step.
pub(crate) const PATTERN_STEPS_PER_STEP: u64 = 16;
/// Size of a value that becomes JSON: its text, and 8 bytes for each value in it. Values that share their parts are small in
/// memory and exponentially large as JSON, and nothing larger than a request can be stored.
pub(crate) const JSON_BYTES: u64 = 4 * REQUEST_BYTES;

/// Steps of checking the types of an expression: this many, and [`CHECK_STEPS_PER_NODE`] for each node, up to
/// [`MOST_CHECK_STEPS`]. Each `.map(x, {x: x})` doubles the size of a type. Comparisons, which have the most overloads, take
/// about 30 steps a node.
pub(crate) const CHECK_STEPS: u64 = 20_000;
pub(crate) const CHECK_STEPS_PER_NODE: u64 = 256;
/// A twentieth of a second, and at most 30 MiB of types.
pub(crate) const MOST_CHECK_STEPS: u64 = 4_000_000;
/// Bytes of a type's name in an error message.
pub(crate) const TYPE_NAME_BYTES: usize = 1024;
/// Errors that one compilation reports. *Stock.*
pub(crate) const PROBLEMS: usize = 100;
/// Bytes after which no further error is shown. Each one quotes its line of the source.
pub(crate) const PROBLEMS_BYTES: usize = 64 * 1024;

/// Steps of compiling one regular expression: instructions and ranges written. `[a-z]{1,1000}` takes 3,000.
pub const PATTERN_SIZE: u64 = 1_000_000;
/// Steps of compiling all constant patterns of an expression: some tens of milliseconds.
pub(crate) const CONSTANT_PATTERN_STEPS: u64 = 4 * PATTERN_SIZE;
/// Bytes of compiled patterns that a program keeps. Its other patterns are compiled when they are evaluated.
pub(crate) const KEPT_PATTERN_BYTES: usize = 128 * 1024;
/// Bytes of compiled regular expressions that a cache of them may hold.
pub const REGEX_BYTES: usize = 4 * 1024 * 1024;

/// Bytes of the largest request, from which estimates derive how many items a list without `maxItems` can have. *Stock.*
pub const REQUEST_BYTES: u64 = 3 * 1024 * 1024;

const _: () =
    assert!(PER_OBJECT_COST as u64 >= PER_CALL_COST && MATCH_CONDITIONS_COST as u64 >= PER_CALL_COST);
