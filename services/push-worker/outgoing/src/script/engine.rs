//! Runs one script for one event in QuickJS. Only child processes use this module.

use super::payload::Payload;
use super::protocol::{HandlerResult, Logs, MAX_RETURNED_BYTES, ScriptJob};
use super::sandbox::processor_time;
use super::{ErrorKind, MAX_BODY_BYTES, MAX_MEMORY_BYTES, ScriptError, TIME_LIMIT};
use bytes::Bytes;
use rquickjs::context::EvalOptions;
use rquickjs::{Context, Ctx, Function, Module, Object, Persistent, Runtime, Value, WriteOptions};
use std::cell::RefCell;
use std::rc::Rc;

/// The stack that a script may use: a quarter of the usual stack of a main thread.
const MAX_STACK_BYTES: usize = 2 << 20;
/// The script's name in stack traces.
const FILE_NAME: &str = "script.js";

/// The bytecode of `prelude.js`, so that a child compiles it only once.
#[derive(Debug)]
pub struct Prelude(&'static [u8]);

impl Prelude {
    pub fn compile() -> rquickjs::Result<Self> {
        let options = WriteOptions {
            strip_source: true,
            ..WriteOptions::default()
        };
        let bytecode = Context::full(&Runtime::new()?)?.with(|ctx| {
            Module::declare(ctx, "prelude", include_str!("prelude.js"))?.write(options)
        })?;
        Ok(Self(bytecode.leak()))
    }
}

/// A runtime in which no script has run yet. Use it for one job.
pub struct Engine {
    /// The prelude's exports. Declared before `context`, because values must be dropped before
    /// their runtime.
    exports: Persistent<Object<'static>>,
    context: Context,
    logs: Rc<RefCell<Logs>>,
}

/// What a script's handler has produced.
#[derive(Default)]
pub struct HandlerOutput {
    pub returned: HandlerResult,
    /// The new body, which is empty if the handler has not changed it.
    pub body: String,
}

impl Engine {
    pub fn new(prelude: &Prelude) -> rquickjs::Result<Self> {
        let runtime = Runtime::new()?;
        runtime.set_memory_limit(MAX_MEMORY_BYTES);
        runtime.set_max_stack_size(MAX_STACK_BYTES);
        let context = Context::full(&runtime)?;

        let logs = Rc::new(RefCell::new(Logs::default()));
        let exports = context.with(|ctx| {
            // SAFETY: this process wrote the bytecode with the same engine, and never frees it.
            let (module, _) = unsafe { Module::load(ctx.clone(), prelude.0) }?.eval()?;
            let exports = module.namespace()?;

            let logs = logs.clone();
            let log = Function::new(ctx.clone(), move |line: String| {
                logs.borrow_mut().push(&line)
            })?;
            let install: Function = exports.get("install")?;
            install.call::<_, ()>((log,))?;

            rquickjs::Result::Ok(Persistent::save(&ctx, exports))
        })?;

        Ok(Self {
            exports,
            context,
            logs,
        })
    }

    pub fn take_logs(&self) -> Logs {
        self.logs.take()
    }

    /// Loads the job's script, and calls its handler if the job has an event.
    pub fn run(&self, job: ScriptJob, body: Bytes) -> Result<HandlerOutput, ScriptError> {
        let deadline = processor_time() + TIME_LIMIT;
        self.context
            .runtime()
            .set_interrupt_handler(Some(Box::new(move || processor_time() > deadline)));

        let result = self.context.with(|ctx| {
            let exports = self.exports.clone().restore(&ctx).map_err(engine_error)?;
            let script = ScriptContext { ctx, exports };
            script.load(job.script)?;
            match job.event {
                Some(event) => script.call(event.webhook, Payload::decode(&event.format, &body)?),
                None => Ok(HandlerOutput::default()),
            }
        });

        if processor_time() > deadline {
            let line = result.err().and_then(|error| error.line);
            return Err(ScriptError::time_limit().at(line));
        }
        result
    }
}

/// The JavaScript context in which a script is loaded and called, with the prelude's exports.
struct ScriptContext<'js> {
    ctx: Ctx<'js>,
    exports: Object<'js>,
}

impl<'js> ScriptContext<'js> {
    fn export(&self, name: &str) -> rquickjs::Result<Function<'js>> {
        self.exports.get(name)
    }

    /// Runs the script's top level.
    fn load(&self, source: String) -> Result<(), ScriptError> {
        // The engine takes a C string. NUL usually means that the file was saved as UTF-16.
        if source.contains('\0') {
            return Err(ScriptError::new(
                ErrorKind::Syntax,
                "the script contains NUL; save it as UTF-8",
            ));
        }

        let mut options = EvalOptions::default();
        options.strict = false;
        options.filename = Some(FILE_NAME.to_owned());

        let has_handler = self
            .ctx
            .eval_with_options::<Value, _>(source, options)
            .and_then(|_| self.export("hasHandler")?.call::<_, bool>(()))
            .map_err(|error| self.explain(error, ErrorKind::Syntax))?;
        if has_handler {
            return Ok(());
        }

        let message = "the script has no handler; define function handler(webhook) and return \
                       webhook from it";
        Err(ScriptError::new(ErrorKind::NoHandler, message))
    }

    /// Calls the handler through `transform` in `prelude.js`.
    fn call(&self, webhook: String, payload: Payload) -> Result<HandlerOutput, ScriptError> {
        let explain = |error| self.explain(error, ErrorKind::Exception);

        let quoted = payload.with_quoted_numbers();
        let transform = self.export("transform").map_err(explain)?;
        let result: Object = transform
            .call((webhook, payload.text, payload.is_json, quoted))
            .map_err(explain)?;

        let problem: Option<String> = result.get("invalid").map_err(explain)?;
        if let Some(message) = problem {
            return Err(ScriptError::invalid(message));
        }

        let returned: String = result.get("returned").map_err(explain)?;
        let body = result.get("body").map_err(explain)?;
        parse_output(&returned, body)
    }

    /// Converts an engine error, usually a pending JavaScript exception, into a [`ScriptError`].
    ///
    /// `syntax_kind` is the kind to report for a `SyntaxError`. While the script loads, that error
    /// means that the script is invalid. In a handler, it comes from bad data, as in `JSON.parse`.
    fn explain(&self, error: rquickjs::Error, syntax_kind: ErrorKind) -> ScriptError {
        if !error.is_exception() {
            return engine_error(error);
        }

        let thrown = self.ctx.catch();
        let member = |name: &str| thrown.as_object()?.get::<_, String>(name).ok();
        let line = member("stack").as_deref().and_then(line_in_script);
        let name = member("name");

        let reports_no_memory = name.as_deref() == Some("InternalError")
            && member("message").is_some_and(|message| message.starts_with("out of memory"));
        // The engine throws null if it has no memory for an error object.
        if reports_no_memory || thrown.is_null() {
            return ScriptError::memory_limit().at(line);
        }

        let kind = if name.as_deref() == Some("SyntaxError") {
            syntax_kind
        } else {
            ErrorKind::Exception
        };
        let message = self
            .export("explain")
            .and_then(|explain| explain.call::<_, String>((thrown,)));
        let message = message
            .as_deref()
            .unwrap_or("the script threw an exception");
        ScriptError::new(kind, message).at(line)
    }
}

fn engine_error(error: rquickjs::Error) -> ScriptError {
    match error {
        rquickjs::Error::Allocation => ScriptError::memory_limit(),
        other => ScriptError::new(ErrorKind::Exception, other.to_string()),
    }
}

fn parse_output(returned: &str, body: String) -> Result<HandlerOutput, ScriptError> {
    if body.len() > MAX_BODY_BYTES {
        return Err(ScriptError::invalid(format!(
            "the new body exceeds {} MiB",
            MAX_BODY_BYTES >> 20
        )));
    }
    if returned.len() > MAX_RETURNED_BYTES {
        return Err(ScriptError::invalid("the new URL and headers are too long"));
    }

    let returned = serde_json::from_str(returned)
        .map_err(|_| ScriptError::invalid("the new URL or a header is not valid Unicode"))?;
    Ok(HandlerOutput { returned, body })
}

/// The line of the innermost frame in the script. Frames look like `at handler (script.js:3:14)`.
fn line_in_script(stack: &str) -> Option<u32> {
    let (_, after_name) = stack.split_once(FILE_NAME)?;
    let position = after_name.strip_prefix(':')?;
    let digits = position.split(|c: char| !c.is_ascii_digit()).next()?;
    digits.parse().ok()
}
