//! The arguments of handlers: the request with the state of the service, and the query.

use super::AppState;
use crate::cursor::CursorError;
use crate::error::RequestError;
use actix_web::dev::Payload;
use actix_web::http::header::{HeaderName, HeaderValue};
use actix_web::{FromRequest, HttpRequest, web};
use hooks_core::FieldError;
use hooks_filter::Filter;
use hooks_server::routes::read_query;
use serde::de::DeserializeOwned;
use std::convert::Infallible;
use std::future::{Ready, ready};

pub const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
pub const WHERE: HeaderName = HeaderName::from_static("x-hooks-where");

/// The request and the state of the service.
pub struct RequestContext {
    pub request: HttpRequest,
    pub service: web::Data<AppState>,
}

impl FromRequest for RequestContext {
    type Error = actix_web::Error;
    type Future = Ready<Result<Self, Self::Error>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        let service = web::Data::extract(request).into_inner();
        ready(service.map(|service| Self {
            request: request.clone(),
            service,
        }))
    }
}

impl RequestContext {
    /// The path parameter `source`.
    pub fn source(&self) -> &str {
        self.request.match_info().query("source")
    }

    /// The path parameter `sequence`. An invalid one gets the same response as an unknown event.
    pub fn sequence(&self) -> Result<i64, RequestError> {
        match self.request.match_info().query("sequence").parse() {
            Ok(sequence) if sequence > 0 => Ok(sequence),
            _ => Err(RequestError::UnknownEvent),
        }
    }

    /// The header `Last-Event-ID`, if the request has one.
    ///
    /// # Errors
    /// The value is not ASCII.
    pub fn last_event_id(&self) -> Result<Option<&str>, CursorError> {
        let header = self.request.headers().get(LAST_EVENT_ID);
        let text = header.map(HeaderValue::to_str).transpose();
        // The error normally quotes the value, but this value is unreadable, so it quotes U+FFFD.
        text.map_err(|_| CursorError::LastEventId("\u{fffd}".to_owned()))
    }

    /// Compiles the request's filter. A filter in the query takes precedence over the header.
    pub fn filter(&self, in_query: Option<&str>) -> Result<Option<Filter>, RequestError> {
        if let Some(text) = in_query {
            return Ok(Some(Filter::read(text)?));
        }
        let Some(header) = self.request.headers().get(WHERE) else {
            return Ok(None);
        };

        let Ok(text) = std::str::from_utf8(header.as_bytes()) else {
            let message = "is not UTF-8: write other characters than ASCII as \\u00e4";
            return Err(FieldError::new("X-Hooks-Where", message).into());
        };
        Ok(Some(Filter::read(text)?))
    }
}

/// The parsed query string, or its error. Extraction never fails, because the handler must check
/// the token before it reports an invalid query (stream.md, "Access").
pub struct Query<T>(pub Result<T, FieldError>);

impl<T: DeserializeOwned> FromRequest for Query<T> {
    type Error = Infallible;
    type Future = Ready<Result<Self, Infallible>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(Ok(Self(read_query(request.query_string()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_subscribe_api::ListQuery;

    fn parse(text: &str) -> Result<ListQuery, String> {
        read_query(text).map_err(|error| error.to_string())
    }

    fn next(text: &str) -> String {
        serde_html_form::to_string(parse(text).expect("a query").continue_after(7)).expect("text")
    }

    #[test]
    fn next_page_keeps_the_conditions() {
        assert_eq!(
            next("order=asc&type=a%20b%26c&limit=3&before=90"),
            "after=7&before=90&type=a+b%26c&limit=3&order=asc"
        );
        assert_eq!(
            next("from=2026-05-09T14:00:00%2B02:00&after=5"),
            "after=5&before=7&from=2026-05-09T12%3A00%3A00Z"
        );
    }

    #[test]
    fn time_that_is_beyond_the_year_9999_in_utc_is_rejected() {
        assert!(parse("until=9999-12-31T23:59:59-01:00").is_err());
    }

    #[test]
    fn errors_name_the_parameter() {
        assert_eq!(
            parse("limit=0"),
            Err("limit: must be a number from 1 to 500".to_owned())
        );

        let unknown = parse("provider%0A-id=x").expect_err("an unknown parameter");
        assert!(
            unknown.starts_with("provider-id: unknown field") && !unknown.contains('\n'),
            "{unknown}"
        );

        assert!(parse("after=-1").is_err());
        assert!(parse("until=yesterday").is_err());
    }

    #[test]
    fn empty_values_are_ignored_and_the_last_value_counts() {
        assert_eq!(
            parse("after=&from=&limit=&order=&where="),
            Ok(ListQuery::default())
        );
        assert_eq!(
            parse("after=1&after=2&after=").map(|query| query.after),
            Ok(Some(2))
        );
    }
}
