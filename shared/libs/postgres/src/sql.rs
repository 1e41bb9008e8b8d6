//! SQL statements as constants.

/// A statement that connections prepare once and cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Sql {
    /// The statement's module and constant, such as `audit::LIST`. It is sent as an SQL comment.
    pub name: &'static str,
    /// The SQL, with named parameters.
    pub text: &'static str,
}

impl Sql {
    /// Names a statement after the last two segments of `path`, the full path of its constant.
    pub const fn new(path: &'static str, text: &'static str) -> Self {
        // Search backwards for the second `::` from the end. `rsplit` is not a `const fn`.
        let mut start = path.len();
        let mut colons = 0;
        while start > 0 {
            if path.as_bytes()[start - 1] == b':' {
                if colons == 2 {
                    break;
                }
                colons += 1;
            }
            start -= 1;
        }

        Self {
            name: path.split_at(start).1,
            text,
        }
    }
}

/// Puts a statement's name before its text, as in `/* audit::LIST */ select …`.
///
/// Operators see the name in PostgreSQL's log and in `pg_stat_activity`, which keeps only a
/// statement's first kilobyte. Tests recognise statements by it.
pub fn with_name(name: &str, text: &str) -> String {
    format!("/* {name} */ {text}")
}

/// Defines the statements of a module, each as `NAME = "select …";` or
/// `NAME = include_str!("name.sql");`. Also lists them in `STATEMENTS`, so that the test that
/// prepares them cannot miss one.
#[macro_export]
macro_rules! statements {
    ($($(#[$about:meta])* $visible:vis $name:ident = $text:expr;)*) => {
        $($(#[$about])* $visible const $name: $crate::Sql =
            $crate::Sql::new(concat!(module_path!(), "::", stringify!($name)), $text);)*

        /// All statements of this module. Only tests read the list.
        #[allow(dead_code)]
        pub const STATEMENTS: &[$crate::Sql] = &[$($name),*];
    };
}

#[cfg(test)]
mod tests {
    statements! {
        ONE = "select 1";
    }

    #[test]
    fn statement_is_listed_under_its_module_and_constant() {
        assert_eq!(ONE.name, "tests::ONE");
        assert_eq!(STATEMENTS, [ONE]);
    }
}
