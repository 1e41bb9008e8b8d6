//! The API's description, made from the table of routes and the types that handlers read and write.

use super::access::Access;
use super::description::{OperationDescription, SchemaType};
use super::route::Route;
use hooks_inspector_api::ErrorResponse;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use utoipa::openapi::path::Parameter;

/// The server URL in the checked-in `openapi.json`. `hooksctl dev` runs the inspector there.
pub const DEFAULT_SERVER: &str = "http://localhost:8082";

const DESCRIPTION: &str = "\
Lists are paged: follow `next` until it is missing. Unknown query parameters and unknown members \
of a body are rejected.

Programs authenticate with a token. A browser has the session cookie instead. To change something \
it also sends `X-Hooks-CSRF`, and its `Origin` (or `Referer`) must name this host. Requests \
without any credential, such as signing in, are rejected if their `Origin` names another host.";

/// What precedes the name of a schema in a `$ref`.
const REFERENCE_PREFIX: &str = "#/components/schemas/";

/// The document as text; a test compares it with `openapi.json`.
pub fn text(routes: &[Route], server: &str) -> String {
    serde_json::to_string_pretty(&build(routes, server)).unwrap_or_default() + "\n"
}

fn build(routes: &[Route], server: &str) -> Value {
    let mut paths: BTreeMap<&str, Map<String, Value>> = BTreeMap::new();
    for route in routes.iter().filter(|route| !route.is_page()) {
        paths
            .entry(route.path)
            .or_default()
            .insert(route.method.as_str().to_lowercase(), operation(route));
    }

    // Omit schemas that are only used flattened into others.
    let mut schemas = schemas(routes);
    let document = serde_json::to_string(&(&paths, &schemas)).unwrap_or_default();
    schemas.retain(|name, _| document.contains(&format!("{REFERENCE_PREFIX}{name}\"")));

    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "hooks-inspector",
            "version": env!("CARGO_PKG_VERSION"),
            "license": {"name": env!("CARGO_PKG_LICENSE"), "identifier": env!("CARGO_PKG_LICENSE")},
            "description": DESCRIPTION,
        },
        "servers": [{"url": server}],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": security_schemes(),
        },
    })
}

/// The schemas of all request and response bodies, by name.
fn schemas(routes: &[Route]) -> BTreeMap<String, Value> {
    let mut derived_schemas = BTreeMap::new();
    add_schemas(SchemaType::new::<ErrorResponse>(), &mut derived_schemas);
    for route in routes.iter().filter(|route| !route.is_page()) {
        let bodies = [route.description.body, route.description.response];
        for body in bodies.into_iter().flatten() {
            add_schemas(body, &mut derived_schemas);
        }
    }

    let mut schemas: BTreeMap<String, Value> = derived_schemas
        .iter()
        .map(|(name, schema)| (name.clone(), merge_flattened(schema, &derived_schemas)))
        .collect();

    // Request bodies reject unknown members.
    for route in routes {
        if let Some(body) = route.description.body
            && let Some(schema) = schemas.get_mut(&(body.name)())
        {
            schema["additionalProperties"] = json!(false);
            if let Some(required) = route.description.required_members {
                schema["required"] = json!(required);
            }
        }
    }
    schemas
}

fn security_schemes() -> Value {
    let cookie_name = format!(
        "{}{}",
        hooks_ingest_api::cookies::PREFIX,
        crate::accounts::SESSION_COOKIE
    );

    json!({
        "token": {
            "type": "http",
            "scheme": "bearer",
            "description":
                "A personal token, for example from `hooksctl login` or `createMyToken`.",
        },
        "session": {
            "type": "apiKey",
            "in": "cookie",
            "name": cookie_name,
            "description": "The cookie that `signIn` sets.",
        },
        "csrf": {
            "type": "apiKey",
            "in": "header",
            "name": "X-Hooks-CSRF",
            "description": "The field `csrf_token` of the console's forms. Changes made with the \
                session cookie need it, and an `Origin` (or `Referer`) header that names this \
                host. Browsers add `Origin` by themselves.",
        },
    })
}

/// Adds the schema of a type, and those of the types that it refers to.
fn add_schemas(schema_type: SchemaType, schemas: &mut BTreeMap<String, Value>) {
    let mut all = vec![((schema_type.name)(), (schema_type.schema)())];
    (schema_type.add_referenced)(&mut all);

    for (name, schema) in all {
        schemas.insert(name, serde_json::to_value(schema).unwrap_or_default());
    }
}

/// Merges flattened structs into the single object that clients see.
fn merge_flattened(schema: &Value, all: &BTreeMap<String, Value>) -> Value {
    let name = schema["$ref"]
        .as_str()
        .and_then(|reference| reference.strip_prefix(REFERENCE_PREFIX));
    if let Some(part) = name.and_then(|name| all.get(name)) {
        return merge_flattened(part, all);
    }
    let Some(parts) = schema["allOf"].as_array() else {
        return schema.clone();
    };

    let mut properties = Map::new();
    let mut required = Vec::new();
    for part in parts.iter().map(|part| merge_flattened(part, all)) {
        properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
        required.extend(part["required"].as_array().cloned().unwrap_or_default());
    }

    let mut object = json!({"type": "object", "required": required, "properties": properties});
    if let Some(description) = schema.get("description") {
        object["description"] = description.clone();
    }
    object
}

fn reference_to(schema_type: SchemaType) -> Value {
    json!({"$ref": format!("{REFERENCE_PREFIX}{}", (schema_type.name)())})
}

fn operation(route: &Route) -> Value {
    // The tag is the segment after `/api/`.
    let tag = route.path.split('/').nth(2).unwrap_or_default();

    let mut operation = Map::new();
    operation.insert("summary".into(), json!(route.description.summary));
    operation.insert("operationId".into(), json!(route.description.operation_id));
    operation.insert("tags".into(), json!([tag]));

    let parameters = parameters(route);
    if !parameters.is_empty() {
        operation.insert("parameters".into(), Value::Array(parameters));
    }

    if let Some(body) = route.description.body {
        let content = json!({"application/json": {"schema": reference_to(body)}});
        operation.insert(
            "requestBody".into(),
            json!({"required": route.description.body_required, "content": content}),
        );
    }

    operation.insert("responses".into(), responses(&route.description));
    operation.insert("security".into(), security(route));
    Value::Object(operation)
}

fn parameters(route: &Route) -> Vec<Value> {
    let path_names = route
        .path
        .split('/')
        .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));

    let mut parameters: Vec<Value> = path_names.map(path_parameter).collect();
    parameters.extend(route.description.query.iter().map(query_parameter));
    if route.idempotent {
        parameters.push(idempotency_key_parameter());
    }
    parameters
}

fn path_parameter(name: &str) -> Value {
    let schema = if name == "sequence" {
        json!({"type": "integer", "minimum": 1})
    } else {
        json!({"type": "string"})
    };
    json!({"name": name, "in": "path", "required": true, "schema": schema})
}

fn idempotency_key_parameter() -> Value {
    json!({
        "name": "Idempotency-Key",
        "in": "header",
        "schema": {"type": "string", "minLength": 1, "maxLength": 255},
        "description": "Any text, new for each thing to create. If a request is repeated with the \
            same key within a day, nothing is created again and the response is that of the first \
            request.",
    })
}

fn query_parameter(parameter: &Parameter) -> Value {
    let mut parameter = serde_json::to_value(parameter).unwrap_or_default();

    // A parameter may be missing, but never null.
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
    // An empty value counts as missing, because a form sends every field.
    parameter["allowEmptyValue"] = json!(true);
    parameter
}

fn responses(description: &OperationDescription) -> Value {
    let mut success = Map::new();
    success.insert("description".into(), json!("Done"));
    match description.response {
        Some(response) => {
            success.insert(
                "content".into(),
                json!({"application/json": {"schema": reference_to(response)}}),
            );
        }
        None if description.media.is_empty() => {}
        None => {
            let content: Map<_, _> = description
                .media
                .iter()
                .map(|media| (media.to_string(), untyped_content(media)))
                .collect();
            success.insert("content".into(), Value::Object(content));
        }
    }

    let mut responses = Map::new();
    for status in description.statuses {
        responses.insert(status.to_string(), Value::Object(success.clone()));
    }

    let error_schema = reference_to(SchemaType::new::<ErrorResponse>());
    let error = json!({
        "description": "An error; `error.code` says which",
        "content": {"application/json": {"schema": error_schema}},
    });
    responses.insert("default".into(), error);
    Value::Object(responses)
}

/// The schema of a response for which there is no Rust type, such as a download.
fn untyped_content(media: &str) -> Value {
    match media {
        "application/json" => json!({"schema": {"type": "object"}}),
        "application/octet-stream" => json!({"schema": {"type": "string", "format": "binary"}}),
        // Some tools apply the schema to the whole stream as a text, and others to each message as
        // an object.
        "text/event-stream" => json!({"schema": {}}),
        _ => json!({"schema": {"type": "string"}}),
    }
}

fn security(route: &Route) -> Value {
    let session = if route.method.changes() {
        json!({"session": [], "csrf": []})
    } else {
        json!({"session": []})
    };
    match route.access {
        Access::Public => json!([]),
        Access::Browser => json!([session]),
        Access::User | Access::Reader | Access::Operator | Access::Admin => {
            json!([{"token": []}, session])
        }
    }
}
