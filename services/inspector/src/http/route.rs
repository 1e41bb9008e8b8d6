//! One route: method, path, who may use it, the handler, and its part of the API description.

use super::access::Access;
use super::error::Error;
use super::handler::Handler;
use super::{Pairs, RequestContext, Response};
use actix_web::http::Method;
use futures_util::future::BoxFuture;
use hooks_server::routes::Operation;
use std::time::Duration;

type BoxedHandler =
    Box<dyn Fn(RequestContext) -> BoxFuture<'static, Result<Response, Error>> + Send + Sync>;

/// The default limit of a request body: enough for forms and small JSON bodies.
const SMALL_BODY_BYTES: usize = 64 * 1024;
/// The limit for bodies that can contain a subscription's script and certificates. Encoding can
/// make those up to six times as long.
const LARGE_BODY_BYTES: usize = 1024 * 1024;
/// How many characters of an unknown parameter's name the error message quotes.
const MAX_ECHOED_CHARS: usize = 40;

/// How long a request is remembered. Maintenance deletes its response after that.
const DEFAULT_MEMORY: Duration = Duration::from_secs(24 * 3600);
/// How long after a response the same form still counts as a double click.
const DOUBLE_CLICK: Duration = Duration::from_secs(3);

/// A row of the table of routes.
#[derive(derive_more::Debug)]
pub struct Route {
    pub method: Method,
    pub path: &'static str,
    pub access: Access,
    #[debug(skip)]
    pub handler: BoxedHandler,
    /// Whether a repeated request with the same `Idempotency-Key` gets the first response again.
    pub idempotent: bool,
    /// For how long a form or an `Idempotency-Key` that arrives again counts as a duplicate.
    pub memory: Duration,
    pub max_body_bytes: usize,
    pub operation: Operation,
}

impl Route {
    pub(crate) fn new<Inputs, H: Handler<Inputs>>(
        method: Method,
        path: &'static str,
        access: Access,
        handler: H,
    ) -> Self {
        let mut operation = Operation::default();
        H::describe(&mut operation);

        let handler: BoxedHandler = Box::new(move |context| Handler::call(handler, context));
        Self {
            method,
            path,
            access,
            handler,
            idempotent: false,
            memory: DEFAULT_MEMORY,
            max_body_bytes: SMALL_BODY_BYTES,
            operation,
        }
    }

    /// Sets the name and the summary of the operation in the API description.
    pub(crate) fn about(mut self, operation_id: &'static str, summary: &'static str) -> Self {
        self.operation.id = operation_id;
        self.operation.summary = summary;
        self
    }

    /// Names the required members of a [`super::PartialJson`] body.
    pub(crate) fn requires(mut self, members: &'static [&'static str]) -> Self {
        if let Some(body) = &mut self.operation.body {
            body.required_members = Some(members);
        }
        self
    }

    /// Makes the route honour `Idempotency-Key`.
    pub(crate) fn idempotent(self) -> Self {
        Self {
            idempotent: true,
            ..self
        }
    }

    /// Marks a form whose response is never stored, because it changes nothing, as a preview, or
    /// because its handler recognises duplicates itself.
    pub(crate) fn repeatable(self) -> Self {
        Self {
            memory: Duration::ZERO,
            ..self
        }
    }

    /// Marks a form whose page stays open without JavaScript, and which users send several times on
    /// purpose. Only a double click counts as a duplicate.
    pub(crate) fn sent_repeatedly(self) -> Self {
        Self {
            memory: DOUBLE_CLICK,
            ..self
        }
    }

    pub(crate) fn large_body(self) -> Self {
        self.body_limit(LARGE_BODY_BYTES)
    }

    pub(crate) fn body_limit(self, max_body_bytes: usize) -> Self {
        Self {
            max_body_bytes,
            ..self
        }
    }

    /// Adds a media type of a response that has no JSON schema.
    pub(crate) fn media(mut self, media_type: &str) -> Self {
        self.operation.add_media(media_type);
        self
    }

    /// Whether a request to this route can change something.
    pub fn changes(&self) -> bool {
        self.method != Method::GET
    }

    /// Whether this is a page. Pages return HTML, and redirect anonymous callers to the sign-in
    /// page.
    pub fn is_page(&self) -> bool {
        !self.path.starts_with("/api/")
    }

    /// Whether this is a style sheet, a JavaScript module or an icon, which is the same for every
    /// caller.
    pub fn is_asset(&self) -> bool {
        self.path.starts_with("/assets/")
    }

    /// Rejects unknown query parameters on API routes, because a misspelt filter would list
    /// everything.
    pub fn check_query(&self, query: &Pairs) -> Result<(), Error> {
        if self.is_page() {
            return Ok(());
        }

        let parameters = &self.operation.parameters;
        let is_known = |name: &str| parameters.iter().any(|parameter| parameter["name"] == name);
        let Some(unknown_name) = query.names().find(|name| !is_known(name)) else {
            return Ok(());
        };

        let name: String = unknown_name
            .chars()
            .filter(|c| !c.is_control())
            .take(MAX_ECHOED_CHARS)
            .collect();
        Err(Error::invalid(format!(
            "{name}: is not a parameter of this route"
        )))
    }
}

/// Builds a [`Route`], such as `route!(GET "/api/users" Admin api::users::list)`.
macro_rules! route {
    ($method:ident $path:literal $access:ident $handler:path) => {
        Route::new(Method::$method, $path, Access::$access, $handler)
    };
}

pub(crate) use route;
