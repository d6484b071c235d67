//! The cost of calls, and the sizes of what they give.

use super::super::ast::{Expr, ExprKind, Literal};
use super::super::types::Type;
use super::range::Range;
use super::{Entries, Estimator, Position};

/// The cost of reading one character.
const READ: f64 = 0.1;
/// The cost of one character of a regular expression.
const REGEX: f64 = 0.25;

struct Estimate {
    cost: Range,
    size: Option<Range>,
}

impl Estimator<'_> {
    pub(super) fn call(&mut self, expr: &Expr, target: Option<&Expr>, args: &[Expr]) -> Range {
        let Some(call) = self.checked.calls[expr.id].clone() else { return Range::exactly(0) };
        if call.function == "dyn" {
            let cost = args.first().map_or(Range::exactly(0), |arg| self.cost(arg));
            args.iter().for_each(|arg| self.copy_sizes(expr, arg));
            return cost.plus(Range::exactly(1));
        }
        let costs: Vec<Range> = args.iter().map(|arg| self.cost(arg)).collect();
        let target = target.filter(|_| call.is_member);
        let target_cost = target.map_or(Range::exactly(0), |target| self.cost(target));
        let together = costs.iter().fold(Range::exactly(0), |total, cost| total.plus(*cost));
        let mut cost = Range::NOTHING;
        let mut size: Option<Range> = None;
        for overload in &call.overloads {
            let estimate = match call.function {
                "_&&_" | "_||_" => Estimate { cost: together, size: None },
                "_?_:_" => self.choice(expr, args, &costs),
                function => {
                    let own = self.function(expr, function, overload, target, args);
                    Estimate { cost: own.cost.plus(together), size: own.size }
                }
            };
            cost = cost.or(estimate.cost);
            size = match (size, estimate.size) {
                (Some(former), Some(new)) => Some(former.or(new)),
                (former, new) => former.or(new),
            };
            if let (&("index_list" | "index_map"), Some(operand)) = (overload, args.first()) {
                size = self.entries_of(operand).map(|entries| entries.value);
                let step = if *overload == "index_list" { "@items" } else { "@values" };
                self.paths.insert(expr.id, self.below(self.path(operand), step));
            }
            size = size.or_else(|| self.size(expr));
        }
        if let Some(size) = size {
            self.sizes.insert(expr.id, size);
        }
        target_cost.plus(cost)
    }

    fn choice(&mut self, expr: &Expr, args: &[Expr], costs: &[Range]) -> Estimate {
        let ([_, then, otherwise], [condition, then_cost, otherwise_cost]) = (args, costs) else {
            return fixed(1);
        };
        let size = self.size_or_any(then).or(self.size_or_any(otherwise));
        self.join_entries(expr, then, otherwise);
        Estimate { cost: condition.plus(then_cost.or(*otherwise_cost)), size: Some(size) }
    }

    fn join_entries(&mut self, expr: &Expr, left: &Expr, right: &Expr) {
        if let (Some(left), Some(right)) = (self.entries_of(left), self.entries_of(right)) {
            let joined = Entries {
                is_list: left.is_list,
                key: left.key.or(right.key),
                value: left.value.or(right.value),
            };
            self.entries.insert(expr.id, joined);
        }
    }

    /// The cost of a function without its arguments.
    fn function(
        &mut self,
        expr: &Expr,
        function: &str,
        overload: &str,
        target: Option<&Expr>,
        args: &[Expr],
    ) -> Estimate {
        let sizes: Vec<Range> = args.iter().map(|arg| self.size_or_any(arg)).collect();
        let own = target.map(|target| self.size_or_any(target));
        let size = |cost: Range, size: Range| Estimate { cost, size: Some(size) };
        let cost = |cost: Range| Estimate { cost, size: None };
        match (function, own, &sizes[..]) {
            ("check", ..) => fixed(350_000),
            ("isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf", Some(own), _) => {
                let Some(Type::List(element)) = target.map(|target| self.ty(target).clone()) else {
                    return cost(own.scaled(READ));
                };
                let text = matches!(*element, Type::String | Type::Bytes);
                let each = if text { self.item_size(target).scaled(READ) } else { Range::exactly(0) };
                cost(own.times(each.plus(Range::exactly(1))))
            }
            ("url", _, [arg]) => size(arg.scaled(READ), *arg),
            ("lowerAscii" | "upperAscii" | "substring" | "trim", Some(own), _) => size(own.scaled(READ), own),
            ("replace", Some(own), [old, new, ..]) => size(own.scaled(2.0 * READ), replaced(own, *old, *new)),
            ("split", Some(own), _) => {
                let most =
                    if let Some(ExprKind::Literal(Literal::Int(most))) = args.get(1).map(|arg| &arg.kind) {
                        *most as u64
                    } else {
                        own.most
                    };
                size(own.scaled(2.0 * READ), Range::up_to(most))
            }
            ("join", Some(own), _) => {
                let separators =
                    Range { least: own.least.saturating_sub(1), most: own.most.saturating_sub(1) };
                let between =
                    sizes.first().map_or(Range::exactly(0), |separator| separator.times(separators));
                let total = own.times(self.item_size(target)).plus(between);
                size(total.scaled(READ), total)
            }
            ("find" | "findAll", Some(own), [pattern, ..]) => {
                size(regex(own, *pattern), Range::up_to(own.most))
            }
            ("ip", ..) if overload == "cidr_ip" => fixed(1),
            (
                "cidr" | "isIP" | "isCIDR" | "ip" | "quantity" | "isQuantity" | "semver" | "isSemver",
                _,
                [arg, ..],
            ) => cost(arg.scaled(READ)),
            ("ip.isCanonical", _, [arg]) => cost(arg.scaled(2.0 * READ)),
            ("containsIP" | "containsCIDR", _, [other]) => {
                let address = Range { least: 4, most: 16 };
                let compared = address.plus(address).scaled(READ);
                let masked = if function == "containsCIDR" {
                    address.scaled(READ).plus(Range::exactly(1))
                } else {
                    Range::exactly(0)
                };
                let parsed =
                    if overload.ends_with("_string") { other.scaled(READ) } else { Range::exactly(0) };
                cost(compared.plus(masked).plus(parsed))
            }
            ("validate", _, [arg]) => cost(arg.scaled(READ).scaled(128.0 * REGEX)),
            ("_==_" | "_!=_", _, [left, right]) => match (self.ty(&args[0]), self.ty(&args[1])) {
                (Type::Opaque("kubernetes.NamedFormat"), _) => {
                    cost(Range { least: 1, most: 64 }.scaled(READ))
                }
                (Type::Opaque(name), _) if *name != "kubernetes.URL" && function == "_==_" => fixed(1),
                _ => compared(*left, *right),
            },
            (_, Some(own), [_, _]) if overload == "list_slice" => {
                let (start, end) = (literal(&args[0], 0), literal(&args[1], own.most));
                allocating(1.0, Range::exactly(end.wrapping_sub(start)))
            }
            (_, None, [_]) if overload == "lists_range" => {
                allocating(1.0, Range::exactly(literal(&args[0], u64::MAX)))
            }
            (_, Some(own), []) if overload == "list_reverse" => allocating(1.0, own),
            (_, Some(own), _) if overload.starts_with("list_flatten") => {
                let depth = args.first().map_or(1, |depth| literal(depth, u64::MAX));
                allocating(depth as f64, own)
            }
            (_, Some(own), []) if overload == "list_distinct" => allocating(2.0, own.times(own)),
            ("sort", Some(own), []) => allocating(sort_factor(overload), own.times(own)),
            ("@sortByAssociatedKeys", _, [keys]) => allocating(sort_factor(overload), keys.times(*keys)),
            ("sets.contains" | "sets.intersects", _, [left, right]) => {
                cost(left.times(*right).plus(Range::exactly(1)))
            }
            ("sets.equivalent", _, [left, right]) => {
                cost(left.times(*right).scaled(2.0).plus(Range::exactly(1)))
            }
            _ => self.operator(expr, overload, own, args, &sizes),
        }
    }

    fn operator(
        &mut self,
        expr: &Expr,
        overload: &str,
        own: Option<Range>,
        args: &[Expr],
        sizes: &[Range],
    ) -> Estimate {
        let size = |cost: Range, size: Range| Estimate { cost, size: Some(size) };
        let cost = |cost: Range| Estimate { cost, size: None };
        match (overload, own, sizes) {
            ("string_format", Some(own), _) => cost(own.scaled(READ)),
            ("string_to_bytes", _, [arg]) => {
                size(arg.scaled(READ), Range { least: arg.least, most: arg.most.saturating_mul(4) })
            }
            ("bytes_to_string", _, [arg]) => {
                size(arg.scaled(READ), Range { least: arg.least / 4, most: arg.most })
            }
            ("strings_quote", _, [arg]) => {
                let quoted = Range {
                    least: arg.least.saturating_add(2),
                    most: arg.most.saturating_mul(2).saturating_add(2),
                };
                size(arg.scaled(READ), quoted)
            }
            ("starts_with_string" | "ends_with_string", _, [arg]) => cost(arg.scaled(READ)),
            ("in_list", _, [_, list]) => cost(*list),
            ("matches_string", Some(own), [pattern]) => cost(regex(own, *pattern)),
            ("contains_string", Some(own), [part]) => cost(own.scaled(READ).times(part.scaled(READ))),
            ("add_string" | "add_bytes" | "add_list", _, [left, right]) => {
                self.join_entries(expr, &args[0], &args[1]);
                let joined = left.plus(*right);
                size(if overload == "add_list" { Range::exactly(1) } else { joined.scaled(READ) }, joined)
            }
            (overload, _, [left, right]) if super::super::cost::is_ordering(overload) => {
                compared(*left, *right)
            }
            _ => fixed(1),
        }
    }

    /// The size of the items of a list: by its schema, since what was computed about them does not count here.
    fn item_size(&self, list: Option<&Expr>) -> Range {
        let path = list.map(|list| self.path(list)).filter(|path| !matches!(path, Position::Start));
        let at = path.and_then(|path| self.below(path, "@items").size());
        at.unwrap_or(Range::ANY)
    }
}

fn fixed(units: u64) -> Estimate {
    Estimate { cost: Range::exactly(units), size: None }
}

fn compared(left: Range, right: Range) -> Estimate {
    let most = left.most.min(right.most);
    Estimate { cost: Range { least: most.min(1), most }.scaled(READ), size: None }
}

fn regex(text: Range, pattern: Range) -> Range {
    text.plus(Range::exactly(1)).scaled(READ).times(pattern.scaled(REGEX))
}

fn allocating(factor: f64, size: Range) -> Estimate {
    Estimate { cost: size.scaled(factor).plus(Range::exactly(11)), size: Some(size) }
}

fn sort_factor(overload: &str) -> f64 {
    if overload.starts_with("list_string") || overload.starts_with("list_bytes") { 2.0 + READ } else { 2.0 }
}

/// The number that an argument is, if it is written there.
fn literal(arg: &Expr, otherwise: u64) -> u64 {
    if let ExprKind::Literal(Literal::Int(int)) = &arg.kind {
        u64::try_from(*int).unwrap_or(0)
    } else {
        otherwise
    }
}

/// The size of `text.replace(old, new)`: the longest and the shortest result.
fn replaced(text: Range, old: Range, new: Range) -> Range {
    let (most_count, most_kept) = match old.least {
        0 => (text.most.saturating_add(1), text.most),
        least if new.most <= least => (0, text.most),
        least => (text.most.div_ceil(least), 0),
    };
    let (least_count, least_kept) = match old.most {
        0 => (text.least.saturating_add(1), text.least),
        most if most <= new.least => (0, text.least),
        most => (text.least.div_ceil(most), 0),
    };
    let counts = Range { least: least_count, most: most_count };
    counts.times(new).plus(Range { least: least_kept, most: most_kept })
}
