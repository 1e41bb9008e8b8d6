//! Writes the OpenAPI document of a table of routes.

use super::operation::{Operation, RequestBody, Schemas, collect_schemas};
use actix_web::http::Method;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use utoipa::ToSchema;
use utoipa::openapi::Ref;

/// What precedes the name of a schema in a `$ref`.
const REFERENCE_PREFIX: &str = "#/components/schemas/";

/// An OpenAPI document to which operations are being added.
#[derive(Debug, Default)]
pub struct Document {
    paths: BTreeMap<&'static str, Value>,
    schemas: BTreeMap<String, Value>,
    request_bodies: Vec<RequestBody>,
}

impl Document {
    /// Adds an operation. Returns its entry, to which the caller adds what its API has in common,
    /// such as the response to errors.
    pub fn add(
        &mut self,
        method: &Method,
        path: &'static str,
        tag: &str,
        operation: &Operation,
    ) -> &mut Value {
        let mut entry = json!({"summary": operation.summary});
        if let Some(details) = operation.details {
            entry["description"] = json!(details);
        }
        entry["operationId"] = json!(operation.id);
        entry["tags"] = json!([tag]);

        if !operation.parameters.is_empty() {
            entry["parameters"] = json!(operation.parameters);
        }
        if let Some(body) = &operation.body {
            let schema = Ref::from_schema_name(&body.schema_name);
            let content = json!({"application/json": {"schema": schema}});
            entry["requestBody"] = json!({"required": body.is_required, "content": content});
            self.request_bodies.push(body.clone());
        }

        let mut success = json!({"description": "Done"});
        if !operation.responses.is_empty() {
            success["content"] = json!(operation.responses);
        }
        for status in operation.statuses.unwrap_or(&[200]) {
            entry["responses"][status.to_string()] = success.clone();
        }

        for collect in &operation.schemas {
            self.add_schemas(*collect);
        }
        let place = &mut self.paths.entry(path).or_default()[method.as_str().to_lowercase()];
        *place = entry;
        place
    }

    /// Adds the schema of a type that no operation names, and returns a reference to it.
    pub fn add_schema<T: ToSchema>(&mut self) -> Ref {
        self.add_schemas(collect_schemas::<T>);
        Ref::from_schema_name(T::name())
    }

    fn add_schemas(&mut self, collect: fn(&mut Schemas)) {
        let mut schemas = Schemas::new();
        collect(&mut schemas);
        for (name, schema) in schemas {
            self.schemas.insert(name, json!(schema));
        }
    }

    /// Merges flattened structs into the single objects that clients see, and omits the schemas to
    /// which nothing refers after that.
    pub fn merge_flattened(&mut self) {
        let mut schemas = BTreeMap::new();
        for (name, schema) in &self.schemas {
            schemas.insert(name.clone(), merged(schema, &self.schemas));
        }

        let text = json!([self.paths, schemas]).to_string();
        schemas.retain(|name, _| text.contains(&format!("{REFERENCE_PREFIX}{name}\"")));
        self.schemas = schemas;
    }

    /// Completes the document. It says that request bodies must not have unknown members.
    pub fn finish(mut self, info: Value, server: &str, security_schemes: Value) -> Value {
        for body in self.request_bodies {
            let schema = self.schemas.entry(body.schema_name).or_default();
            schema["additionalProperties"] = json!(false);
            if let Some(required) = body.required_members {
                schema["required"] = json!(required);
            }
        }

        json!({
            "openapi": "3.1.0",
            "info": info,
            "servers": [{"url": server}],
            "paths": self.paths,
            "components": {"schemas": self.schemas, "securitySchemes": security_schemes},
        })
    }
}

fn merged(schema: &Value, all: &BTreeMap<String, Value>) -> Value {
    let name = schema["$ref"]
        .as_str()
        .and_then(|reference| reference.strip_prefix(REFERENCE_PREFIX));
    if let Some(part) = name.and_then(|name| all.get(name)) {
        return merged(part, all);
    }
    let Some(parts) = schema["allOf"].as_array() else {
        return schema.clone();
    };

    let mut properties = Map::new();
    let mut required = Vec::new();
    for part in parts.iter().map(|part| merged(part, all)) {
        properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
        required.extend(part["required"].as_array().cloned().unwrap_or_default());
    }

    let mut object = json!({"type": "object", "required": required, "properties": properties});
    if let Some(description) = schema.get("description") {
        object["description"] = description.clone();
    }
    object
}
