//! A batch of events as the array parameters of `append.sql` and `append_once.sql`.

use super::StoreJob;
use crate::store::event::{EventVariant, NewEvent};
use crate::store::{APPEND, APPEND_ONCE};
use hooks_postgres::named::Parameter;
use hooks_postgres::params;
use hooks_verify::Endpoint;
use std::net::IpAddr;
use time::OffsetDateTime;

/// The values for a statement that appends a batch, one array for each column.
pub type AppendParameters<'a> = [Parameter<'a>];

/// Binds the columns to a statement by name, because the two statements use these parameters in
/// different orders. Further arguments name the columns that only this statement has.
macro_rules! bind {
    ($statement:ident, $columns:ident $(, $more:ident)*) => {
        *params!($statement {
            sources: $columns.sources,
            event_ids: $columns.event_ids,
            dedupe_keys: $columns.dedupe_keys,
            compares_type: $columns.compares_type,
            compares_url: $columns.compares_url,
            signed_endpoints: $columns.signed_endpoints,
            credential_parameters: $columns.credential_parameters,
            window_seconds: $columns.window_seconds,
            provider_ids: $columns.provider_ids,
            event_types: $columns.event_types,
            provider_timestamps: $columns.provider_timestamps,
            methods: $columns.methods,
            targets: $columns.targets,
            headers: $columns.headers,
            exact: $columns.has_raw_headers,
            remote_addrs: $columns.remote_addrs,
            bodies: $columns.bodies,
            body_hashes: $columns.body_hashes,
            verified_schemes: $columns.verified_schemes,
            $($more: $columns.$more,)*
        })
    };
}

/// The events of a batch, column by column. Each vector has one element per event.
#[derive(Debug, Default)]
pub struct BatchColumns<'a> {
    /// The total size of the events.
    pub bytes: usize,
    pub sources: Vec<&'a str>,
    event_ids: Vec<&'a str>,
    dedupe_keys: Vec<&'a [u8]>,
    compares_type: Vec<bool>,
    compares_url: Vec<bool>,
    signed_endpoints: Vec<Option<i64>>,
    credential_parameters: Vec<Option<&'a str>>,
    window_seconds: Vec<i64>,
    provider_ids: Vec<Option<&'a str>>,
    event_types: Vec<Option<&'a str>>,
    provider_timestamps: Vec<Option<OffsetDateTime>>,
    methods: Vec<&'a str>,
    targets: Vec<&'a [u8]>,
    headers: Vec<&'a [u8]>,
    has_raw_headers: Vec<bool>,
    remote_addrs: Vec<Option<IpAddr>>,
    bodies: Vec<&'a [u8]>,
    body_hashes: Vec<&'a [u8]>,
    verified_schemes: Vec<Option<i64>>,
    is_sample: Vec<bool>,
}

impl<'a> BatchColumns<'a> {
    pub fn new(jobs: &'a [StoreJob]) -> Self {
        let mut columns = Self::default();
        for job in jobs {
            columns.push(&job.event, job.window_seconds());
        }
        columns
    }

    /// Adds an event. The statement will look `window_seconds` back for an earlier copy of it.
    pub fn push(&mut self, event: &'a NewEvent, window_seconds: i64) {
        self.bytes += event.size();

        self.sources.push(&event.source);
        self.event_ids.push(&event.event_id);
        self.dedupe_keys.push(&event.dedupe_key);
        self.push_variant(&event.variant);
        self.window_seconds.push(window_seconds);
        self.provider_ids.push(event.provider_id.as_deref());
        self.event_types.push(event.event_type.as_deref());
        self.provider_timestamps.push(event.provider_timestamp);
        self.methods.push(&event.method);
        self.targets.push(&event.target);
        self.headers.push(&event.headers);
        self.has_raw_headers.push(event.has_raw_headers);
        self.remote_addrs.push(event.remote_addr);
        self.bodies.push(&event.body);
        self.body_hashes.push(&event.body_sha256);
        self.verified_schemes.push(event.verified_scheme);
        self.is_sample.push(event.is_sample);
    }

    fn push_variant(&mut self, variant: &'a EventVariant) {
        self.compares_type.push(variant.compares_type);
        self.compares_url.push(variant.endpoint == Endpoint::Url);
        self.signed_endpoints.push(match variant.endpoint {
            Endpoint::Signed(id) => Some(id),
            Endpoint::Url | Endpoint::Unknown => None,
        });
        self.credential_parameters
            .push(variant.credential_parameters.as_deref());
    }

    pub fn append_parameters(&self) -> [Parameter<'_>; 20] {
        bind!(APPEND, self, is_sample)
    }

    pub fn append_once_parameters(&self) -> [Parameter<'_>; 19] {
        bind!(APPEND_ONCE, self)
    }
}
