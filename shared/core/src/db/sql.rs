//! SQL statements as constants.

/// A statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Sql {
    /// Its module and its constant, such as `audit::LIST`. Tests find statements by this name.
    pub name: &'static str,
    pub text: &'static str,
}

impl Sql {
    /// `path` is the full path of the constant.
    pub const fn new(path: &'static str, text: &'static str) -> Self {
        let (mut start, mut colons) = (path.len(), 0);
        while start > 0 && (colons < 2 || path.as_bytes()[start - 1] != b':') {
            start -= 1;
            colons += (path.as_bytes()[start] == b':') as u8;
        }
        Self {
            name: path.split_at(start).1,
            text,
        }
    }
}

/// A statement that reads the events of one day. It names that day's partition, because a connection that plans only
/// once would otherwise lock every partition.
#[derive(Debug, Clone, Copy)]
pub struct DaySql {
    /// Unique among the statements of a connection.
    pub name: &'static str,
    /// Returns the statement for the qualified name of a partition, or of `events` itself.
    pub text: fn(events: &str) -> String,
}

impl DaySql {
    pub(super) fn cache_key(&self, events: &str) -> String {
        format!("{} on {events}", self.name)
    }
}

/// Defines the statements of a module, each as `NAME = "select …";` or `NAME = include_str!("name.sql");`. Also lists
/// them in `STATEMENTS`, so that the test that prepares them cannot miss one.
#[macro_export]
macro_rules! statements {
    ($($(#[$about:meta])* $visible:vis $name:ident = $text:expr;)*) => {
        $($(#[$about])* $visible const $name: $crate::db::Sql =
            $crate::db::Sql::new(concat!(module_path!(), "::", stringify!($name)), $text);)*

        /// All statements of this module. Only tests read the list.
        #[allow(dead_code)]
        pub const STATEMENTS: &[$crate::db::Sql] = &[$($name),*];
    };
}

#[cfg(test)]
mod tests {
    statements! {
        ONE = "select 1";
    }

    #[test]
    fn statement_is_listed_under_its_module_and_constant() {
        assert_eq!((ONE.name, STATEMENTS), ("tests::ONE", &[ONE][..]));
    }
}
