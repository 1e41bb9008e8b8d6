//! The short form of filters: `type=push body.amount>=1000 and headers.x-tenant?`.

mod to_json;

use crate::compile::MAX_BYTES;

/// A filter in the short form, or what a user typed into a search box. All terms must match.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Search(pub Vec<Term>);

/// One part of a [`Search`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Term {
    /// A bare value, which has no operator. A search can contain it; a filter cannot.
    Word(String),
    /// A condition on a field, such as `body.amount>=1000`.
    Field {
        /// As typed, such as `items[0].id`.
        name: String,
        /// The members that lead to the value, such as `["body", "items", "id"]`.
        path: Vec<String>,
        /// What the value must satisfy.
        test: Test,
    },
}

/// The part of a condition after the field's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Test {
    /// `name?` is true, `!name?` is false.
    Exists(bool),
    /// A comparison with one value.
    Compare(Operator, Value),
    /// `=` or `!=` with several values (`a,b`) or a wildcard (`a*`).
    OneOf {
        /// True for `!=`: none of the tests may pass.
        is_negated: bool,
        /// One test for each value. A wildcard becomes an operator such as [`Operator::StartsWith`].
        tests: Vec<(Operator, Value)>,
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

/// The right side of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Value {
    /// The value without its quotes.
    pub text: String,
    /// A quoted `1000` matches only the string. Unquoted, it also matches the number.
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

/// An operator that starts with another one comes first.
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

impl Search {
    /// Splits a text into its terms. An empty text has none.
    ///
    /// # Errors
    /// The first syntax error, or a text of more than 8 KiB.
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        Self::read(text, Reader::term)
    }

    /// Like [`Self::parse`], but a term that is no valid condition is a bare value. Also returns advice on the first
    /// term that was probably meant otherwise.
    pub(crate) fn parse_leniently(text: &str) -> Result<(Self, Option<String>), SyntaxError> {
        let mut hint = None;
        let search = Self::read(text, |reader| {
            let (start, word) = (reader.at, reader.word());
            let term = reader.term().unwrap_or_else(|SyntaxError { problem, .. }| {
                hint.get_or_insert_with(|| {
                    format!("`{word}` was searched as a value. As a condition: {problem}.")
                });
                reader.at = start + word.len();
                Term::Word(word.to_owned())
            });
            hint = hint.take().or_else(|| advice(word, &term));
            Ok(term)
        })?;
        Ok((search, hint))
    }

    fn read<'a>(
        text: &'a str,
        mut term: impl FnMut(&mut Reader<'a>) -> Result<Term, SyntaxError>,
    ) -> Result<Self, SyntaxError> {
        let mut reader = Reader { text, at: 0 };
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

/// Advice on a valid term that looks like a mistake. `word` is the term as typed, up to the first space.
fn advice(word: &str, term: &Term) -> Option<String> {
    if let Term::Field { name, .. } = term {
        // A URL with a query, or Base64 before another term.
        let is_value =
            name.contains("://") || word.len() > name.len() && word.trim_end_matches('=') == name;
        return is_value.then(|| {
            format!("`{word}` was read as a condition. If it is a value, put it in double quotes.")
        });
    }
    let is_field = |name: &str| {
        name.starts_with(char::is_alphabetic)
            && name
                .chars()
                .all(|c| c.is_alphanumeric() || "._-".contains(c))
    };
    let (operator, rest) = word
        .strip_prefix(['-', '!'])
        .map_or(("=", word), |rest| ("!=", rest));
    let example = match rest.trim_start_matches('@').split_once([':', '~']) {
        Some((name, value)) if is_field(name) && !value.starts_with("//") => {
            format!("{name}{operator}{value}")
        }
        None if word.contains('*') && !word.starts_with('"') => format!("FIELD={word}"),
        _ => return None,
    };
    Some(format!(
        "`{word}` was searched as a value. To compare a field, write `{example}`."
    ))
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn error(&self, problem: impl Into<String>) -> SyntaxError {
        SyntaxError {
            at: self.text[..self.at].chars().count() + 1,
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
                        "`{word}` needs a filter in JSON: {{\"$or\": [...]}}; for one field, write type=a,b"
                    )));
                }
                _ => return Ok(true),
            }
        }
    }

    fn operator(&self) -> Option<(&'static str, Operator)> {
        OPERATORS
            .into_iter()
            .find(|(spelling, _)| self.rest().starts_with(spelling))
    }

    /// Reads a bare value in quotes. Reads nothing if the quotes belong to the name of a field.
    fn quoted_word(&mut self) -> Option<String> {
        let mut ahead = Reader {
            text: self.text,
            at: self.at,
        };
        let value = ahead.value("").ok().filter(|value| value.quoted)?;
        ahead.skip_space();
        ahead.operator().is_none().then(|| {
            self.at = ahead.at;
            value.text
        })
    }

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
            let (exists, field) = name
                .strip_prefix('!')
                .map_or((true, name), |field| (false, field));
            return match field.strip_suffix('?') {
                Some(field) => self.field(start, field, Test::Exists(exists)),
                None => Ok(Term::Word(unquote(name))),
            };
        };
        self.at += spelling.len();
        self.skip_space();
        let at = self.at;
        let value = self.value(spelling)?;
        let is_foreign = value.text.starts_with(['(', '[', '{', '/', '^'])
            || value.text.contains(['+', '?', '|']);
        if name == "type" && !value.quoted && is_foreign {
            return Err(Reader { text: self.text, at }.error(
                "lists and patterns are written type=a,b and type=start*; for these characters themselves use double quotes",
            ));
        }
        let is_pattern = matches!(operator, Operator::Equal | Operator::NotEqual)
            && (!value.quoted || name == "type")
            && value.text.contains(['*', ',']);
        if !is_pattern {
            return self.field(start, name, Test::Compare(operator, value));
        }
        let tests = value
            .text
            .split(',')
            .filter(|pattern| !pattern.is_empty())
            .map(|pattern| wildcard(pattern.trim()));
        let mut tests: Vec<_> = tests.collect::<Option<_>>().ok_or_else(|| {
            Reader { text: self.text, at }.error(
                "`*` works at the start and the end of a value; for both ends write a=start* a=*end, and for the \
                 character itself use double quotes",
            )
        })?;
        // Other values can contain commas themselves.
        if name != "type" && value.text.contains(',') {
            tests.push((Operator::Equal, value));
        }
        self.field(
            start,
            name,
            Test::OneOf {
                is_negated: operator == Operator::NotEqual,
                tests,
            },
        )
    }

    /// Reads up to an operator or white space outside quotes.
    fn name(&mut self) -> Result<&'a str, SyntaxError> {
        let start = self.at;
        let mut is_quoted = false;
        while let Some(c) = self.rest().chars().next() {
            if !is_quoted && (c.is_whitespace() || self.operator().is_some()) {
                break;
            }
            is_quoted ^= c == '"';
            self.at += c.len_utf8();
        }
        if is_quoted {
            self.at = start;
            return Err(self.error("has an unclosed quote"));
        }
        Ok(&self.text[start..self.at])
    }

    fn value(&mut self, operator: &str) -> Result<Value, SyntaxError> {
        let Some(quoted) = self.rest().strip_prefix('"') else {
            let word = self.word();
            if word.is_empty() || word.starts_with(['=', '<', '>']) {
                return Err(self.error(format!(
                    "expected a value after `{operator}`, in quotes if it is empty or \
                    starts with an operator"
                )));
            }
            if word.starts_with('~') && self.text[..self.at].ends_with('=') {
                return Err(self.error(
                    "regular expressions are not supported; write a=start*, a=*end, a=*part* or a=one,other",
                ));
            }
            if word.starts_with('\'') {
                return Err(self.error("expected double quotes around the value"));
            }
            self.at += word.len();
            return Ok(Value {
                text: word.to_owned(),
                quoted: false,
            });
        };
        let mut text = String::new();
        let mut chars = quoted.char_indices().peekable();
        while let Some((index, c)) = chars.next() {
            match c {
                '"' if quoted[index + 1..].starts_with(|next: char| !next.is_whitespace()) => {
                    self.at += index + 2;
                    return Err(self.error(
                        "expected a space after the closing quote; write a quote in a value as \\\"",
                    ));
                }
                '"' => {
                    self.at += index + 2;
                    return Ok(Value { text, quoted: true });
                }
                '\\' => text.push(
                    chars
                        .next_if(|(_, next)| matches!(next, '"' | '\\'))
                        .map_or('\\', |(_, next)| next),
                ),
                _ => text.push(c),
            }
        }
        Err(self.error("has an unclosed quote"))
    }

    fn field(&self, start: usize, name: &str, test: Test) -> Result<Term, SyntaxError> {
        let error = |problem: &str| {
            Reader {
                text: self.text,
                at: start,
            }
            .error(problem)
        };
        // These would become part of a name that no event has.
        if name.starts_with(['!', '(']) || name.ends_with('~') {
            return Err(error(
                "expected a field and an operator, such as a!=b or a*=b; for groups, use JSON",
            ));
        }
        let path = path(name)
            .ok_or_else(|| error("expected a field, such as type, headers.NAME or body.data.id"))?;
        let is_number = |value: &Value| !value.quoted && value.text.parse::<f64>().is_ok();
        match &test {
            Test::Compare(
                Operator::Greater
                | Operator::GreaterOrEqual
                | Operator::Less
                | Operator::LessOrEqual,
                value,
            ) if path[0] != "body" && is_number(value) => Err(error(
                "is text, not a number; put the value in quotes to compare it as text",
            )),
            _ => Ok(Term::Field {
                name: name.to_owned(),
                path,
                test,
            }),
        }
    }
}

/// The test for a value that may start or end with `*`. None if it has one elsewhere.
fn wildcard(pattern: &str) -> Option<(Operator, Value)> {
    let operator = match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (false, false) => Operator::Equal,
        (false, true) => Operator::StartsWith,
        (true, false) => Operator::EndsWith,
        (true, true) => Operator::Contains,
    };
    let text = pattern.trim_matches('*');
    (!text.contains('*')).then(|| {
        (
            operator,
            Value {
                text: text.to_owned(),
                quoted: false,
            },
        )
    })
}

fn unquote(text: &str) -> String {
    text.strip_prefix('"')
        .and_then(|rest| rest.strip_suffix('"'))
        .unwrap_or(text)
        .to_owned()
}

/// The members that a field's name stands for. `body.` can be left out. None if a name is missing or would be an
/// operator.
fn path(field: &str) -> Option<Vec<String>> {
    let named = |prefixes: &[&str]| {
        prefixes
            .iter()
            .find_map(|prefix| field.strip_prefix(prefix))
    };
    let path = if let Some(name) = named(&["header.", "headers.", "header:"]) {
        vec!["headers".to_owned(), unquote(name).to_ascii_lowercase()]
    } else if let Some(name) = named(&["query."]) {
        vec!["query".to_owned(), unquote(name)]
    } else if matches!(
        field,
        "type" | "method" | "path" | "query" | "headers" | "body"
    ) {
        vec![field.to_owned()]
    } else {
        let mut path = vec!["body".to_owned()];
        let indexed = named(&["body", "$"]).filter(|rest| rest.starts_with('['));
        path.extend(segments(
            named(&["body.", "$."]).or(indexed).unwrap_or(field),
        ));
        path
    };
    path.iter()
        .all(|name| !name.is_empty() && !name.starts_with('$'))
        .then_some(path)
}

/// Splits at dots outside quotes. A filter applies to every element of a list, so `items[0].id` and `items.*.id` are
/// `items.id`. `a["b"]` is `a.b`.
fn segments(path: &str) -> Vec<String> {
    let starts_with_index = path.starts_with('[');
    let path = path.replace("[\"", ".\"").replace(".*.", ".");
    let mut segments = vec![String::new()];
    let (mut is_quoted, mut is_index) = (false, false);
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
