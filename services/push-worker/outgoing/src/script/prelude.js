// Runs before every script: defines its globals, calls its handler and converts the result for the
// parent. A script can interfere with this code, so the parent validates the result again
// (result.rs).

const { parse, stringify, rawJSON } = JSON;
const SVIX_MEMBERS = [
  "payload",
  "headers",
  "method",
  "url",
  "cancel",
  "eventType",
  "eventId",
  "path",
  "query",
];
const HOOKDECK_MEMBERS = ["body", "headers", "path", "query", "parsed_query"];

const ENVIRONMENT_HINT =
  "scripts have no environment: write values into the script, and credentials into the " +
  "subscription's headers (--header); both are stored encrypted";
const DATE_HINT = "use toISOString(), or getUTCHours() and the like with your own offset";
const NUMBER_HINT = "use toFixed() or String(), and replace() for separators";

let hookdeckHandler;
// Why the handler's result is invalid. It distinguishes that case from the script's own exceptions.
let invalidResult;

// Defines the globals that scripts can use. `log` receives each line of console output.
export function install(log) {
  const write = (...values) => log(values.map(show).join(" ").toWellFormed());
  globalThis.console = { log: write, info: write, warn: write, error: write, debug: write };

  globalThis.addHandler = (name, callback) => {
    if (name !== "transform") {
      throw new TypeError('the first argument of addHandler must be "transform"');
    }
    hookdeckHandler = callback;
  };

  BigInt.prototype.toJSON = function () {
    return rawJSON(this.toString());
  };

  restrictLocales();
}

// Makes the methods that take a locale throw where QuickJS would silently ignore it.
function restrictLocales() {
  const withoutZeros = (text) => text.replace(/(^|[/ ])0+/g, "$1");
  for (const name of ["toLocaleString", "toLocaleDateString", "toLocaleTimeString"]) {
    onlyEnglish(Date, name, DATE_HINT, withoutZeros);
  }
  for (const type of [Number, BigInt]) {
    onlyEnglish(type, "toLocaleString", NUMBER_HINT, englishNumber);
  }
  for (const type of [Array, Object.getPrototypeOf(Uint8Array)]) {
    onlyEnglish(type, "toLocaleString", "use join()");
  }
  onlyEnglish(String, "toLocaleLowerCase", "use toLowerCase()");
  onlyEnglish(String, "toLocaleUpperCase", "use toUpperCase()");

  const { localeCompare } = String.prototype;
  String.prototype.localeCompare = function (other, locale, options) {
    if (locale === undefined && options === undefined) return localeCompare.call(this, other);
    throw new RangeError(
      "localeCompare supports no locale and no options; compare toLowerCase() or Number() of both",
    );
  };
}

// Replaces a method with a version that accepts only the locale "en-US". `adjust` converts the
// result of QuickJS into what Node would return.
function onlyEnglish({ prototype }, name, alternative, adjust = String) {
  const original = prototype[name];
  function value(locale = "en-US", options) {
    if (locale === "en-US" && options === undefined) return adjust(original.call(this));
    throw new RangeError(
      `${name} supports only "en-US", without a time zone or other options; ${alternative}`,
    );
  }

  Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
}

// Groups thousands, and rounds to three decimals.
function englishNumber(text) {
  if (text.includes("e-")) text = Number(text).toFixed(4);
  const [, sign, whole, fraction] = /^(-?)(\d+)\.?(\d*)$/.exec(text) ?? [];
  if (!whole) return text;

  const tenThousandths = BigInt(whole + fraction.padEnd(4, "0").slice(0, 4));
  const thousandths = String((tenThousandths + 5n) / 10n).padStart(4, "0");

  const groupedWhole = thousandths.slice(0, -3).replace(/\B(?=(\d{3})+$)/g, ",");
  const decimals = `.${thousandths.slice(-3)}`.replace(/\.?0*$/, "");
  return sign + groupedWhole + decimals;
}

// Describes an exception. If the script used a global of another runtime, such as `fetch`, suggests
// an alternative. We don't define stubs for those globals, so that `typeof` can test for them.
export function explain(thrown) {
  const message = show(thrown);
  const missing = /^ReferenceError: (\S+) is not defined$/.exec(message)?.[1];

  const alternatives = [
    ["process env $env Deno", ENVIRONMENT_HINT],
    ["Intl Temporal", `for dates, ${DATE_HINT}; for numbers, ${NUMBER_HINT}`],
    [
      "fetch XMLHttpRequest",
      "scripts have no network: add another subscription, or let the receiver make the request",
    ],
    [
      "require module exports",
      "scripts have no modules: put all code into one file, with function handler(webhook)",
    ],
    [
      "Buffer TextEncoder TextDecoder",
      "use btoa() and atob(), and unescape(encodeURIComponent(text)) for UTF-8",
    ],
    [
      "URL URLSearchParams",
      "read the event's parameters from query, and build URLs with encodeURIComponent()",
    ],
    [
      "crypto",
      "sign with the subscription's setting `signing`, and use the event's id as a unique value",
    ],
    [
      "setTimeout setInterval setImmediate",
      "scripts cannot wait: slow down with the subscription's setting `rate`",
    ],
    ["structuredClone", "use {...value} or JSON.parse(JSON.stringify(value))"],
  ];
  for (const [names, alternative] of alternatives) {
    if (names.split(" ").includes(missing)) return `${message}; ${alternative}`;
  }
  return message;
}

// Makes reading a member throw a helpful error instead of yielding undefined. Used for members that
// Svix or Hookdeck provide but we don't.
function forbidMember(object, name) {
  const get = () => {
    throw new TypeError(`${name} is not available; ${ENVIRONMENT_HINT}`);
  };
  return Object.defineProperty(object, name, { get, configurable: true });
}

// Formats any value for a log line or an error message.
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

// Calls the script's handler for one event. Returns {invalid: message} or {returned, body}, where
// `returned` is the JSON of `HandlerResult` (protocol.rs).
// `quoted` comes from `with_quoted_numbers` (payload.rs).
export function transform(json, text, isJson, quoted) {
  const { rawQuery, ...webhook } = parse(json);
  webhook.payload = parsePayload(text, isJson, quoted);
  const before = encode(webhook.payload);

  try {
    const result = hookdeckHandler ? callHookdeck(webhook, rawQuery) : callSvix(webhook);
    if (result.cancel) return { returned: '{"cancel":true}', body: "" };

    const after = result.body ?? before;
    const isChanged = after.kind !== before.kind || after.text !== before.text;
    result.body = isChanged ? after.kind : undefined;
    if (isChanged && quoted && after.kind === "Json") after.text = JSON.stringify(after.value);
    return { returned: stringify(result), body: isChanged ? after.text.toWellFormed() : "" };
  } catch (error) {
    if (invalidResult) return { invalid: invalidResult.toWellFormed() };
    throw error;
  }
}

function parsePayload(text, isJson, quoted) {
  if (quoted) return parseExactly(text, quoted);
  return isJson ? parse(text) : text;
}

// The key under which `parseExactly` remembers how a number was written. A fraction is keyed by its
// value, and an integer by its value and member name. An integer in a list gets no key.
function label(holder, key, number) {
  if (!Number.isSafeInteger(number)) return number;
  if (Array.isArray(holder)) return undefined;
  return `${number} ${key}`;
}

// Parses the payload, and makes JSON.stringify write its numbers as received (1.50, not 1.5). A
// number gets its original text if the payload had the same value at the same position. Otherwise,
// a fraction matches that value anywhere, but an integer only under the same member name. Without
// that limit, a script's own 1 could turn into 1.0, which typed receivers reject.
function parseExactly(json, quoted) {
  // Maps each object or list of the payload to its "twin": a copy with numbers as original text.
  const twins = new Map();
  // The original text for each `label`, or null if the payload spells that number in several ways.
  const texts = new Map();

  // Fills `twins` and `texts`, and turns integers that have lost precision into BigInts.
  function visit(holder, twin) {
    twins.set(holder, twin);
    for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
      const value = holder[key];
      const text = twin[key];

      if (typeof value === "object" && value) {
        visit(value, text);
      } else if (typeof value !== "number") {
        twin[key] = null;
      } else if (Math.abs(value) > Number.MAX_SAFE_INTEGER && /^-?\d+$/.test(text)) {
        holder[key] = BigInt(text);
      } else {
        const name = label(holder, key, value);
        if (name === undefined) continue;

        const isAmbiguous = texts.has(name) && texts.get(name) !== text;
        texts.set(name, isAmbiguous ? null : text);
      }
    }
  }

  const root = { "": parse(json) };
  const rootTwin = { "": parse(quoted) };
  visit(root, rootTwin);

  // The replacer for JSON.stringify. `this` is the object or list that contains `value`.
  function restore(key, value) {
    const holderTwin = twins.get(this) ?? (key === "" ? rootTwin : undefined);
    const twin = holderTwin?.[key];

    if (typeof value === "number") {
      const isInPlace = typeof twin === "string" && Object.is(+twin, value);
      const text = isInPlace ? twin : texts.get(label(this, key, value));
      return text && Object.is(+text, value) ? rawJSON(text) : value;
    }

    // A new object at the position of an original object counts as its copy, so it gets that twin.
    const replacesObject = twin && typeof twin === "object" && typeof value === "object";
    if (replacesObject && !twins.has(value)) twins.set(value, twin);
    return value;
  }

  JSON.stringify = (value, replacer, space) => stringify(value, replacer ?? restore, space);
  return root[""];
}

function callSvix(webhook) {
  webhook.cancel = false;
  const result = checkMembers(handler(forbidMember(webhook, "env")), SVIX_MEMBERS);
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
  const request = {
    body: webhook.payload,
    headers: webhook.headers,
    path,
    query,
    parsed_query: webhook.query,
  };
  const context = forbidMember({}, "connection");
  const result = checkMembers(hookdeckHandler(request, context), HOOKDECK_MEMBERS);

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

// Returns the handler's result if it is an object with only known members.
// Without this check, a handler that returns the new payload by mistake would send the original.
function checkMembers(result, known) {
  const type = typeOf(result);
  if (type === "promise") invalid("the handler returned a promise; remove async and await");
  if (type === "error") invalid(`the handler returned an error; use throw instead (${result})`);
  if (type !== "object") {
    invalid(`the handler must return its argument or another object, not ${type}`);
  }

  for (const name of Object.keys(result)) {
    if (!known.includes(name)) {
      invalid(`the result has the unknown member "${name}"; use ${known.join(", ")}`);
    }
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
  const values = member(result, "headers", "object");
  if (!values) return undefined;

  return Object.entries(values).map(([name, value]) => {
    if (value === null || value === undefined) return [name, null];
    if (typeof value === "object" || typeof value === "function") {
      invalid(`the header "${name}" must be a string, not ${typeOf(value)}`);
    }
    return [name, String(value)];
  });
}

function encode(value) {
  if (typeof value === "string") return { kind: "Text", text: value };
  return { kind: "Json", text: stringify(value), value };
}

// Encodes the result's body, if the result has that member. An explicit `undefined` is an error,
// because it usually comes from reading a missing field. Treating it as omitted would send the
// original body.
function body(result, name) {
  if (!(name in result)) return undefined;

  const value = result[name];
  const encoded = encode(value);
  if (encoded.text === undefined || value instanceof Promise) {
    invalid(`${name} must be a string or a JSON value, not ${typeOf(value)}`);
  }
  return encoded;
}
