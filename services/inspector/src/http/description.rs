//! What a route contributes to the API description.

use utoipa::openapi::RefOr;
use utoipa::openapi::path::Parameter;
use utoipa::openapi::schema::Schema;

type NamedSchema = (String, RefOr<Schema>);

/// A type of the API description: its name, its schema, and the schemas it refers to.
#[derive(Debug, Clone, Copy)]
pub struct SchemaType {
    pub name: fn() -> String,
    pub schema: fn() -> RefOr<Schema>,
    pub add_referenced: fn(&mut Vec<NamedSchema>),
}

impl SchemaType {
    pub fn new<T: utoipa::ToSchema>() -> Self {
        Self {
            name: || T::name().into_owned(),
            schema: T::schema,
            add_referenced: T::schemas,
        }
    }
}

/// A route's operation in the OpenAPI document. The route table supplies the texts and the media
/// types, and the rest comes from the handler's signature.
#[derive(Default, derive_more::Debug)]
pub struct OperationDescription {
    /// The name of the operation. Generated clients name their functions after it.
    pub operation_id: &'static str,
    pub summary: &'static str,
    #[debug(skip)]
    pub query: Vec<Parameter>,
    pub body: Option<SchemaType>,
    pub body_required: bool,
    /// The required members of the body, if they differ from those of its type.
    pub required_members: Option<&'static [&'static str]>,
    /// The status codes of a successful response.
    pub statuses: &'static [u16],
    pub response: Option<SchemaType>,
    /// The media types of a response that has no JSON schema.
    pub media: &'static [&'static str],
}
