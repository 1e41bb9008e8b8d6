//! The API's description, made from the table of routes and the types that handlers read and write.

use super::access::Access;
use super::route::Route;
use hooks_inspector_api::ErrorResponse;
use hooks_server::routes::Document;
use serde_json::{Value, json};

/// The server URL in the checked-in `openapi.json`. `hooksctl dev` runs the inspector there.
pub const DEFAULT_SERVER: &str = "http://localhost:8082";

const DESCRIPTION: &str = "\
Lists are paged: follow `next` until it is missing. Unknown query parameters and unknown members \
of a body are rejected.

Programs authenticate with a token. A browser has the session cookie instead. To change something \
it also sends `X-Hooks-CSRF`, and its `Origin` (or `Referer`) must name this host. Requests \
without any credential, such as signing in, are rejected if their `Origin` names another host.";

/// The document as text; a test compares it with `openapi.json`.
pub fn text(routes: &[Route], server: &str) -> String {
    let mut document = Document::default();
    let error = json!({
        "description": "An error; `error.code` says which",
        "content": {"application/json": {"schema": document.add_schema::<ErrorResponse>()}},
    });

    for route in routes.iter().filter(|route| !route.is_page()) {
        let mut operation = route.operation.clone();
        operation.parameters = parameters(route);

        // The tag is the segment after `/api/`.
        let tag = route.path.split('/').nth(2).unwrap_or_default();
        let entry = document.add(&route.method, route.path, tag, &operation);
        entry["responses"]["default"] = error.clone();
        entry["security"] = security(route);
    }
    document.merge_flattened();

    let info = json!({
        "title": "hooks-inspector",
        "version": env!("CARGO_PKG_VERSION"),
        "license": {"name": env!("CARGO_PKG_LICENSE"), "identifier": env!("CARGO_PKG_LICENSE")},
        "description": DESCRIPTION,
    });
    format!("{:#}\n", document.finish(info, server, security_schemes()))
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

/// The parameters of the path, those of the handler's query, and `Idempotency-Key`.
fn parameters(route: &Route) -> Vec<Value> {
    let path_names = route
        .path
        .split('/')
        .filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));

    let mut parameters: Vec<Value> = path_names.map(path_parameter).collect();
    for mut parameter in route.operation.parameters.iter().cloned() {
        // An empty value counts as missing, because a form sends every field.
        parameter["allowEmptyValue"] = json!(true);
        parameters.push(parameter);
    }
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

fn security(route: &Route) -> Value {
    let session = if route.changes() {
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
