//! The description of one route.

use crate::admission::EVENT_STREAM;
use serde_json::{Map, Value, json};
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::openapi::{Ref, RefOr, Schema};
use utoipa::{IntoParams, ToSchema};

/// Schemas with their names.
pub(super) type Schemas = Vec<(String, RefOr<Schema>)>;

/// A route's part of the OpenAPI document.
#[derive(Debug, Clone, Default)]
pub struct Operation {
    /// The name of the operation. Generated clients name their functions after it.
    pub id: &'static str,
    /// What the operation does, in one line.
    pub summary: &'static str,
    /// What else its callers need to know.
    pub details: Option<&'static str>,
    /// The parameters, in the form that OpenAPI gives them.
    pub parameters: Vec<Value>,
    /// The body of the request, if the route takes one.
    pub body: Option<RequestBody>,
    /// The status codes of a successful response, if that is not just 200.
    pub statuses: Option<&'static [u16]>,
    /// The forms that a successful response can have, by media type.
    pub(super) responses: Map<String, Value>,
    /// Functions, because schemas are large and only needed while a document is written.
    pub(super) schemas: Vec<fn(&mut Schemas)>,
}

/// The JSON body of a request.
#[derive(Debug, Clone)]
pub struct RequestBody {
    /// Whether clients must send a body.
    pub is_required: bool,
    /// The required members, if they differ from those of the body's type.
    pub required_members: Option<&'static [&'static str]>,
    pub(super) schema_name: String,
}

impl Operation {
    /// Adds a query parameter for each field of `T`.
    pub fn add_query<T: IntoParams>(&mut self) {
        let parameters = T::into_params(|| Some(ParameterIn::Query));
        self.parameters
            .extend(parameters.iter().map(query_parameter));
    }

    /// Adds a parameter of the path, with its JSON Schema.
    pub fn add_path_parameter(&mut self, name: &str, description: &str, schema: Value) {
        self.parameters.push(json!({
            "name": name,
            "in": "path",
            "description": description,
            "required": true,
            "schema": schema,
        }));
    }

    /// Adds an optional header of the request.
    pub fn add_header(&mut self, name: &str, description: &str) {
        self.parameters.push(json!({
            "name": name,
            "in": "header",
            "description": description,
            "required": false,
            "schema": {"type": "string"},
        }));
    }

    /// Makes the route require a JSON body of type `T`.
    pub fn set_body<T: ToSchema>(&mut self) -> &mut RequestBody {
        self.schemas.push(collect_schemas::<T>);
        self.body.insert(RequestBody {
            is_required: true,
            required_members: None,
            schema_name: T::name().into_owned(),
        })
    }

    /// Adds a JSON response of type `T`.
    pub fn add_json<T: ToSchema>(&mut self) {
        self.schemas.push(collect_schemas::<T>);
        self.add_response("application/json", json!(Ref::from_schema_name(T::name())));
    }

    /// Adds a response for which there is no Rust type, such as a download.
    pub fn add_media(&mut self, media_type: &str) {
        let schema = match media_type {
            "application/json" => json!({"type": "object"}),
            "application/octet-stream" => json!({"type": "string", "format": "binary"}),
            // Some tools apply the schema to the whole stream as a text, and others to each message
            // as an object.
            EVENT_STREAM => json!({}),
            _ => json!({"type": "string"}),
        };
        self.add_response(media_type, schema);
    }

    /// Adds a response with this JSON Schema.
    pub fn add_response(&mut self, media_type: &str, schema: Value) {
        self.responses
            .insert(media_type.to_owned(), json!({"schema": schema}));
    }

    /// Whether the response can be a stream of server-sent events.
    pub fn is_event_stream(&self) -> bool {
        self.responses.contains_key(EVENT_STREAM)
    }
}

/// Adds the schema of `T`, and those of the types that it refers to.
pub(super) fn collect_schemas<T: ToSchema>(schemas: &mut Schemas) {
    schemas.push((T::name().into_owned(), T::schema()));
    T::schemas(schemas);
}

/// A query parameter may be missing, but is never null.
fn query_parameter(parameter: &Parameter) -> Value {
    let mut parameter = json!(parameter);

    let mut schema = parameter["schema"].take();
    if let Some(choices) = schema["oneOf"].as_array()
        && let Some(inner) = choices.iter().find(|choice| choice["type"] != "null")
    {
        schema = inner.clone();
    }
    if let Some(first) = schema["type"].get(0) {
        schema["type"] = first.clone();
    }

    parameter["schema"] = schema;
    parameter["required"] = json!(false);
    parameter
}
