//! Named parameters in SQL, such as `$source` (docs/design/codebase.md#named-parameters).
//!
//! PostgreSQL knows only numbered parameters, so names are numbered in the order in which they
//! first appear in the statement. [`number_parameters`] applies that rule to the text, and
//! [`query!`](crate::query) to the values. The macro's checks run at compile time, where iterators
//! are not available, so they use loops.

use super::Sql;
use tokio_postgres::types::ToSql;

/// The value of one parameter.
pub type Parameter<'a> = &'a (dyn ToSql + Sync);

/// A statement with the values of its parameters. [`query!`](crate::query) creates it.
/// `Debug` leaves out the values, which may be secret.
#[derive(Clone, Copy, derive_more::Debug)]
#[debug("{sql:?}")]
pub struct Query<'a> {
    /// The statement.
    pub sql: Sql,
    /// The values, in the order of the parameters' numbers.
    pub parameters: &'a [Parameter<'a>],
}

/// Joins a statement and its parameters, which are passed by name and in any order, into a
/// [`Query`](crate::Query).
///
/// `query!(FIND { source, limit: page.size })` borrows `source` for `$source`, and `page.size` for
/// `$limit`. `query!(COUNT)` is for a statement without parameters. A missing, unknown or repeated
/// name fails the build.
#[macro_export]
macro_rules! query {
    ($($sql:ident)::+) => {{
        const _: [usize; 0] = $crate::named::order_of($($sql)::+.text, &[]);
        $crate::Query { sql: $($sql)::+, parameters: &[] }
    }};
    ($($sql:ident)::+ { $($values:tt)+ }) => {
        $crate::Query {
            sql: $($sql)::+,
            parameters: $crate::params!($($sql)::+ { $($values)+ }),
        }
    };
}

/// As [`query!`](crate::query), but returns only the parameters. It is for statements whose text is
/// completed at run time.
#[macro_export]
macro_rules! params {
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
    ($($sql:ident)::+ { $($name:ident $(: $value:expr)?),+ $(,)? }) => {
        &$crate::named::reorder(
            [$(&$crate::params!(@value $name $($value)?) as $crate::Parameter<'_>),+],
            {
                const PARAMETER_NAMES: &[&str] = &[$(stringify!($name)),+];
                const PARAMETER_ORDER: [usize; PARAMETER_NAMES.len()] =
                    $crate::named::order_of($($sql)::+.text, PARAMETER_NAMES);
                PARAMETER_ORDER
            },
        )
    };
}

/// Returns the statement with `$1`, `$2` and so on in place of its named parameters.
pub fn number_parameters(sql: &str) -> String {
    let mut numbered = String::with_capacity(sql.len());
    let mut names = Vec::new();
    let mut rest = sql;

    while let Some(found) = next_parameter(rest) {
        let known = names.iter().position(|name| *name == found.name);
        let index = known.unwrap_or(names.len());
        if known.is_none() {
            names.push(found.name);
        }

        numbered.push_str(found.before);
        numbered.push_str(&(index + 1).to_string());
        rest = found.after;
    }

    numbered + rest
}

/// Returns, for each parameter of the statement, the index of its name in `names`.
///
/// # Panics
/// Unless `names` lists each parameter exactly once. For a missing name, the message is that name.
#[doc(hidden)]
pub const fn order_of<const N: usize>(sql: &str, names: &[&str]) -> [usize; N] {
    let mut order = [0; N];
    let mut is_used = [false; N];
    let mut used = 0;
    let mut rest = sql;

    while let Some(found) = next_parameter(rest) {
        let index = index_of_required_name(found.name, names);
        if !is_used[index] {
            is_used[index] = true;
            order[used] = index;
            used += 1;
        }
        rest = found.after;
    }

    assert!(used == N, "a name is repeated, or is not in the statement");
    order
}

/// Puts values into the order that [`order_of`] has returned.
#[doc(hidden)]
pub fn reorder<const N: usize>(
    values: [Parameter<'_>; N],
    order: [usize; N],
) -> [Parameter<'_>; N] {
    order.map(|index| values[index])
}

const fn index_of_required_name(name: &str, names: &[&str]) -> usize {
    let mut index = 0;
    while index < names.len() {
        // `==` is not available in constants.
        if names[index].eq_ignore_ascii_case(name) {
            return index;
        }
        index += 1;
    }
    panic!("{}", name)
}

/// A statement, split around the name of a parameter.
struct Occurrence<'a> {
    /// The text before the name, including the dollar sign.
    before: &'a str,
    name: &'a str,
    after: &'a str,
}

/// Finds the first named parameter outside `--` comments and quotes.
///
/// Block comments and dollar quotes are not recognised, so a dollar sign before a letter in them
/// would be taken for a parameter.
const fn next_parameter(sql: &str) -> Option<Occurrence<'_>> {
    let mut rest = sql.as_bytes();
    loop {
        rest = match rest {
            [] => return None,
            [b'$', b'a'..=b'z', ..] => break,
            [b'-', b'-', comment @ ..] => skip_past(b'\n', comment),
            [quote @ (b'\'' | b'"'), quoted @ ..] => skip_past(*quote, quoted),
            [_, after @ ..] => after,
        };
    }

    let (before, from_name) = sql.split_at(sql.len() - rest.len() + 1);
    let (name, after) = from_name.split_at(name_length(from_name));
    Some(Occurrence {
        before,
        name,
        after,
    })
}

const fn skip_past(end: u8, mut text: &[u8]) -> &[u8] {
    while let [byte, rest @ ..] = text {
        text = rest;
        if *byte == end {
            break;
        }
    }
    text
}

const fn name_length(text: &str) -> usize {
    let mut rest = text.as_bytes();
    while let [b'a'..=b'z' | b'0'..=b'9' | b'_', after @ ..] = rest {
        rest = after;
    }
    text.len() - rest.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::statements! {
        FIND = "select $limit, $source::text, $limit";
    }

    #[test]
    fn names_are_numbered_by_first_appearance() {
        assert_eq!(number_parameters(FIND.text), "select $1, $2::text, $1");
    }

    #[test]
    fn comments_quotes_and_numbers_stay_as_they_are() {
        let sql = "-- a source's $name\nselect 'it''s $a', \"$b\", $1";

        assert_eq!(number_parameters(sql), sql);
    }

    #[test]
    fn values_follow_the_order_of_the_statement() {
        let source = "shop";

        let values = format!("{:?}", query!(FIND { source, limit: 5 }).parameters);

        assert_eq!(values, r#"[5, "shop"]"#);
    }

    #[test]
    #[should_panic(expected = "source")]
    fn missing_name_is_rejected() {
        order_of::<1>(FIND.text, &["limit"]);
    }

    #[test]
    #[should_panic(expected = "not in the statement")]
    fn unknown_name_is_rejected() {
        order_of::<3>(FIND.text, &["limit", "source", "other"]);
    }
}
