//! Defines the syntax tree of an expression, with its macros expanded.

use std::collections::HashSet;

use super::limits;

/// One node. `at` is its place in the source, in code points; `id` indexes what the checker finds out about it.
#[derive(Clone, Debug)]
pub struct Expr {
    pub id: usize,
    pub at: u32,
    /// Levels below and with this node; the parser refuses trees over [`limits::TREE_HEIGHT`].
    pub height: u16,
    pub kind: ExprKind,
}

#[derive(Clone, Debug)]
pub enum ExprKind {
    Literal(Literal),
    Ident(String),
    /// `operand.field`, or `has(operand.field)` when `test` is set.
    Select {
        operand: Box<Expr>,
        field: String,
        test: bool,
    },
    /// A function or operator; `target` is what stands before the dot.
    Call {
        function: String,
        target: Option<Box<Expr>>,
        args: Vec<Expr>,
    },
    /// Elements marked `?` are optional.
    List(Vec<(Expr, bool)>),
    Map(Vec<Entry>),
    /// `Object.spec{replicas: 3}`
    Message {
        name: String,
        fields: Vec<Field>,
    },
    Fold(Box<Fold>),
    /// `target.optMap(variable, body)`, or `optFlatMap` when `flat` is set.
    OptionalMap {
        target: Box<Expr>,
        variable: String,
        body: Box<Expr>,
        flat: bool,
    },
}

#[derive(Clone, Debug)]
pub struct Entry {
    pub key: Expr,
    pub value: Expr,
    pub optional: bool,
}

#[derive(Clone, Debug)]
pub struct Field {
    pub name: String,
    pub at: u32,
    pub value: Expr,
    pub optional: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Literal {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    String(String),
    Bytes(Vec<u8>),
}

/// A loop over a list or map. `accumulator` starts as `init`; while `condition` holds it becomes `step` for each
/// element; `result` is the value. All macros that iterate expand to this.
#[derive(Clone, Debug)]
pub struct Fold {
    pub range: Expr,
    /// [`ACCUMULATOR`], or the name that a binding gives to `init`.
    pub accumulator: String,
    pub variable: String,
    /// The second variable of two-variable forms: `variable` is then the index or key.
    pub second: Option<String>,
    pub init: Expr,
    pub condition: Expr,
    pub step: Expr,
    pub result: Expr,
}

/// The name of a fold's accumulator, which no expression can spell.
pub const ACCUMULATOR: &str = "@result";

/// The name of the list that `sortBy` sorts.
pub const SORTED: &str = "@__sortBy_input__";

impl Fold {
    /// Not a loop: it only names a value.
    pub fn is_binding(&self) -> bool {
        self.accumulator != ACCUMULATOR
    }
}

impl Expr {
    pub(super) fn children(&self, mut see: impl FnMut(&Expr)) {
        match &self.kind {
            ExprKind::Literal(_) | ExprKind::Ident(_) => {}
            ExprKind::Select { operand, .. } => see(operand),
            ExprKind::Call { target, args, .. } => {
                target.iter().for_each(|target| see(target));
                args.iter().for_each(see);
            }
            ExprKind::List(elements) => elements.iter().for_each(|(element, _)| see(element)),
            ExprKind::Map(entries) => entries.iter().for_each(|entry| {
                see(&entry.key);
                see(&entry.value);
            }),
            ExprKind::Message { fields, .. } => fields.iter().for_each(|field| see(&field.value)),
            ExprKind::Fold(fold) => {
                [&fold.range, &fold.init, &fold.condition, &fold.step, &fold.result]
                    .into_iter()
                    .for_each(see);
            }
            ExprKind::OptionalMap { target, body, .. } => {
                see(target);
                see(body);
            }
        }
    }

    /// The height that a node of `self.kind` has, from its children's.
    pub(super) fn measure(&mut self) -> Result<(), ()> {
        let mut below = 0;
        self.children(|child| below = below.max(child.height));
        self.height = below + 1;
        if self.height > limits::TREE_HEIGHT { Err(()) } else { Ok(()) }
    }

    /// `a.b.c`, if that is what this is.
    pub(super) fn qualified_name(&self) -> Option<String> {
        match &self.kind {
            ExprKind::Ident(name) => Some(name.clone()),
            ExprKind::Select { operand, field, test: false } => Some(operand.qualified_name()? + "." + field),
            _ => None,
        }
    }

    /// Adds every name that can be a variable, `a` or `a.b`, also where a variable of a fold shadows it.
    pub fn collect_names(&self, names: &mut HashSet<String>) {
        names.extend(self.qualified_name());
        self.children(|child| child.collect_names(names));
    }

    /// Whether `variable.field` is read anywhere, also if it may be missing.
    pub fn reads(&self, variable: &str, name: &str) -> bool {
        let is_variable = |expr: &Expr| matches!(&expr.kind, ExprKind::Ident(own) if own == variable);
        let mut found = match &self.kind {
            ExprKind::Select { operand, field, .. } => field == name && is_variable(operand),
            ExprKind::Call { function, args, .. } if function == "_?._" => match &args[..] {
                [operand, Expr { kind: ExprKind::Literal(Literal::String(field)), .. }] => {
                    field == name && is_variable(operand)
                }
                _ => false,
            },
            _ => false,
        };
        self.children(|child| found = found || child.reads(variable, name));
        found
    }
}
