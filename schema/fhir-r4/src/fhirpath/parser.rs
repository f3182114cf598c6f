//! Parses an expression into a syntax tree.

use std::sync::{Arc, OnceLock};

use rust_decimal::Decimal;

use super::functions::Function;
use super::lexer::{Token, tokens};
use super::limits::{NESTING_MAX, TEXT_BYTES_MAX};
use super::model;
use super::quantity::{CalendarUnit, Quantity, Unit};
use super::syntax::{Call, Expression, Operator, Step, StepKind, TYPE_PRECEDENCE, Term, TypeName};
use super::{Item, PathError, PathFault};

/// Keywords, which can be used as element names only in backticks.
const RESERVED: [&str; 8] = ["and", "or", "xor", "implies", "div", "mod", "true", "false"];

struct Parser<'t> {
    tokens: Vec<(Token<'t>, u32)>,
    next: usize,
    /// The byte offset of the end of the expression.
    end: u32,
    depth: u32,
}

/// Parses an expression.
pub(super) fn parse(text: &str) -> Result<Expression, PathError> {
    if text.len() > TEXT_BYTES_MAX {
        return Err(PathFault::TooCostly("it is too long").at(0));
    }
    let end = u32::try_from(text.len()).unwrap_or(u32::MAX);
    let mut parser = Parser { tokens: tokens(text)?, next: 0, end, depth: 0 };
    let expression = parser.expression(0)?;
    match parser.peek() {
        None => Ok(expression),
        Some(_) => Err(parser.fault("expected the end of the expression")),
    }
}

impl<'t> Parser<'t> {
    fn peek(&self) -> Option<&Token<'t>> {
        self.tokens.get(self.next).map(|(token, _)| token)
    }

    fn at(&self) -> u32 {
        self.tokens.get(self.next).map_or(self.end, |(_, at)| *at)
    }

    fn take(&mut self) -> Option<Token<'t>> {
        let token = self.peek().cloned();
        self.next += 1;
        token
    }

    fn fault(&self, words: &'static str) -> PathError {
        PathFault::Syntax(words).at(self.at())
    }

    fn has_sign(&self, sign: &str) -> bool {
        matches!(self.peek(), Some(Token::Sign(found)) if *found == sign)
    }

    /// Consumes the next token if it is the symbol `sign`.
    fn accept(&mut self, sign: &str) -> bool {
        let is_next = self.has_sign(sign);
        self.next += usize::from(is_next);
        is_next
    }

    fn expect(&mut self, sign: &str, words: &'static str) -> Result<(), PathError> {
        if self.accept(sign) { Ok(()) } else { Err(self.fault(words)) }
    }

    /// Parses an expression whose operators have a precedence of at least `least`.
    fn expression(&mut self, least: u8) -> Result<Expression, PathError> {
        self.depth += 1;
        if self.depth > NESTING_MAX {
            return Err(PathFault::TooCostly("it is nested too deeply").at(self.at()));
        }
        let mut steps = Vec::new();
        let first = self.parse_unary(&mut steps)?;
        loop {
            let at = self.at();
            let word = match self.peek() {
                Some(Token::Word(word)) => *word,
                Some(Token::Sign(sign)) => *sign,
                _ => break,
            };
            let kind = if matches!(word, "is" | "as") && TYPE_PRECEDENCE >= least {
                self.next += 1;
                let of = self.type_name()?;
                if word == "is" { StepKind::Is(of) } else { StepKind::As(of) }
            } else {
                let operator = Operator::of(word).filter(|one| one.strength() >= least);
                let Some(operator) = operator else { break };
                self.next += 1;
                let right = self.expression(operator.strength() + 1)?;
                StepKind::Operate(operator, Box::new(right))
            };
            steps.push(Step { at, kind });
        }
        self.depth -= 1;
        Ok(Expression { first, steps: steps.into() })
    }

    /// Parses a path with optional leading unary signs.
    fn parse_unary(&mut self, steps: &mut Vec<Step>) -> Result<Term, PathError> {
        let mut signs = Vec::new();
        while self.has_sign("-") || self.has_sign("+") {
            let kind = if self.has_sign("-") { StepKind::Negate } else { StepKind::Keep };
            signs.push(Step { at: self.at(), kind });
            self.next += 1;
        }
        let first = self.term(steps)?;
        loop {
            let at = self.at();
            if self.accept(".") {
                self.invocation(steps, false)?;
            } else if self.accept("[") {
                let index = self.expression(0)?;
                self.expect("]", "the bracket is not closed")?;
                steps.push(Step { at, kind: StepKind::At(Box::new(index)) });
            } else {
                break;
            }
        }
        steps.extend(signs.into_iter().rev());
        Ok(first)
    }

    fn term(&mut self, steps: &mut Vec<Step>) -> Result<Term, PathError> {
        let at = self.at();
        let literal = |item| Ok(Term::Literal(Box::new([item])));
        match self.peek() {
            Some(Token::Word("true")) => {
                self.next += 1;
                literal(Item::Boolean(true))
            }
            Some(Token::Word("false")) => {
                self.next += 1;
                literal(Item::Boolean(false))
            }
            Some(Token::Word(_) | Token::Name(_)) => {
                self.invocation(steps, true)?;
                Ok(Term::This)
            }
            Some(Token::Special(_)) => self.special(),
            Some(Token::Sign("(")) => {
                self.next += 1;
                let inner = self.expression(0)?;
                self.expect(")", "the parenthesis is not closed")?;
                Ok(Term::Nested(Box::new(inner)))
            }
            Some(Token::Sign("{")) => {
                self.next += 1;
                self.expect("}", "braces are allowed only for the empty collection")?;
                Ok(Term::Empty)
            }
            Some(Token::Sign("%")) => {
                self.next += 1;
                match self.take() {
                    Some(Token::Word(name)) => Ok(Term::Variable(name.into(), at)),
                    Some(Token::Name(name) | Token::Text(name)) => {
                        Ok(Term::Variable(name.into(), at))
                    }
                    _ => Err(PathFault::Syntax("the variable has no name").at(at)),
                }
            }
            Some(Token::Text(_)) => match self.take() {
                Some(Token::Text(text)) => literal(Item::String(text.into())),
                _ => Err(self.fault("a value is missing")),
            },
            Some(Token::Moment(_)) => match self.take() {
                Some(Token::Moment(item)) => literal(item),
                _ => Err(self.fault("a value is missing")),
            },
            Some(Token::Number(digits)) => {
                let digits = *digits;
                self.next += 1;
                literal(self.number(digits, at)?)
            }
            Some(Token::Sign(_)) | None => Err(self.fault("a value is missing")),
        }
    }

    fn special(&mut self) -> Result<Term, PathError> {
        let term = match self.peek() {
            Some(Token::Special("this")) => Term::This,
            Some(Token::Special("index")) => Term::Index,
            Some(Token::Special("total")) => Term::Total,
            _ => return Err(self.fault("expected $this, $index or $total")),
        };
        self.next += 1;
        Ok(term)
    }

    /// Parses a number, or a quantity if a unit follows.
    fn number(&mut self, digits: &str, at: u32) -> Result<Item<'static>, PathError> {
        let wrong = || PathFault::Syntax("the number is too large").at(at);
        let unit = match self.peek() {
            Some(Token::Word(word)) => CalendarUnit::of(word).map(Unit::Calendar),
            Some(Token::Text(code)) => Some(Unit::of(code.clone())),
            _ => None,
        };
        if let Some(unit) = unit {
            self.next += 1;
            let value = Decimal::from_str_exact(digits).map_err(|_| wrong())?;
            return Ok(Item::Quantity(Quantity { value, unit }));
        }
        if let Some(digits) = digits.strip_suffix('L') {
            return digits.parse().map(Item::Integer).map_err(|_| wrong());
        }
        if digits.contains('.') {
            return Decimal::from_str_exact(digits).map(Item::Decimal).map_err(|_| wrong());
        }
        digits.parse().map(Item::Integer).map_err(|_| wrong())
    }

    /// Parses an element name or a function call. `is_first` is true at the start of a path.
    fn invocation(&mut self, steps: &mut Vec<Step>, is_first: bool) -> Result<(), PathError> {
        let at = self.at();
        let name: Box<str> = match self.take() {
            Some(Token::Word(word)) if !RESERVED.contains(&word) => word.into(),
            Some(Token::Name(name)) => name.into(),
            _ => return Err(PathFault::Syntax("the name of an element is missing").at(at)),
        };
        let kind = if self.accept("(") {
            StepKind::Call(Box::new(self.call(&name, at)?))
        } else if is_first {
            let of = model::of(&name).map(|found| TypeName { fhir: Some(found), system: None });
            StepKind::Root(name, of)
        } else {
            StepKind::Member(name)
        };
        steps.push(Step { at, kind });
        Ok(())
    }

    fn call(&mut self, name: &str, at: u32) -> Result<Call, PathError> {
        let function = Function::of(name).ok_or_else(|| PathFault::UnknownFunction.at(at))?;
        let (mut arguments, mut is_descending, mut of) = (Vec::new(), Vec::new(), None);
        if function.takes_type() && !self.has_sign(")") {
            of = Some(self.type_name()?);
        } else {
            while !self.has_sign(")") {
                let is_negative = self.has_sign("-");
                let mut argument = self.expression(0)?;
                if function.name == "sort" {
                    is_descending.push(self.is_descending(is_negative, &mut argument));
                }
                arguments.push(argument);
                if !self.accept(",") {
                    break;
                }
            }
        }
        self.expect(")", "the argument list is not closed")?;
        let count = u8::try_from(arguments.len()).unwrap_or(u8::MAX) + u8::from(of.is_some());
        if !(function.least..=function.most).contains(&count) {
            return Err(PathFault::ArgumentCount.at(at));
        }
        Ok(Call {
            function,
            arguments: arguments.into(),
            of,
            is_descending: is_descending.into(),
            pattern: Arc::new(OnceLock::new()),
        })
    }

    /// Returns whether a `sort()` key is descending: `-family` or `family desc`. The minus sign is
    /// removed from the key, because the key may be a string, which cannot be negated.
    fn is_descending(&mut self, is_negative: bool, key: &mut Expression) -> bool {
        if let Some(Token::Word(word @ ("asc" | "desc"))) = self.peek() {
            let is_descending = *word == "desc";
            self.next += 1;
            return is_descending;
        }
        let is_last = matches!(key.steps.last(), Some(Step { kind: StepKind::Negate, .. }));
        if is_negative && is_last {
            let mut steps = std::mem::take(&mut key.steps).into_vec();
            steps.pop();
            key.steps = steps.into();
        }
        is_negative && is_last
    }

    fn type_name(&mut self) -> Result<TypeName, PathError> {
        let at = self.at();
        let first = self.name_of_type()?;
        let is_qualified = self.accept(".");
        let name = if is_qualified { self.name_of_type()? } else { first.clone() };
        let (fhir, system) = (model::of(&name), model::system_type(&name));
        let found = match (is_qualified, first.as_str()) {
            // An unknown name in the `System` namespace is accepted and matches no item.
            (true, "System") => TypeName { fhir: None, system },
            (true, "FHIR") => TypeName { fhir, system: None },
            (true, _) => return Err(PathFault::UnknownType.at(at)),
            // `Quantity` is both a FHIR type and a system type.
            (false, _) if fhir.is_none() || name == "Quantity" => TypeName { fhir, system },
            (false, _) => TypeName { fhir, system: None },
        };
        let is_known = found.fhir.is_some() || found.system.is_some();
        if is_known || (is_qualified && first == "System") {
            Ok(found)
        } else {
            Err(PathFault::UnknownType.at(at))
        }
    }

    fn name_of_type(&mut self) -> Result<String, PathError> {
        let at = self.at();
        match self.take() {
            Some(Token::Word(word)) => Ok(word.to_owned()),
            Some(Token::Name(name)) => Ok(name),
            _ => Err(PathFault::Syntax("the name of a type is missing").at(at)),
        }
    }
}
