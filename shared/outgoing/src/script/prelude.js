// Runs before every script: defines its globals, calls its handler and converts the result for the parent.
// A script can interfere with this code, so the parent validates the result again (result.rs).

const { parse, stringify, rawJSON } = JSON;
const SVIX_MEMBERS = ["payload", "headers", "method", "url", "cancel", "eventType", "eventId", "path", "query"];
const HOOKDECK_MEMBERS = ["body", "headers", "path", "query", "parsed_query"];

let hookdeckHandler;
// Set when the result is invalid, to tell that from an exception of the script.
let invalidResult;

export function install(log) {
  const write = (...values) => log(values.map(show).join(" ").toWellFormed());
  globalThis.console = { log: write, info: write, warn: write, error: write, debug: write };
  globalThis.addHandler = (name, callback) => {
    if (name !== "transform") throw new TypeError('the first argument of addHandler must be "transform"');
    hookdeckHandler = callback;
  };
  BigInt.prototype.toJSON = function () {
    return rawJSON(this.toString());
  };
}

export function show(value) {
  if (typeof value !== "object" || value instanceof Error) return String(value).toWellFormed();
  try {
    return String(stringify(value));
  } catch {
    return String(value);
  }
}

export function hasHandler() {
  return typeof hookdeckHandler === "function" || typeof handler === "function";
}

// Returns {returned, body}, where `returned` is the JSON of `Returned` (protocol.rs), or {invalid: message}.
export function transform(json, text, isJson, hasLongNumber) {
  const { rawQuery, ...webhook } = parse(json);
  webhook.payload = isJson ? parse(text, hasLongNumber ? keepIntegers : undefined) : text;
  const before = encode(webhook.payload);
  try {
    const result = hookdeckHandler ? callHookdeck(webhook, rawQuery) : callSvix(webhook);
    if (result.cancel) return { returned: '{"cancel":true}', body: "" };
    const after = result.body ?? before;
    const isChanged = after.kind !== before.kind || after.text !== before.text;
    result.body = isChanged ? after.kind : undefined;
    return { returned: stringify(result), body: isChanged ? after.text.toWellFormed() : "" };
  } catch (error) {
    if (invalidResult) return { invalid: invalidResult.toWellFormed() };
    throw error;
  }
}

function keepIntegers(key, value, context) {
  const isUnsafe = typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isUnsafe && /^-?\d+$/.test(context.source) ? BigInt(context.source) : value;
}

function callSvix(webhook) {
  webhook.cancel = false;
  const result = checkMembers(handler(webhook), SVIX_MEMBERS);
  if (member(result, "cancel", "boolean")) return { cancel: true };
  return {
    method: member(result, "method", "string"),
    url: member(result, "url", "string"),
    headers: headers(result),
    body: body(result, "payload"),
  };
}

function callHookdeck(webhook, query) {
  const path = webhook.path || "/";
  const parsedBefore = stringify(webhook.query);
  const request = { body: webhook.payload, headers: webhook.headers, path, query, parsed_query: webhook.query };
  const result = checkMembers(hookdeckHandler(request, {}), HOOKDECK_MEMBERS);
  const ifChanged = (value, before) => (value === before ? undefined : value);
  const parsed = member(result, "parsed_query", "object");
  const rebuilt = parsed && stringify(parsed) !== parsedBefore ? queryString(parsed) : undefined;
  return {
    path: ifChanged(member(result, "path", "string"), path),
    query: ifChanged(member(result, "query", "string"), query) ?? rebuilt,
    headers: headers(result),
    body: body(result, "body"),
  };
}

function queryString(parameters) {
  const pairs = ([name, values]) =>
    [values].flat().map((value) => `${encodeURIComponent(name)}=${encodeURIComponent(value)}`);
  return Object.entries(parameters).flatMap(pairs).join("&");
}

function invalid(message) {
  invalidResult = message;
  throw new TypeError(message);
}

function typeOf(value) {
  if (value === null) return "null";
  if (value instanceof Promise) return "promise";
  if (value instanceof Error) return "error";
  return Array.isArray(value) ? "array" : typeof value;
}

// Without this check, a handler that returns the new payload by mistake would send the original.
function checkMembers(result, known) {
  const type = typeOf(result);
  if (type === "promise") invalid("the handler returned a promise; remove async and await");
  if (type === "error") invalid(`the handler returned an error; use throw instead (${result})`);
  if (type !== "object") invalid(`the handler must return its argument or another object, not ${type}`);
  for (const name of Object.keys(result)) {
    if (!known.includes(name)) invalid(`the result has the unknown member "${name}"; use ${known.join(", ")}`);
  }
  return result;
}

function member(result, name, type) {
  const value = result[name];
  if (value !== undefined && typeOf(value) !== type) {
    invalid(`${name} must have the type ${type}, not ${typeOf(value)}`);
  }
  return value;
}

function headers(result) {
  const given = member(result, "headers", "object");
  return given && Object.entries(given).map(([name, value]) => {
    if (value === null || value === undefined) return [name, null];
    if (typeof value === "object" || typeof value === "function") {
      invalid(`the header "${name}" must be a string, not ${typeOf(value)}`);
    }
    return [name, String(value)];
  });
}

function encode(value) {
  return typeof value === "string" ? { kind: "Text", text: value } : { kind: "Json", text: stringify(value) };
}

// An undefined body usually comes from a missing field. It does not count as omitted, which would send the original.
function body(result, name) {
  if (!(name in result)) return undefined;
  const value = result[name];
  const encoded = encode(value);
  if (encoded.text === undefined || value instanceof Promise) {
    invalid(`${name} must be a string or a JSON value, not ${typeOf(value)}`);
  }
  return encoded;
}
