//! Parses tokens into a tree.
//! The descent has a bounded depth, and stops at the first error.

mod macros;

use super::ast::{Entry, Expr, ExprKind, Field, Literal};
use super::environment::Environment;
use super::lex::{Placed, RESERVED, Token, tokens};
use super::limits;
use super::problem::Problem;

const WANTS_EXPRESSION: &str = "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}";
/// Binary operators by how strongly they bind, weakest first, below `&&`.
const BINARY: [(&[&str], u8); 3] =
    [(&["<", "<=", ">=", ">", "==", "!=", "in"], 1), (&["+", "-"], 2), (&["*", "/", "%"], 3)];

/// The tree of `source` and how many nodes it has.
pub fn parse(source: &[char], environment: &Environment) -> Result<(Expr, usize), Problem> {
    if source.len() > limits::EXPRESSION_CHARS {
        let message = format!(
            "expression code point size exceeds limit: size: {}, limit {}",
            source.len(),
            limits::EXPRESSION_CHARS
        );
        return Err(Problem { at: None, message });
    }
    let mut parser = Parser {
        source,
        tokens: tokens(source),
        next: 0,
        depth: 0,
        nodes: 0,
        has_bindings: environment.has_bindings,
    };
    let expr = parser.expr()?;
    if parser.peek() != &Token::End {
        return Err(parser.unexpected("<EOF>"));
    }
    Ok((expr, parser.nodes))
}

pub(super) struct Parser<'s> {
    source: &'s [char],
    tokens: Vec<Placed>,
    next: usize,
    depth: u16,
    nodes: usize,
    pub has_bindings: bool,
}

impl Parser<'_> {
    /// A node at `at`; an error if the tree gets too high.
    pub(super) fn node(&mut self, at: u32, kind: ExprKind) -> Result<Expr, Problem> {
        let mut expr = Expr { id: self.nodes, at, height: 0, kind };
        self.nodes += 1;
        expr.measure().map_err(|()| too_deep())?;
        Ok(expr)
    }

    pub(super) fn call(&mut self, at: u32, function: &str, args: Vec<Expr>) -> Result<Expr, Problem> {
        self.node(at, ExprKind::Call { function: function.into(), target: None, args })
    }

    fn peek(&self) -> &Token {
        &self.tokens[self.next].token
    }

    fn at(&self) -> u32 {
        self.tokens[self.next].at
    }

    /// Takes the next token; the end stays.
    fn take(&mut self) -> Token {
        let token = self.peek().clone();
        self.next = (self.next + 1).min(self.tokens.len() - 1);
        token
    }

    fn eat(&mut self, symbol: &str) -> bool {
        let found = matches!(self.peek(), Token::Symbol(next) if *next == symbol);
        if found {
            self.take();
        }
        found
    }

    fn expect(&mut self, symbol: &str) -> Result<(), Problem> {
        if self.eat(symbol) { Ok(()) } else { Err(self.unexpected(&format!("'{symbol}'"))) }
    }

    fn unexpected(&self, wanted: &str) -> Problem {
        let placed = &self.tokens[self.next];
        let message = match &placed.token {
            Token::Bad(problem) if problem.starts_with("token") => format!("Syntax error: {problem}"),
            Token::Bad(problem) => problem.clone(),
            Token::End => format!("Syntax error: mismatched input '<EOF>' expecting {wanted}"),
            _ => {
                let text: String = self.source[placed.at as usize..placed.text_end as usize].iter().collect();
                format!("Syntax error: mismatched input '{text}' expecting {wanted}")
            }
        };
        Problem { at: Some(placed.at), message }
    }

    /// `condition ? then : otherwise`, or anything that binds more strongly.
    fn expr(&mut self) -> Result<Expr, Problem> {
        self.depth += 1;
        if self.depth > limits::DEPTH {
            return Err(too_deep());
        }
        let condition = self.logical("||")?;
        let at = self.at();
        let expr = if self.eat("?") {
            let then = self.logical("||")?;
            self.expect(":")?;
            let otherwise = self.expr()?;
            self.call(at, "_?_:_", vec![condition, then, otherwise])?
        } else {
            condition
        };
        self.depth -= 1;
        Ok(expr)
    }

    /// A chain of `||` or `&&`, as a balanced tree, so that long chains are not deep.
    fn logical(&mut self, operator: &'static str) -> Result<Expr, Problem> {
        let inner =
            |parser: &mut Self| if operator == "||" { parser.logical("&&") } else { parser.binary(1) };
        let mut terms = vec![inner(self)?];
        let mut places = Vec::new();
        loop {
            let at = self.at();
            if !self.eat(operator) {
                break;
            }
            places.push(at);
            terms.push(inner(self)?);
        }
        let mut terms = terms.into_iter();
        self.balance(if operator == "||" { "_||_" } else { "_&&_" }, &mut terms, &places)
    }

    fn balance(
        &mut self,
        function: &str,
        terms: &mut std::vec::IntoIter<Expr>,
        places: &[u32],
    ) -> Result<Expr, Problem> {
        if places.is_empty() {
            return terms.next().ok_or_else(|| self.unexpected(WANTS_EXPRESSION));
        }
        let middle = places.len() / 2;
        let left = self.balance(function, terms, &places[..middle])?;
        let right = self.balance(function, terms, &places[middle + 1..])?;
        self.call(places[middle], function, vec![left, right])
    }

    /// Operators that bind at least as strongly as `level`.
    fn binary(&mut self, level: u8) -> Result<Expr, Problem> {
        let mut left = self.unary()?;
        let mut chain = 0;
        loop {
            let Token::Symbol(symbol) = *self.peek() else { return Ok(left) };
            let Some((_, strength)) = BINARY.into_iter().find(|(symbols, _)| symbols.contains(&symbol))
            else {
                return Ok(left);
            };
            if strength < level {
                return Ok(left);
            }
            chain += 1;
            if chain > limits::DEPTH {
                return Err(too_deep());
            }
            let at = self.at();
            self.take();
            let right = self.binary(strength + 1)?;
            let function = if symbol == "in" { "@in".to_owned() } else { format!("_{symbol}_") };
            left = self.call(at, &function, vec![left, right])?;
        }
    }

    fn unary(&mut self) -> Result<Expr, Problem> {
        let at = self.at();
        let Token::Symbol(sign @ ("!" | "-")) = *self.peek() else { return self.member() };
        let mut count = 0;
        while self.eat(sign) {
            count += 1;
        }
        if sign == "-" {
            let number = match self.peek() {
                Token::MinInt => Some(Literal::Int(i64::MIN)),
                Token::Literal(Literal::Int(number)) => Some(Literal::Int(-number)),
                Token::Literal(Literal::Double(number)) => Some(Literal::Double(-number)),
                _ => None,
            };
            if let Some(number) = number {
                // The last minus belongs to the number.
                self.take();
                let literal = self.node(at + count - 1, ExprKind::Literal(number))?;
                let operand = self.postfix(literal)?;
                return if count % 2 == 1 { Ok(operand) } else { self.call(at, "-_", vec![operand]) };
            }
        }
        let operand = self.member()?;
        if count % 2 == 0 {
            Ok(operand)
        } else {
            self.call(at, if sign == "!" { "!_" } else { "-_" }, vec![operand])
        }
    }

    fn member(&mut self) -> Result<Expr, Problem> {
        let primary = self.primary()?;
        self.postfix(primary)
    }

    /// The suffixes of a value: `.field`, `.?field`, `.call(…)`, `[index]`, `[?index]`.
    fn postfix(&mut self, mut expr: Expr) -> Result<Expr, Problem> {
        let mut chain = 0;
        loop {
            chain += 1;
            if chain > limits::DEPTH {
                return Err(too_deep());
            }
            let at = self.at();
            if self.eat("[") {
                let function = if self.eat("?") { "_[?_]" } else { "_[_]" };
                let index = self.expr()?;
                self.expect("]")?;
                expr = self.call(at, function, vec![expr, index])?;
            } else if self.eat(".") {
                let optional = self.eat("?");
                let name_at = self.at();
                let name = match self.peek().clone() {
                    Token::Ident(name) => name,
                    Token::Quoted => {
                        let message = "unsupported syntax: '`'".to_owned();
                        return Err(Problem { at: Some(name_at), message });
                    }
                    _ => return Err(self.unexpected("IDENTIFIER")),
                };
                self.take();
                let open = self.at();
                expr = if optional {
                    let name = self.node(name_at, ExprKind::Literal(Literal::String(name)))?;
                    self.call(at, "_?._", vec![expr, name])?
                } else if self.eat("(") {
                    let args = self.args(")")?;
                    macros::member_call(self, open, name, expr, args)?
                } else {
                    self.node(at, ExprKind::Select { operand: Box::new(expr), field: name, test: false })?
                };
            } else if let Some(name) = expr.qualified_name().filter(|_| self.eat("{")) {
                expr = self.message(expr.at, name)?;
            } else {
                return Ok(expr);
            }
        }
    }

    /// The fields of `Name{field: value}`.
    fn message(&mut self, at: u32, name: String) -> Result<Expr, Problem> {
        let mut fields = Vec::new();
        while !self.eat("}") {
            let optional = self.eat("?");
            let at = self.at();
            let Token::Ident(name) = self.take() else { return Err(self.unexpected("IDENTIFIER")) };
            self.expect(":")?;
            fields.push(Field { name, at, value: self.expr()?, optional });
            if !self.eat(",") {
                self.expect("}")?;
                break;
            }
        }
        self.node(at, ExprKind::Message { name, fields })
    }

    fn args(&mut self, end: &str) -> Result<Vec<Expr>, Problem> {
        let mut args = Vec::new();
        if self.eat(end) {
            return Ok(args);
        }
        loop {
            args.push(self.expr()?);
            if !self.eat(",") {
                self.expect(end)?;
                return Ok(args);
            }
        }
    }

    fn primary(&mut self) -> Result<Expr, Problem> {
        let at = self.at();
        match self.peek().clone() {
            Token::Literal(literal) => {
                self.take();
                self.node(at, ExprKind::Literal(literal))
            }
            Token::MinInt => Err(Problem { at: Some(at), message: "invalid int literal".into() }),
            Token::Symbol("(") => {
                self.take();
                let inner = self.expr()?;
                self.expect(")")?;
                Ok(inner)
            }
            Token::Symbol("[") => self.list(at),
            Token::Symbol("{") => self.map(at),
            Token::Symbol(".") => {
                self.take();
                self.name(at)
            }
            Token::Ident(_) => self.name(at),
            _ => Err(self.unexpected(WANTS_EXPRESSION)),
        }
    }

    /// An identifier or the call of a function.
    fn name(&mut self, at: u32) -> Result<Expr, Problem> {
        let Token::Ident(name) = self.peek().clone() else { return Err(self.unexpected("IDENTIFIER")) };
        self.take();
        if RESERVED.contains(&name.as_str()) {
            return Err(Problem { at: Some(at), message: format!("reserved identifier: {name}") });
        }
        let open = self.at();
        if self.eat("(") {
            let args = self.args(")")?;
            return macros::global_call(self, open, name, args);
        }
        self.node(at, ExprKind::Ident(name))
    }

    fn list(&mut self, at: u32) -> Result<Expr, Problem> {
        self.take();
        let mut elements = Vec::new();
        while !self.eat("]") {
            let optional = self.eat("?");
            elements.push((self.expr()?, optional));
            if !self.eat(",") {
                self.expect("]")?;
                break;
            }
        }
        self.node(at, ExprKind::List(elements))
    }

    fn map(&mut self, at: u32) -> Result<Expr, Problem> {
        self.take();
        let mut entries = Vec::new();
        while !self.eat("}") {
            let optional = self.eat("?");
            let key = self.expr()?;
            self.expect(":")?;
            entries.push(Entry { key, value: self.expr()?, optional });
            if !self.eat(",") {
                self.expect("}")?;
                break;
            }
        }
        self.node(at, ExprKind::Map(entries))
    }
}

fn too_deep() -> Problem {
    Problem { at: None, message: format!("expression recursion limit exceeded: {}", limits::DEPTH) }
}
