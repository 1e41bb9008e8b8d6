//! The headline, the stored text and the key of a handler's error.

use hooks_outgoing::handler_error::{
    HandlerError, MAX_HEADLINE_BYTES, MAX_READ_BYTES, first_function, headline, mask_stored,
};
use hooks_verify::mask::Secrets;

const MAX_STORED_BYTES: usize = 1024;
/// No other text in these tests has a `Z`, so even the first letter counts as a leak.
const SECRET: &str = "Zq/open-sésame";

/// Finds the error, and checks what must hold for any body.
pub fn find(body: impl AsRef<[u8]>) -> HandlerError {
    let mut secrets = Secrets::default();
    secrets.add(SECRET);
    let mask = |text: &str| secrets.mask(text);
    let error = HandlerError::find(body.as_ref(), false, MAX_STORED_BYTES, &mask);

    assert!(error.stored.len() <= MAX_STORED_BYTES);
    assert!(error.headline.len() <= MAX_HEADLINE_BYTES);
    assert_eq!(headline(&error.stored), error.headline);
    assert!(!error.stored.contains('Z'), "{error:?}");
    assert!(!error.headline.contains('Z'), "{error:?}");
    error
}

#[test]
fn headline_is_the_same_whether_or_not_the_body_fits() {
    for (body, expected) in [
        ("", ""),
        ("Internal Server Error", "Internal Server Error"),
        ("Traceback:\n  app.py\nKeyError: 'a'", "KeyError: 'a'"),
        (
            "  + Exception Group Traceback (most recent call last):\n  | ExceptionGroup: odd",
            "ExceptionGroup: odd",
        ),
        ("KeyError\nno coupon", "KeyError: no coupon"),
        ("Oops\nMessage: no coupon", "Message: no coupon"),
        (
            r#"{"error":"Bad Request","message":"a \"b\"\nc"}"#,
            "a \"b\"",
        ),
        (r#"[{"loc":["body","id"],"msg":"odd"}]"#, "body.id: odd"),
        (
            r#"[{"loc":["a","b",0,"c"],"msg":"odd","input":{"title":"x"}},{"loc":["d"]}]"#,
            "a.b.c: odd",
        ),
        ("{\n\"error\": \"Not Found\",\n\"id\": 1\n}", "Not Found"),
        ("./shop.js\nno module", "./shop.js: no module"),
        (r#"{"message":"./a.js:2\nodd\nmore"}"#, "./a.js:2: odd"),
        (r#"{"message":"./a.js:2\n> 2 | pay(+)"}"#, "./a.js:2"),
        (r#"{"exception":"KeyError"}"#, "KeyError"),
        (r#"{"message":"reasons:"}"#, "reasons:"),
        (r#"{"message":"<b>odd</b>"}"#, "'<b>odd</b>'"),
        ("{\n  \"ok\": false\n}", "{ \"ok\": false }"),
        ("<p>Oops</p><pre>no id<br> &nbsp;at f</pre>", "no id"),
        ("<title>no id (500)</title><p>Docs<p>no id", "no id"),
        ("\u{feff}<!DOCTYPE html>\n<p>no id", "no id"),
        ("<table><tr><th>Message:<td>no id</table>", "no id"),
        ("<h1>Missing headers</h1>", "Missing headers"),
        ("Oops\nSession: expired", "Oops"),
        ("Headers", "Headers"),
        ("Session: no user [42]\nsign in", "Session: no user [42]"),
        ("<h1>KeyError</h1><p>KeyError: 'a'", "KeyError: 'a'"),
        ("<svg><svg></svg>icon</svg><svg/><!-- c --><p>odd", "odd"),
        (
            r#"<script type="application/json">{"msg":"odd"}</script>"#,
            "odd",
        ),
    ] {
        let short = find(body);
        assert_eq!(short.headline, expected);
        assert_eq!(short.stored, body);

        let long = find(format!("{body}{}", " ".repeat(MAX_STORED_BYTES + 1)));
        assert_eq!(long.headline, expected);

        let nothing = Secrets::default();
        assert_eq!(long.key(&nothing), short.key(&nothing));
    }
}

#[test]
fn long_json_is_stored_behind_its_headline() {
    let trace = "frame ".repeat(500);
    let error = find(format!(r#"{{"trace":"{trace}","message":"no id"}}"#));

    assert_eq!(error.headline, "no id");
    assert!(error.stored.starts_with("no id\n{\"trace\":"), "{error:?}");
}

#[test]
fn long_traceback_is_stored_from_the_place_of_the_error() {
    let outer = "  File \"routing.py\", line 7, in app\n    await call()\n".repeat(50);
    let frame = "  File \"main.py\", line 12, in rate";
    let error = find(format!(
        "Traceback (most recent call last):\n{outer}{frame}\n    MARKED\nKeyError: 'jpy'\n\nA=MARKED"
    ));

    let lines: Vec<&str> = error.stored.lines().collect();
    assert_eq!(lines[..2], ["KeyError: 'jpy'", frame]);
    assert!(!error.stored.contains("MARKED"), "{error:?}");
}

#[test]
fn debug_page_is_reduced_to_its_message() {
    let styles = "p {}".repeat(6000);
    let error = find(format!(
        "<title>RuntimeError at /hook</title><style>{styles}</style>\
         <h1>RuntimeError\n  at /hook</h1><pre>The URL doesn&#x27;t end in a slash</pre>\
         <p>source code</p><table><td>MARKED_VARIABLE</table>"
    ));

    assert_eq!(
        error.stored,
        "RuntimeError at /hook: The URL doesn't end in a slash"
    );
}

#[test]
fn lists_of_variables_and_headers_are_not_stored_in_any_format() {
    for (body, expected) in [
        (
            "<!x>PADDING<h1>Internal Server Error</h1><table><tr><td>DB_PASS<td>MARKED",
            None,
        ),
        (
            "<!x>PADDING<h1>Could not save</h1><dl><dt>DB_PASS<dd>MARKED",
            None,
        ),
        (
            "<!x>PADDING<h1>Server Error</h1><h2>Environment variables</h2><pre>DB_PASS=MARKED",
            None,
        ),
        (
            "<!x>PADDING<p>Could not save<p>Request headers:<ul><li>Cookie: MARKED",
            None,
        ),
        (
            "<!x><pre>no id\nHEADERS\nX-Gateway: MARKED</pre>PADDING",
            Some("no id"),
        ),
        (
            r#"{"message":"down",PADDING"request":{"env":{"PATH":"MARKED"}}}"#,
            Some("down"),
        ),
        (
            r#"{"env":{"path":["}","MARKED"]},"msg":"odd"PADDING}"#,
            Some("odd"),
        ),
        // ASP.NET Core's developer page, as JSON and as plain text.
        (
            r#"{"detail":"no id","exception":{"headers":{"X-Gateway":["MARKED"]}}PADDING}"#,
            Some("no id"),
        ),
        (
            "System.Exception: no id\r\n   at Shop.Pay()\r\n\r\nHEADERS\r\n=======\r\nX-Gateway: MARKED\r\nPADDING",
            Some("System.Exception: no id"),
        ),
        (
            "Internal Server Error\n\nHEADERS\n=======\nX-Gateway: MARKED\nPADDING",
            None,
        ),
        (
            r#"{"detail":"no id\r\n\r\nHEADERS\r\n===\r\nX-Gateway: MARKED"PADDING}"#,
            Some("no id"),
        ),
        (
            "<h1>500 Server Error</h1><pre>HEADERS\n===\nX-Gateway: MARKED</pre>PADDING",
            None,
        ),
        (
            "<p>no id<br>HEADERS<br>X-Gateway: MARKED</p>PADDING",
            Some("no id"),
        ),
        (
            "<error><message>no id</message><headers><h>MARKED</h></headers></error>PADDING",
            Some("no id"),
        ),
        (
            r#"{"message":"no id","requestHeaders":{"a":"MARKED"}PADDING}"#,
            Some("no id"),
        ),
        (
            "KeyError: 'id'\nMETA:\nHTTP_X_GATEWAY = 'MARKED'PADDING",
            Some("KeyError: 'id'"),
        ),
        (
            "KeyError: id\nRack ENV\nHTTP_X_GATEWAY MARKED PADDING",
            Some("KeyError: id"),
        ),
        // Node.js prints an error's members.
        (
            "Error: no id\n  headers: { authorization: 'MARKED' }PADDING",
            Some("Error: no id"),
        ),
    ] {
        for padding in [0, MAX_STORED_BYTES] {
            let error = find(body.replace("PADDING", &" ".repeat(padding)));

            assert!(!error.stored.contains("MARKED"), "{error:?}");
            assert!(
                expected.is_none_or(|text| error.headline == text),
                "{error:?}"
            );
        }
    }
}

/// Each tag once made the reader go through all colons again, which took seconds.
#[test]
fn long_line_before_many_tags_keeps_its_headline() {
    let error = find(format!(
        "<!><p>x{}{}",
        ":".repeat(12_000),
        "<p>".repeat(4_000)
    ));

    assert!(error.headline.starts_with("x::"), "{error:?}");
}

#[test]
fn stored_page_is_reduced_only_if_its_markup_hides_a_secret() {
    let mask = |text: &str| text.replace("sesame", "***");

    assert_eq!(mask_stored("<p>no sesame</p>", &mask), "<p>no ***</p>");
    assert_eq!(mask_stored("<p>no se<b>same</b></p>", &mask), "no ***");
}

#[test]
fn key_ignores_what_varies_between_events() {
    let key = |body: &str| find(body).key(&Secrets::default());

    assert_eq!(key("no order 1, 2, 3"), key("no order ord_aBc"));
    assert_eq!(key("no user a@b.example {a}"), key("no user 7 {b}"));
    assert_ne!(key("KeyError: 'shipping'"), key("KeyError: 'coupon'"));
    assert_eq!(key(" "), None);
}

#[test]
fn function_has_nothing_that_changes_when_code_moves() {
    for (trace, expected) in [
        ("at async Shop.payV2 (/app/a.js:5:9)", Some("Shop.payV2")),
        ("at Shop.pay [as handle] (a.js:5:9)", Some("Shop.pay")),
        (
            "at a.Shop.lambda$pay$12(Shop.java:5)",
            Some("a.Shop.lambda$pay$"),
        ),
        (
            "a.rb:5:in 'block (2 levels) in A::B#paid?'",
            Some("A::B#paid?"),
        ),
        ("at /app/a.js:5:9\n  at next (router.js:1:2)", None),
        ("at java.base@17.0.1/java.util.List.of(List.java:5)", None),
        ("at least 2 items (not 1)", None),
        ("location: Berlin", None),
        ("HEADERS\n  at pay (a.js:5:9)", None),
        (
            "Traceback (most recent call last):\n  File \"a.py\", line 5, in serve",
            None,
        ),
    ] {
        let error = find(format!("KeyError: 1\n  {trace}"));
        assert_eq!(
            first_function(&error.stored).as_deref(),
            expected,
            "{trace}"
        );
    }
}

#[test]
fn length_of_a_message_does_not_change_the_key() {
    let error = |data: &str| find(format!("KeyError: odd {{{data}}}\n  at pay (a.js:5:9)"));
    let short = error("id");
    let many_lines = error(&"id\n".repeat(MAX_STORED_BYTES));
    let long_line = error(&"id ".repeat(MAX_STORED_BYTES));

    let nothing = Secrets::default();
    assert_eq!(many_lines.key(&nothing), short.key(&nothing));
    assert_eq!(long_line.key(&nothing), short.key(&nothing));
    assert_eq!(first_function(&many_lines.stored).unwrap(), "pay");
}

#[test]
fn secret_in_a_frame_is_masked() {
    let error = find("<p>KeyError: 1</p><p>at pay (Zq/<b>open</b>-sésame)</p>");

    assert_eq!(error.stored, "KeyError: 1\n  at pay (***)");
}

#[test]
fn escaped_secret_is_masked() {
    for body in [
        r#"{"message":"got \u005aq\/open-s\u00e9same"}"#,
        "<p>got Zq&sol;open-s&eacute;same</p>",
        "<p>got Zq/<b>open</b>-sésame</p>",
        "<p>got Zq/op<wbr>en-sésame</p>",
        "<pre>got ***\n  Zq&sol;open-sésame</pre>",
    ] {
        assert_eq!(find(body).headline, "got ***");
    }
}

#[test]
fn secret_that_straddles_a_limit_is_masked() {
    for inside in 1..SECRET.len() {
        for limit in [MAX_HEADLINE_BYTES, MAX_STORED_BYTES] {
            find(format!("{}{SECRET} end", "x".repeat(limit - inside)));
        }

        let padding = " ".repeat(MAX_READ_BYTES - "<!x><p>got".len() - inside);
        let error = find(format!("<!x><p>got{padding}{SECRET}"));
        assert!(error.headline.starts_with("got"), "{error:?}");
    }
}

#[test]
fn hostile_bodies_keep_the_limits() {
    let pieces: [&[u8]; 14] = [
        b"file:\n",
        b"at a(\n",
        b"<div>",
        b"<svg>",
        b"a=\"b\" ",
        b"<!--",
        b"&am",
        b"[",
        b"\\\"",
        b"1, ",
        b"_a",
        b"404\n",
        b"\xff\0",
        b"\x1b[2J",
    ];

    for beginning in ["", "<!x>", "<!x><p ", "{\"error\":\""] {
        for piece in pieces {
            let mut body = beginning.as_bytes().to_vec();
            body.extend(piece.iter().cycle().take(MAX_READ_BYTES + 1));
            find(body);
        }
    }
}
