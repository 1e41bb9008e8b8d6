//! Tripwires: moments at which the proxy cuts or pauses a connection.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::gate::Gate;
use crate::until;

/// When a connection is cut. The client always sees a reset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cut {
    /// Before the server receives the data.
    Before,
    /// After the server has received the data. The server can finish the request, but the client
    /// gets no response.
    AfterForwarding,
    /// After the server has responded. The client does not get the response.
    AfterResponse,
}

type SqlPredicate = Arc<dyn Fn(&str) -> bool + Send + Sync>;
type BytesPredicate = Arc<dyn Fn(&[u8]) -> bool + Send + Sync>;

#[derive(Clone)]
pub(super) enum Matcher {
    Sql(SqlPredicate),
    Bytes(BytesPredicate),
}

/// A moment in the data that a client sends. By default, only its first occurrence counts.
#[derive(Clone)]
pub struct At {
    test: Matcher,
    /// How many more occurrences to ignore.
    skip: usize,
    /// How many more occurrences to act on after those.
    times: usize,
}

/// Whether a statement ends with COMMIT, or is the one with which ingest stores a whole batch.
pub fn is_commit(sql: &str) -> bool {
    let last_statement = sql
        .trim()
        .trim_end_matches(';')
        .rsplit(';')
        .next()
        .unwrap_or_default();
    last_statement.trim().eq_ignore_ascii_case("commit")
        || statement_name(sql) == "store::APPEND_ONCE"
}

/// Returns the name in `/* store::LOCK */ select …`, or else the first word.
fn statement_name(sql: &str) -> &str {
    let named = sql.strip_prefix("/* ").unwrap_or(sql);
    named.split_whitespace().next().unwrap_or_default()
}

impl At {
    /// The execution of a statement whose text passes `test`, as a simple query or a prepared
    /// statement.
    pub fn sql(test: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        Self {
            test: Matcher::Sql(Arc::new(test)),
            skip: 0,
            times: 1,
        }
    }

    /// The execution of the statement with this name, such as `store::LOCK`. A statement that is
    /// sent without a name goes by its first word, such as `begin`.
    pub fn statement(name: &str) -> Self {
        let name = name.to_owned();
        Self::sql(move |sql| statement_name(sql) == name)
    }

    /// A COMMIT, alone or at the end of a batch, or the statement of ingest that is a whole
    /// transaction.
    pub fn commit() -> Self {
        Self::sql(is_commit)
    }

    /// A piece of data, as read from the socket, that passes `test`. For protocols other than
    /// PostgreSQL's.
    pub fn bytes(test: impl Fn(&[u8]) -> bool + Send + Sync + 'static) -> Self {
        Self {
            test: Matcher::Bytes(Arc::new(test)),
            skip: 0,
            times: 1,
        }
    }

    /// Starts at the `n`th occurrence instead of the first, counted from 1 over all connections.
    pub fn nth(mut self, n: usize) -> Self {
        self.skip = n.saturating_sub(1);
        self
    }

    /// Acts on this many occurrences.
    pub fn times(mut self, times: usize) -> Self {
        self.times = times;
        self
    }

    /// Acts on every occurrence.
    pub fn always(self) -> Self {
        self.times(usize::MAX)
    }
}

impl fmt::Debug for At {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("At")
            .field("skip", &self.skip)
            .field("times", &self.times)
            .finish_non_exhaustive()
    }
}

/// A handle with which the test observes a cut or pause.
#[derive(Debug, Clone)]
pub struct Trip {
    fired: Arc<AtomicUsize>,
}

impl Trip {
    /// How often it has happened.
    pub fn fired(&self) -> usize {
        self.fired.load(Ordering::SeqCst)
    }

    /// Waits until it has happened at least once.
    pub async fn wait(&self, deadline: Duration) {
        until(deadline, "the proxy's cut or pause", async || {
            self.fired() > 0
        })
        .await;
    }
}

/// What the proxy does at a moment.
#[derive(Debug, Clone)]
pub(super) enum Action {
    Cut(Cut),
    Pause(Gate),
}

impl Action {
    /// True if the action comes before the server receives the data.
    pub fn is_before(&self) -> bool {
        matches!(self, Self::Pause(_) | Self::Cut(Cut::Before))
    }
}

/// An action and the moment that triggers it.
#[derive(Debug)]
pub(super) struct Tripwire {
    at: At,
    action: Action,
    fired: Arc<AtomicUsize>,
}

impl Tripwire {
    pub fn new(at: At, action: Action) -> (Self, Trip) {
        let fired = Arc::<AtomicUsize>::default();
        let trip = Trip {
            fired: fired.clone(),
        };
        (Self { at, action, fired }, trip)
    }

    /// Returns the action if this statement triggers it. Call this once per statement, because it
    /// counts occurrences.
    pub fn on_sql(&mut self, sql: &str) -> Option<Action> {
        match &self.at.test {
            Matcher::Sql(test) if self.at.times > 0 && test(sql) => self.count(),
            _ => None,
        }
    }

    /// Returns the action if this piece of data triggers it.
    pub fn on_bytes(&mut self, bytes: &[u8]) -> Option<Action> {
        match &self.at.test {
            Matcher::Bytes(test) if self.at.times > 0 && test(bytes) => self.count(),
            _ => None,
        }
    }

    /// Counts an occurrence, and returns the action unless it is one to skip.
    fn count(&mut self) -> Option<Action> {
        if self.at.skip > 0 {
            self.at.skip -= 1;
            return None;
        }

        self.at.times -= 1;
        self.fired.fetch_add(1, Ordering::SeqCst);
        Some(self.action.clone())
    }
}
