//! Which parts of a request may tell two events with one deduplication key apart. Whoever has
//! captured a request can change everything that is not signed
//! (docs/design/verification.md#equal-keys).

use super::check::Check;
use super::event_type::EventTypeLocation;
use crate::request::RequestView;
use crate::request::selector::{JsonPointer, Selector};
use crate::verdict::Endpoint;
use sha2::{Digest as _, Sha256};

/// What a scheme's signature covers, besides the deduplication key.
#[derive(Debug, Default)]
pub(super) struct SignedParts {
    /// Whether a time or an id is signed, so that a captured request can't become a new event.
    prevents_replays: bool,
    /// How many entries at the start of `event_type` are signed.
    type_locations: usize,
}

impl SignedParts {
    pub(super) fn new(scheme: &super::Scheme) -> Self {
        let check = scheme.check.as_ref();
        let coverage = check.coverage();

        let mut ids = [&scheme.id, &scheme.id_join, &scheme.id_join_fallback]
            .into_iter()
            .flatten();
        let signs_id = check.signs_own_id() || ids.any(|location| check.signs(location));
        let signs_unique_body = scheme.unique_bodies && coverage.body_warning.is_none();

        Self {
            prevents_replays: coverage.covers_time || signs_id || signs_unique_body,
            type_locations: scheme
                .event_type
                .iter()
                .take_while(|location| signs_type(check, location))
                .count(),
        }
    }

    pub(super) fn prevents_replays(&self) -> bool {
        self.prevents_replays
    }

    /// Whether the entries of `event_type` before `end` are all signed. A type from a later entry
    /// doesn't count, because adding or removing an unsigned value would change it.
    pub(super) fn signs_types_before(&self, end: usize) -> bool {
        end <= self.type_locations
    }

    /// How to tell which of the provider's webhooks has sent this genuine request.
    pub(super) fn endpoint(&self, check: &dyn Check, view: &RequestView<'_>) -> Endpoint {
        if !self.prevents_replays {
            return Endpoint::Url;
        }
        check
            .signed_endpoint(view)
            .map_or(Endpoint::Unknown, Endpoint::Signed)
    }
}

fn signs_type(check: &dyn Check, location: &EventTypeLocation) -> bool {
    match location {
        EventTypeLocation::Value(selector) => check.signs(selector),
        EventTypeLocation::Member { .. } => check.signs(&Selector::Json(JsonPointer::ROOT)),
        EventTypeLocation::Text(_) => true,
    }
}

/// The value of [`Endpoint::Signed`] for a URL or a secret. It is stored, so it must not change.
pub(super) fn endpoint_id(url_or_secret: &str) -> i64 {
    let hash = Sha256::new_with_prefix("endpoint ")
        .chain_update(url_or_secret)
        .finalize();
    i64::from_be_bytes(std::array::from_fn(|at| hash[at]))
}
