//! Type `publish`: rejects every webhook, because your own applications publish the source's
//! events.

use crate::request::RequestView;
use crate::schemes::check::{Check, Coverage};
use crate::verdict::Rejection;
use time::{Duration, OffsetDateTime};

/// The check that no request passes.
#[derive(Debug)]
pub(crate) struct NoWebhooks;

impl Check for NoWebhooks {
    fn is_present(&self, _view: &RequestView<'_>) -> Result<bool, Rejection> {
        Ok(true)
    }

    fn credential_name(&self) -> String {
        "a publish token or a database role".into()
    }

    fn authenticate(
        &self,
        _view: &RequestView<'_>,
        _now: OffsetDateTime,
    ) -> Result<Option<Duration>, Rejection> {
        Err(Rejection::missing(
            "this source accepts no webhooks; publish to /publish/{source}: the publish token",
        ))
    }

    fn coverage(&self) -> Coverage {
        Coverage {
            what: self.credential_name(),
            body_warning: None,
            covers_time: false,
        }
    }
}
