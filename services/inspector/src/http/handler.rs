//! A handler's signature names its input and its output. The same types read the request, write the
//! response and fill the route's part of the API description, so the description cannot disagree
//! with the handler.
//!
//! ```text
//! async fn list(
//!     context: RequestContext,
//!     Query(query): Query<UserQuery>,
//! ) -> Result<Json<Page<User>>, Error>
//! ```

use super::error::Error;
use super::{RequestContext, Response};
use futures_util::future::BoxFuture;
use hooks_server::routes::Operation;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::marker::PhantomData;
use utoipa::{IntoParams, ToSchema};

/// The second argument of a handler.
pub trait Input: Sized {
    /// Reads the input from the request.
    ///
    /// # Errors
    /// [`Error::Invalid`] names the parameter or member that cannot be read.
    fn extract(context: &RequestContext) -> Result<Self, Error>;

    /// Adds the input to the route's part of the API description.
    fn describe(operation: &mut Operation);
}

/// What a handler returns.
pub trait Output {
    fn into_response(self) -> Response;

    /// Adds the output to the route's part of the API description.
    fn describe(operation: &mut Operation);
}

/// An async function that takes the context and at most one [`Input`], and returns an [`Output`].
/// `Inputs` only tells the two implementations apart.
pub trait Handler<Inputs>: Copy + Send + Sync + 'static {
    fn call(self, context: RequestContext) -> BoxFuture<'static, Result<Response, Error>>;

    /// Adds the handler's input and output to the route's part of the API description.
    fn describe(operation: &mut Operation);
}

impl<F, Work, O> Handler<()> for F
where
    F: Fn(RequestContext) -> Work + Copy + Send + Sync + 'static,
    Work: Future<Output = Result<O, Error>> + Send,
    O: Output,
{
    fn call(self, context: RequestContext) -> BoxFuture<'static, Result<Response, Error>> {
        Box::pin(async move { Ok(self(context).await?.into_response()) })
    }

    fn describe(operation: &mut Operation) {
        O::describe(operation);
    }
}

impl<F, Work, I, O> Handler<(I,)> for F
where
    F: Fn(RequestContext, I) -> Work + Copy + Send + Sync + 'static,
    Work: Future<Output = Result<O, Error>> + Send,
    I: Input + Send,
    O: Output,
{
    fn call(self, context: RequestContext) -> BoxFuture<'static, Result<Response, Error>> {
        Box::pin(async move {
            let input = I::extract(&context)?;
            Ok(self(context, input).await?.into_response())
        })
    }

    fn describe(operation: &mut Operation) {
        I::describe(operation);
        O::describe(operation);
    }
}

/// Two inputs, such as the query and the body.
impl<A: Input, B: Input> Input for (A, B) {
    fn extract(context: &RequestContext) -> Result<Self, Error> {
        Ok((A::extract(context)?, B::extract(context)?))
    }

    fn describe(operation: &mut Operation) {
        A::describe(operation);
        B::describe(operation);
    }
}

/// The query parameters.
#[derive(Debug)]
pub struct Query<T>(pub T);

impl<T: DeserializeOwned + IntoParams> Input for Query<T> {
    fn extract(context: &RequestContext) -> Result<Self, Error> {
        // Empty values are rejected, because a script that sends `?subscription=$ID` with an unset
        // variable would otherwise get the deliveries of all subscriptions.
        for name in context.query.names() {
            let may_be_empty = matches!(name, "after" | "cursor" | "q" | "prefix");
            if !may_be_empty && !context.query.has(name) {
                return Err(Error::invalid_field(
                    name,
                    "is empty: give it a value, or omit it",
                ));
            }
        }

        context.query.deserialize().map(Self)
    }

    fn describe(operation: &mut Operation) {
        operation.add_query::<T>();
    }
}

/// The body of a request, or of a response with status 200.
#[derive(Debug)]
pub struct Json<T>(pub T);

impl<T: DeserializeOwned + ToSchema> Input for Json<T> {
    fn extract(context: &RequestContext) -> Result<Self, Error> {
        context.json().map(Self)
    }

    fn describe(operation: &mut Operation) {
        operation.set_body::<T>();
    }
}

impl<T: Serialize + ToSchema> Output for Json<T> {
    fn into_response(self) -> Response {
        Response::json(200, &self.0)
    }

    fn describe(operation: &mut Operation) {
        operation.add_json::<T>();
    }
}

/// A body that clients may omit, because every member has a default.
#[derive(Debug)]
pub struct OptionalJson<T>(pub T);

impl<T: DeserializeOwned + ToSchema + Default> Input for OptionalJson<T> {
    fn extract(context: &RequestContext) -> Result<Self, Error> {
        context.json().map(Self)
    }

    fn describe(operation: &mut Operation) {
        operation.set_body::<T>().is_required = false;
    }
}

/// A JSON object with some of the members of `T`, which the handler parses itself. That lets the
/// handler tell a missing member from null, and report all errors at once.
#[derive(Debug)]
pub struct PartialJson<T>(pub Map<String, Value>, pub PhantomData<T>);

impl<T: ToSchema> Input for PartialJson<T> {
    fn extract(context: &RequestContext) -> Result<Self, Error> {
        Ok(Self(context.json()?, PhantomData))
    }

    fn describe(operation: &mut Operation) {
        operation.set_body::<T>().required_members = Some(&[]);
    }
}

/// A JSON response with status 201.
#[derive(Debug)]
pub struct Created<T>(pub T);

impl<T: Serialize + ToSchema> Output for Created<T> {
    fn into_response(self) -> Response {
        Response::json(201, &self.0)
    }

    fn describe(operation: &mut Operation) {
        operation.statuses = Some(&[201]);
        operation.add_json::<T>();
    }
}

/// A JSON response with status 200, or 202 while the result is not ready.
#[derive(Debug)]
pub enum OkOrAccepted<T> {
    Ok(T),
    Accepted(T),
}

impl<T: Serialize + ToSchema> Output for OkOrAccepted<T> {
    fn into_response(self) -> Response {
        match self {
            Self::Ok(body) => Response::json(200, &body),
            Self::Accepted(body) => Response::json(202, &body),
        }
    }

    fn describe(operation: &mut Operation) {
        operation.statuses = Some(&[200, 202]);
        operation.add_json::<T>();
    }
}

/// An empty response with status 204.
#[derive(Debug)]
pub struct NoContent;

impl Output for NoContent {
    fn into_response(self) -> Response {
        Response::empty(204)
    }

    fn describe(operation: &mut Operation) {
        operation.statuses = Some(&[204]);
    }
}

/// An output with an extra response header, given as its name and value.
#[derive(Debug)]
pub struct WithHeader<O>(pub O, pub &'static str, pub String);

impl<O: Output> Output for WithHeader<O> {
    fn into_response(self) -> Response {
        let Self(output, name, value) = self;
        output.into_response().with_header(name, value)
    }

    fn describe(operation: &mut Operation) {
        O::describe(operation);
    }
}

/// Pages, streams and downloads. Their media types are declared in the route table.
impl Output for Response {
    fn into_response(self) -> Response {
        self
    }

    fn describe(_: &mut Operation) {}
}
