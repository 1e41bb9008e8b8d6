//! The arguments of handlers. Each type reads a part of the request and describes that part in the
//! OpenAPI document.

use super::AppState;
use crate::cursor::CursorError;
use crate::error::RequestError;
use actix_web::dev::Payload;
use actix_web::http::header::{HeaderName, HeaderValue};
use actix_web::{FromRequest, HttpRequest, web};
use hooks_core::FieldError;
use hooks_filter::Filter;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::convert::Infallible;
use std::future::{Ready, ready};
use utoipa::openapi::Required;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::{IntoParams, PartialSchema as _};

pub const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
pub const WHERE: HeaderName = HeaderName::from_static("x-hooks-where");

/// An argument of a handler, or the tuple of all its arguments.
pub trait Input: FromRequest {
    /// Describes the parameters that it reads, for the OpenAPI document.
    fn parameters() -> Vec<Parameter> {
        Vec::new()
    }
}

/// Implements [`Input`] for the whole argument list of a handler.
macro_rules! input_tuple {
    ($($argument:ident),+) => {
        impl<$($argument: Input + 'static),+> Input for ($($argument,)+) {
            fn parameters() -> Vec<Parameter> {
                [$($argument::parameters()),+].concat()
            }
        }
    };
}

input_tuple!(A, B);
input_tuple!(A, B, C);
input_tuple!(A, B, C, D);
input_tuple!(A, B, C, D, E);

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

impl Input for RequestContext {}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct SourcePath {
    /// The source's name
    pub source: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct EventPath {
    /// The source's name
    pub source: String,
    /// The event's sequence
    #[param(value_type = i64, minimum = 1)]
    sequence: String,
}

impl EventPath {
    /// Parses the sequence. It is extracted as text, so that an invalid sequence gets the same
    /// response as an unknown event.
    pub fn sequence(&self) -> Result<i64, RequestError> {
        match self.sequence.parse() {
            Ok(sequence) if sequence > 0 => Ok(sequence),
            _ => Err(RequestError::UnknownEvent),
        }
    }
}

impl<T: DeserializeOwned + IntoParams> Input for web::Path<T> {
    fn parameters() -> Vec<Parameter> {
        T::into_params(|| Some(ParameterIn::Path))
    }
}

/// The parsed query string, or its error. Extraction never fails, because the handler must check
/// the token before it reports an invalid query (stream.md, "Access").
pub struct Query<T>(pub Result<T, FieldError>);

impl<T: DeserializeOwned> Query<T> {
    fn parse(text: &str) -> Self {
        let form = serde_html_form::Deserializer::from_bytes(text.as_bytes());
        let parsed = serde_path_to_error::deserialize(form);

        // The error can quote the name of an unknown parameter, and must stay on one line.
        let printable = |text: String| text.replace(char::is_control, "");
        Self(parsed.map_err(|error| {
            FieldError::new(
                printable(error.path().to_string()),
                printable(error.inner().to_string()),
            )
        }))
    }
}

impl<T: DeserializeOwned> FromRequest for Query<T> {
    type Error = Infallible;
    type Future = Ready<Result<Self, Infallible>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(Ok(Self::parse(request.query_string())))
    }
}

impl<T: DeserializeOwned + IntoParams> Input for Query<T> {
    fn parameters() -> Vec<Parameter> {
        T::into_params(|| Some(ParameterIn::Query))
    }
}

/// Defines the type of an optional header.
macro_rules! header {
    ($name:ident, $header:expr, $spelling:literal, $description:literal) => {
        #[doc = concat!("The header `", $spelling, "`.")]
        pub struct $name(Option<HeaderValue>);

        impl FromRequest for $name {
            type Error = Infallible;
            type Future = Ready<Result<Self, Infallible>>;

            fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
                ready(Ok(Self(request.headers().get($header).cloned())))
            }
        }

        impl Input for $name {
            fn parameters() -> Vec<Parameter> {
                let header = ParameterBuilder::new()
                    .name($spelling)
                    .parameter_in(ParameterIn::Header)
                    .required(Required::False)
                    .description(Some($description))
                    .schema(Some(String::schema()));
                vec![header.build()]
            }
        }
    };
}

header!(
    LastEventId,
    LAST_EVENT_ID,
    "Last-Event-ID",
    "The `id` of the last message that arrived"
);
header!(
    FilterHeader,
    WHERE,
    "X-Hooks-Where",
    "`where`, if it is too long for the URL"
);

impl LastEventId {
    /// Returns the header's value, if the request has one.
    ///
    /// # Errors
    /// The value is not ASCII.
    pub fn text(&self) -> Result<Option<&str>, CursorError> {
        let text = self.0.as_ref().map(HeaderValue::to_str).transpose();
        // The error normally quotes the value, but this value is unreadable, so it quotes U+FFFD.
        text.map_err(|_| CursorError::LastEventId("\u{fffd}".to_owned()))
    }
}

impl FilterHeader {
    /// Compiles the request's filter. A filter in the query takes precedence over this header.
    pub fn compile(&self, in_query: Option<&str>) -> Result<Option<Filter>, RequestError> {
        if let Some(text) = in_query {
            return Ok(Some(Filter::read(text)?));
        }
        let Some(header) = &self.0 else {
            return Ok(None);
        };

        let Ok(text) = std::str::from_utf8(header.as_bytes()) else {
            let message = "is not UTF-8: write other characters than ASCII as \\u00e4";
            return Err(FieldError::new("X-Hooks-Where", message).into());
        };
        Ok(Some(Filter::read(text)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hooks_subscribe_api::ListQuery;

    fn parse(text: &str) -> Result<ListQuery, String> {
        Query::parse(text).0.map_err(|error| error.to_string())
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
