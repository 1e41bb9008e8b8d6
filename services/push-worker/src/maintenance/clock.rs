//! The time by which maintenance judges what has expired (docs/design/storage.md#retention).
//!
//! If maintenance believed the clock, one run while the clock is a year ahead would delete today's
//! events. So it keeps a time of its own, which follows the clock at a limited speed.

use super::error::Error;
use super::statements;
use hooks_postgres::{Connection, FromRow, query};
use time::{Duration, OffsetDateTime};

/// How much faster than the clock the own time may advance, so that it catches up after a pause.
const CATCH_UP_FACTOR: i32 = 2;
/// The most that one run advances the own time. It lets a job that runs once a day catch up too.
const MAX_ADVANCE: Duration = Duration::days(2);

/// The row of `retention_clock`, and the database's time when it was read.
#[derive(Debug, Clone, Copy, FromRow)]
pub struct RetentionClock {
    own_time: OffsetDateTime,
    set_at: OffsetDateTime,
    pub now: OffsetDateTime,
}

impl RetentionClock {
    pub async fn read(connection: &Connection) -> Result<Self, Error> {
        Ok(connection.one(query!(statements::READ_CLOCK)).await?)
    }

    /// The own time of a run that starts now.
    pub fn advanced(self) -> OffsetDateTime {
        let elapsed = self.now - self.set_at;
        let advance = (elapsed * CATCH_UP_FACTOR).clamp(Duration::ZERO, MAX_ADVANCE);
        self.now.min(self.own_time + advance)
    }

    /// Stores the own time.
    pub async fn set(self, connection: &Connection, own_time: OffsetDateTime) -> Result<(), Error> {
        let now = self.now;
        connection
            .run(query!(statements::SET_CLOCK { own_time, now }))
            .await?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_time_follows_the_clock_but_not_its_leaps() {
        let at = |hours| OffsetDateTime::UNIX_EPOCH + Duration::hours(hours);

        for (case, own_time, set_at, now, expected) in [
            ("an hourly job", 100, 100, 101, 101),
            ("a daily job", 100, 100, 124, 124),
            ("a leap of a year", 100, 100, 8860, 148),
            ("the run after that leap", 148, 8860, 8861, 150),
            ("a run at the same instant", 148, 8860, 8860, 148),
            ("the clock is corrected", 148, 8860, 102, 102),
            ("the clock is set back a little", 100, 200, 150, 100),
            ("a daily job that lags", 100, 200, 224, 148),
        ] {
            let clock = RetentionClock {
                own_time: at(own_time),
                set_at: at(set_at),
                now: at(now),
            };

            assert_eq!(clock.advanced(), at(expected), "{case}");
        }
    }
}
