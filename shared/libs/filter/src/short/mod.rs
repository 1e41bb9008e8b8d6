//! Parses the short form of filters, such as `type=push body.amount>=1000 and headers.x-tenant?`.

mod to_json;

pub(crate) use to_json::Translation;

use crate::compile::MAX_BYTES;

/// A filter in the short form, or what a user typed into a search box. All terms must match.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShortForm(pub Vec<Term>);

/// One part of a [`ShortForm`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Term {
    /// A bare value, which has no operator. A search can contain it; a filter cannot.
    Word(String),
    /// A condition on a field, such as `body.amount>=1000`.
    Field {
        /// The field's name as typed, such as `items[0].id`.
        name: String,
        /// The members that lead to the value, such as `["body", "items", "id"]`.
        path: Vec<String>,
        /// What the value must satisfy.
        test: FieldTest,
    },
}

/// The part of a condition after the field's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldTest {
    /// Whether the field must exist: true for `name?`, and false for `!name?`.
    Exists(bool),
    /// A comparison with one value.
    Compare(Operator, TermValue),
    /// `=` or `!=` with several values (`a,b`) or a wildcard (`a*`).
    OneOf {
        /// True for `!=`: none of the tests may pass.
        is_negated: bool,
        /// One test for each value. A wildcard becomes an operator such as
        /// [`Operator::StartsWith`].
        tests: Vec<(Operator, TermValue)>,
    },
}

/// A comparison in the short form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operator {
    /// `=` or `==`
    Equal,
    /// `!=`
    NotEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `^=`
    StartsWith,
    /// `$=`
    EndsWith,
    /// `*=`
    Contains,
}

impl Operator {
    fn orders(self) -> bool {
        use Operator::{Greater, GreaterOrEqual, Less, LessOrEqual};
        matches!(self, Greater | GreaterOrEqual | Less | LessOrEqual)
    }

    fn finds_part(self) -> bool {
        matches!(self, Self::StartsWith | Self::EndsWith | Self::Contains)
    }
}

/// The right side of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TermValue {
    /// The value without its quotes.
    pub text: String,
    /// Whether the value was in quotes. `"1000"` matches only the string, whereas `1000` also
    /// matches the number.
    pub quoted: bool,
}

/// An error in the short form.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("at character {at}: {problem}")]
pub struct SyntaxError {
    /// The position in characters, counted from 1.
    pub at: usize,
    /// What is wrong there.
    pub problem: String,
}

/// The spellings of the operators. `>=` comes before `>`, because the first match wins.
const OPERATORS: [(&str, Operator); 10] = [
    ("==", Operator::Equal),
    ("=", Operator::Equal),
    ("!=", Operator::NotEqual),
    (">=", Operator::GreaterOrEqual),
    (">", Operator::Greater),
    ("<=", Operator::LessOrEqual),
    ("<", Operator::Less),
    ("^=", Operator::StartsWith),
    ("$=", Operator::EndsWith),
    ("*=", Operator::Contains),
];

impl ShortForm {
    /// Splits a text into its terms. An empty text has no terms.
    ///
    /// # Errors
    /// The first syntax error, or a text of more than 8 KiB.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        Self::read(text, TermReader::term)
    }

    /// Like [`Self::parse`], but a term that is not a valid condition counts as a bare value. Also
    /// returns advice on the first term that looks like a mistake.
    pub(crate) fn parse_leniently(text: &str) -> Result<(Self, Option<String>), SyntaxError> {
        let mut hint = None;
        let search = Self::read(text, |reader| {
            reader.is_search = true;
            let start = reader.at;
            let word = reader.word();
            if reader.is_at_address() {
                reader.at += word.len();
                return Ok(Term::Word(word.to_owned()));
            }

            let term = reader.term().unwrap_or_else(|SyntaxError { problem, .. }| {
                hint.get_or_insert_with(|| {
                    format!("`{word}` was searched as a value. As a condition: {problem}.")
                });
                reader.at = start + word.len();
                Term::Word(word.to_owned())
            });

            if hint.is_none() {
                hint = advice(word, &term);
            }
            Ok(term)
        })?;

        Ok((search, hint))
    }

    /// Splits a text into terms, reading each with `term`.
    fn read<'a>(
        text: &'a str,
        mut term: impl FnMut(&mut TermReader<'a>) -> Result<Term, SyntaxError>,
    ) -> Result<Self, SyntaxError> {
        let mut reader = TermReader {
            text,
            at: 0,
            is_search: false,
        };
        if text.len() > MAX_BYTES {
            return Err(reader.error(format!(
                "expected at most {MAX_BYTES} bytes, not {}",
                text.len()
            )));
        }

        let mut terms = Vec::new();
        while reader.skip_joiners()? {
            terms.push(term(&mut reader)?);
        }
        Ok(Self(terms))
    }
}

/// Writes a value so that the short form reads it as this one value, in quotes if it needs them.
pub fn write_value(value: &str) -> String {
    let needs_quotes = |c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '*' | ',' | '~');
    if !value.is_empty() && !value.contains(needs_quotes) && !value.starts_with(['=', '<', '>']) {
        return value.to_owned();
    }

    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{escaped}\"")
}

/// Advice on a valid term that looks like a mistake. `word` is the term as typed, up to the first
/// space.
fn advice(word: &str, term: &Term) -> Option<String> {
    if let Term::Field { name, .. } = term {
        // Two kinds of values contain `=` and so parse as a condition: a URL with a query, and
        // padded Base64 that is followed by another term.
        let is_url = name.contains("://");
        let ends_in_padding = word.len() > name.len() && word.trim_end_matches('=') == name;
        if !is_url && !ends_in_padding {
            return None;
        }
        return Some(format!(
            "`{word}` was read as a condition. If it is a value, put it in double quotes."
        ));
    }

    // Other tools write conditions as `name:value`, `-name:value` or `@name:value`.
    let operator = if word.starts_with(['-', '!']) {
        "!="
    } else {
        "="
    };
    let rest = word.strip_prefix(['-', '!']).unwrap_or(word);

    let example = match rest.trim_start_matches('@').split_once([':', '~']) {
        Some((name, value)) if looks_like_field_name(name) && !value.starts_with("//") => {
            format!("{name}{operator}{value}")
        }
        None if word.contains('*') && !word.starts_with('"') => format!("FIELD={word}"),
        _ => return None,
    };

    Some(format!(
        "`{word}` was searched as a value. To compare a field, write `{example}`."
    ))
}

fn looks_like_field_name(name: &str) -> bool {
    name.starts_with(char::is_alphabetic)
        && name
            .chars()
            .all(|c| c.is_alphanumeric() || "._-".contains(c))
}

/// Reads terms from a text in the short form, from left to right.
#[derive(Clone)]
struct TermReader<'a> {
    text: &'a str,
    /// The offset of the next unread byte.
    at: usize,
    /// Whether the text may have bare values.
    is_search: bool,
}

impl<'a> TermReader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn error(&self, problem: impl Into<String>) -> SyntaxError {
        self.error_at(self.at, problem)
    }

    fn error_at(&self, offset: usize, problem: impl Into<String>) -> SyntaxError {
        SyntaxError {
            at: self.text[..offset].chars().count() + 1,
            problem: problem.into(),
        }
    }

    fn skip_space(&mut self) {
        self.at = self.text.len() - self.rest().trim_start().len();
    }

    /// The text up to the next white space.
    fn word(&self) -> &'a str {
        self.rest()
            .split(char::is_whitespace)
            .next()
            .unwrap_or_default()
    }

    /// Skips white space, `and` and `&`. False at the end of the text.
    fn skip_joiners(&mut self) -> Result<bool, SyntaxError> {
        loop {
            self.skip_space();
            match self.word() {
                "" => return Ok(false),
                word if word.eq_ignore_ascii_case("and") || word == "&" || word == "&&" => {
                    self.at += word.len()
                }
                word if word.eq_ignore_ascii_case("or") || word == "|" || word == "||" => {
                    return Err(self.error(format!(
                        "`{word}` needs a filter in JSON: {{\"$or\": [...]}}; for one field, \
                         write type=a,b"
                    )));
                }
                _ => return Ok(true),
            }
        }
    }

    /// The operator at the cursor, with its spelling. Does not advance.
    fn operator(&self) -> Option<(&'static str, Operator)> {
        let operator = OPERATORS
            .into_iter()
            .find(|(spelling, _)| self.rest().starts_with(spelling))?;
        let begins_term = self.text[..self.at].ends_with(char::is_whitespace);
        (!begins_term || !self.is_at_address()).then_some(operator)
    }

    /// Whether a search goes on with `<ada@example.com>`, as a mail program writes it after a name.
    fn is_at_address(&self) -> bool {
        let is_bracketed = || self.word().trim_end_matches([',', ';', '.']).ends_with('>');
        self.is_search && self.rest().starts_with('<') && is_bracketed()
    }

    /// Reads a bare value in quotes. Reads nothing if the quotes belong to the name of a field.
    fn quoted_word(&mut self) -> Option<String> {
        let mut ahead = self.clone();
        let value = ahead.value("").ok().filter(|value| value.quoted)?;
        ahead.skip_space();
        if ahead.operator().is_some() {
            return None;
        }

        self.at = ahead.at;
        Some(value.text)
    }

    /// Reads a bare value or a condition.
    fn term(&mut self) -> Result<Term, SyntaxError> {
        if let Some(word) = self.quoted_word() {
            return Ok(Term::Word(word));
        }

        let start = self.at;
        let name = self.name()?;
        let end = self.at;
        self.skip_space();

        let Some((spelling, operator)) = self.operator() else {
            self.at = end;
            let exists = !name.starts_with('!');
            let field = name.strip_prefix('!').unwrap_or(name);
            return match field.strip_suffix('?') {
                Some(field) => self.field(start, field, FieldTest::Exists(exists)),
                None => Ok(Term::Word(unquote(name))),
            };
        };

        self.at += spelling.len();
        self.skip_space();
        let test = self.comparison(name, spelling, operator)?;
        self.field(start, name, test)
    }

    /// Reads the value after an operator, which may be a list or have wildcards.
    fn comparison(
        &mut self,
        name: &str,
        spelling: &str,
        operator: Operator,
    ) -> Result<FieldTest, SyntaxError> {
        let value_start = self.at;
        let value = self.value(spelling)?;

        let is_type = name == "type";
        let has_foreign_syntax = value.text.starts_with(['(', '[', '{', '/', '^'])
            || value.text.contains(['+', '?', '|']);
        if is_type && !value.quoted && has_foreign_syntax {
            return Err(self.error_at(
                value_start,
                "lists and patterns are written type=a,b and type=start*; for these characters \
                 themselves use double quotes",
            ));
        }

        let is_equality = matches!(operator, Operator::Equal | Operator::NotEqual);
        let allows_pattern = is_equality && (is_type || !value.quoted);
        if !allows_pattern || !value.text.contains(['*', ',']) {
            return Ok(FieldTest::Compare(operator, value));
        }

        let mut tests = Vec::new();
        for pattern in value.text.split(',').filter(|pattern| !pattern.is_empty()) {
            let Some(test) = wildcard(pattern.trim()) else {
                return Err(self.error_at(
                    value_start,
                    "`*` works at the start and the end of a value; for both ends write a=start* \
                     a=*end, and for the character itself use double quotes",
                ));
            };
            tests.push(test);
        }

        // Fields other than `type` can contain commas, so `a,b` also matches the literal text
        // "a,b".
        if !is_type && value.text.contains(',') {
            tests.push((Operator::Equal, value));
        }

        Ok(FieldTest::OneOf {
            is_negated: operator == Operator::NotEqual,
            tests,
        })
    }

    /// Reads up to an operator or white space outside quotes.
    fn name(&mut self) -> Result<&'a str, SyntaxError> {
        let start = self.at;
        let mut is_quoted = false;
        while let Some(c) = self.rest().chars().next() {
            if !is_quoted && (c.is_whitespace() || self.operator().is_some()) {
                break;
            }
            if c == '"' {
                is_quoted = !is_quoted;
            }
            self.at += c.len_utf8();
        }

        if is_quoted {
            self.at = start;
            return Err(self.error("has an unclosed quote"));
        }
        Ok(&self.text[start..self.at])
    }

    /// Reads a value with or without quotes. `operator` is only used in error messages.
    fn value(&mut self, operator: &str) -> Result<TermValue, SyntaxError> {
        match self.rest().strip_prefix('"') {
            Some(after_quote) => self.quoted_value(after_quote),
            None => self.unquoted_value(operator),
        }
    }

    fn unquoted_value(&mut self, operator: &str) -> Result<TermValue, SyntaxError> {
        let word = self.word();
        if word.is_empty() || word.starts_with(['=', '<', '>']) {
            return Err(self.error(format!(
                "expected a value after `{operator}`, in quotes if it is empty or \
                    starts with an operator"
            )));
        }
        if word.starts_with('~') && self.text[..self.at].ends_with('=') {
            return Err(self.error(
                "regular expressions are not supported; write a=start*, a=*end, a=*part* or \
                     a=one,other",
            ));
        }
        if word.starts_with('\'') {
            return Err(self.error("expected double quotes around the value"));
        }

        self.at += word.len();
        Ok(TermValue {
            text: word.to_owned(),
            quoted: false,
        })
    }

    /// Reads a value in quotes. `quoted` is the rest of the text after the opening quote.
    fn quoted_value(&mut self, quoted: &str) -> Result<TermValue, SyntaxError> {
        let mut text = String::new();
        let mut chars = quoted.char_indices().peekable();
        while let Some((index, c)) = chars.next() {
            match c {
                '"' => {
                    // Skip the value and both quotes.
                    self.at += index + 2;
                    if self.rest().starts_with(|next: char| !next.is_whitespace()) {
                        return Err(self.error(
                            "expected a space after the closing quote; write a quote in a value \
                             as \\\"",
                        ));
                    }
                    return Ok(TermValue { text, quoted: true });
                }
                '\\' => match chars.next_if(|(_, next)| matches!(next, '"' | '\\')) {
                    Some((_, escaped)) => text.push(escaped),
                    None => text.push('\\'),
                },
                _ => text.push(c),
            }
        }

        Err(self.error("has an unclosed quote"))
    }

    /// Builds the condition on a field whose name begins at the offset `start`.
    fn field(&self, start: usize, name: &str, test: FieldTest) -> Result<Term, SyntaxError> {
        let error = |problem: &str| self.error_at(start, problem);

        // Reject other tools' syntax, such as `!a=b`, `(a=b)` or `a~=b`. These characters would
        // become part of the field's name, and the condition would never match.
        if name.starts_with(['!', '(']) || name.ends_with('~') {
            return Err(error(
                "expected a field and an operator, such as a!=b or a*=b; for groups, use JSON",
            ));
        }

        let path = path(name)
            .ok_or_else(|| error("expected a field, such as type, headers.NAME or body.data.id"))?;

        Ok(Term::Field {
            name: name.to_owned(),
            path,
            test,
        })
    }
}

/// The comparison for a value that may start or end with `*`. None if it has a `*` in the middle.
fn wildcard(pattern: &str) -> Option<(Operator, TermValue)> {
    let operator = match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (false, false) => Operator::Equal,
        (false, true) => Operator::StartsWith,
        (true, false) => Operator::EndsWith,
        (true, true) => Operator::Contains,
    };

    let text = pattern.trim_matches('*');
    if text.contains('*') {
        return None;
    }

    let value = TermValue {
        text: text.to_owned(),
        quoted: false,
    };
    Some((operator, value))
}

fn unquote(text: &str) -> String {
    text.strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .unwrap_or(text)
        .to_owned()
}

/// Converts a field's name into its path in the event: `data.id` and `body.data.id` both become
/// `["body", "data", "id"]`. None if a segment is empty, or starts with `$` like a JSON operator.
fn path(field: &str) -> Option<Vec<String>> {
    let path = if let Some(name) = strip_any_prefix(field, &["header.", "headers.", "header:"]) {
        vec!["headers".to_owned(), unquote(name).to_ascii_lowercase()]
    } else if let Some(name) = field.strip_prefix("query.") {
        vec!["query".to_owned(), unquote(name)]
    } else if matches!(
        field,
        "type" | "method" | "path" | "query" | "headers" | "body"
    ) {
        vec![field.to_owned()]
    } else {
        let after_dot = strip_any_prefix(field, &["body.", "$."]);
        let from_index =
            strip_any_prefix(field, &["body", "$"]).filter(|rest| rest.starts_with('['));
        let inside_body = after_dot.or(from_index).unwrap_or(field);

        let mut path = vec!["body".to_owned()];
        path.extend(segments(inside_body));
        path
    };

    if path
        .iter()
        .any(|name| name.is_empty() || name.starts_with('$'))
    {
        return None;
    }
    Some(path)
}

fn strip_any_prefix<'t>(text: &'t str, prefixes: &[&str]) -> Option<&'t str> {
    prefixes.iter().find_map(|prefix| text.strip_prefix(prefix))
}

/// Splits a path at the dots outside quotes, and reads `a["b"]` as `a.b`. List indexes are dropped,
/// because a filter looks at every element anyway: `items[0].id` and `items.*.id` mean `items.id`.
fn segments(path: &str) -> Vec<String> {
    let starts_with_index = path.starts_with('[');
    let path = path.replace("[\"", ".\"").replace(".*.", ".");

    let mut segments = vec![String::new()];
    let mut is_quoted = false;
    let mut is_index = false;
    for c in path.strip_prefix("*.").unwrap_or(&path).chars() {
        match c {
            '"' => is_quoted = !is_quoted,
            '.' if !is_quoted => segments.push(String::new()),
            '[' if !is_quoted => is_index = true,
            ']' if !is_quoted => is_index = false,
            _ if is_index => {}
            _ => segments.last_mut().expect("a segment").push(c),
        }
    }

    if starts_with_index && segments[0].is_empty() {
        segments.remove(0);
    }
    segments
}
