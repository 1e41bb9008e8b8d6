//! What handlers return. Each type describes a response in the OpenAPI document.

use actix_web::body::BoxBody;
use actix_web::{Either, HttpRequest, HttpResponse, Responder, web};
use hooks_server::admission::EVENT_STREAM;
use hooks_subscribe_api::{Notice, StreamEvent};
use serde::Serialize;
use std::marker::PhantomData;
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};
use utoipa::openapi::{Content, Ref, RefOr, ResponseBuilder};
use utoipa::{PartialSchema as _, ToSchema};

pub const OCTET_STREAM: &str = "application/octet-stream";

/// Schemas by their names.
pub type Schemas = Vec<(String, RefOr<Schema>)>;

/// A successful response.
pub trait Output {
    /// Adds the content to `response`, and puts the schemas that it needs into `schemas`.
    fn describe(response: ResponseBuilder, schemas: &mut Schemas) -> ResponseBuilder;
}

/// Adds the schema of `T` and those of its members, and returns a reference to it.
fn add_schema<T: ToSchema>(schemas: &mut Schemas) -> Ref {
    schemas.push((T::name().into_owned(), T::schema()));
    T::schemas(schemas);
    Ref::from_schema_name(T::name())
}

impl<T: Serialize + ToSchema> Output for web::Json<T> {
    fn describe(response: ResponseBuilder, schemas: &mut Schemas) -> ResponseBuilder {
        response.content(
            "application/json",
            Content::new(Some(add_schema::<T>(schemas))),
        )
    }
}

/// A response that its handler has built. `T` only describes it in the OpenAPI document.
pub struct DocumentedAs<T>(pub HttpResponse, PhantomData<T>);

impl<T> DocumentedAs<T> {
    pub fn new(response: HttpResponse) -> Self {
        Self(response, PhantomData)
    }
}

impl<T> Responder for DocumentedAs<T> {
    type Body = BoxBody;

    fn respond_to(self, _: &HttpRequest) -> HttpResponse {
        self.0
    }
}

impl<T: Output> Output for DocumentedAs<T> {
    fn describe(response: ResponseBuilder, schemas: &mut Schemas) -> ResponseBuilder {
        T::describe(response, schemas)
    }
}

impl<L: Output, R: Output> Output for Either<L, R> {
    fn describe(response: ResponseBuilder, schemas: &mut Schemas) -> ResponseBuilder {
        R::describe(L::describe(response, schemas), schemas)
    }
}

/// Server-sent events whose `data` is a [`StreamEvent`] or a [`Notice`].
pub enum EventStream {}

impl Output for EventStream {
    fn describe(response: ResponseBuilder, schemas: &mut Schemas) -> ResponseBuilder {
        add_schema::<StreamEvent<'_>>(schemas);
        add_schema::<Notice<'_>>(schemas);
        response.content(EVENT_STREAM, Content::new(Some(String::schema())))
    }
}

/// One page of an export.
pub enum JsonLines {}

impl Output for JsonLines {
    fn describe(response: ResponseBuilder, _: &mut Schemas) -> ResponseBuilder {
        response.content(
            hooks_subscribe_api::export::MEDIA_TYPE,
            Content::new(Some(String::schema())),
        )
    }
}

/// A file of any content.
pub enum Download {}

impl Output for Download {
    fn describe(response: ResponseBuilder, _: &mut Schemas) -> ResponseBuilder {
        let format = SchemaFormat::KnownFormat(KnownFormat::Binary);
        let binary = ObjectBuilder::new()
            .schema_type(Type::String)
            .format(Some(format));
        response.content(OCTET_STREAM, Content::new(Some(binary)))
    }
}
