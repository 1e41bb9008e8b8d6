//! Tests what the findings say, who gets them, and what they never contain.

use crate::support::event_pages::page_text;
use crate::support::findings::{Outage, with_bugs};
use crate::support::test_app::As;
use futures_util::future::join_all;
use serde_json::{Value, json};
use std::io::Write as _;

fn in_yen(n: usize, fails: bool) -> Value {
    // A random id could contain a bare `jpy`.
    json!({"id": n, "currency": if fails { "jpy_cash" } else { "eur_cash" }})
}

#[tokio::test]
async fn each_condition_has_its_words_and_a_search_that_finds_its_events() {
    type Case = (fn(usize) -> Value, &'static str, bool);
    let none = "None of 44 nearby delivered events of the type `invoice.paid` does.";
    let cases: [Case; 11] = [
        (|_| json!({"a": null}), "have `d.a` = `null`. NONE", true),
        (
            |_| json!({"b": 1}),
            "have no `d.a`. Each of 44 nearby delivered events of the type `invoice.paid` has it. The same failed events also have `d.b` = `1`.",
            true,
        ),
        (
            |_| json!({"a": {"n": 50, "list": [], "text": "x"}}),
            "have an empty list in `d.a.list`. NONE",
            true,
        ),
        (
            |_| json!({"a": {"n": 50, "list": [1], "text": "12"}}),
            "have `d.a.text` = `\"12\"`. NONE",
            true,
        ),
        (
            |n| json!({"a": {"n": 50, "list": [1], "text": "x", "x.y": n}}),
            "have the field `d.a.\"x.y\"`. NONE",
            true,
        ),
        (
            |n| json!({"a": {"n": 1000 + n, "list": [1], "text": "x"}}),
            "have `d.a.n` ≥ `1005`. The highest of 44 nearby delivered events of the type `invoice.paid` is `51`.",
            true,
        ),
        (
            |n| json!({"a": {"n": -(n as f64) / 2.0, "list": [1], "text": "x"}}),
            "have `d.a.n` ≤ `-2.5`. The lowest of 44 nearby delivered events of the type `invoice.paid` is `50`.",
            true,
        ),
        (
            |n| json!({"a": {"n": n.to_string(), "list": [1], "text": "x"}}),
            "have a string in `d.a.n`. NONE",
            false,
        ),
        (
            |n| json!({"a": {"n": 50, "list": [1], "text": format!("é{n}")}}),
            "have non-ASCII text in `d.a.text`. NONE",
            false,
        ),
        (
            |n| json!({"a": {"n": 50, "list": vec![1; n], "text": "x"}}),
            "have 5 or more items in `d.a.list`. None of 44 nearby delivered events of the type `invoice.paid` has more than 1.",
            false,
        ),
        (
            |n| json!({"a": "x".repeat(300_000 + n)}),
            "are 293.0 KiB or larger. The largest of 44 nearby delivered events of the type `invoice.paid` is 42 B.",
            false,
        ),
    ];

    for (failing, words, has_search) in cases {
        let usual = |n: usize| json!({"a": {"n": 50 + n % 2, "list": [1], "text": "x"}});
        let outage = Outage::of(
            500,
            |n, fails| json!({"d": if fails { failing(n) } else { usual(n) }}),
        )
        .await;

        let expected = format!(
            "All 12 events that failed with 500 {}",
            words.replace("NONE", none)
        );
        let text = outage.text().await;
        assert!(text.starts_with(&expected), "{text}\nis not\n{expected}");

        let finding = &outage.findings().await[0];
        assert_eq!(finding["search"].is_string(), has_search, "{finding}");
        if let Some(search) = finding["search"].as_str() {
            assert_eq!(
                json!(outage.search(search).await),
                finding["sequences"],
                "{search}"
            );
        }
    }
}

#[tokio::test]
async fn bugs_that_explain_less_than_three_quarters_are_not_named() {
    let outage = with_bugs(["c", "d", "", "c", "d", "", "c", "d", "", "c"]).await;

    assert_eq!(outage.text().await, "");
}

#[tokio::test]
async fn count_that_leaves_out_events_with_two_bugs_says_so() {
    let outage = with_bugs(["c", "d", "c", "d", "c", "d", "c", "d", "c", "cd"]).await;

    assert_eq!(
        outage.findings().await[1]["message"],
        "At least 16 of 40 events that failed with 500 have `disputed` = `true`."
    );
}

#[tokio::test]
async fn recorded_error_keeps_its_finding_beside_a_bug_that_has_none() {
    let bugs = ["c", "", "c", "c", "", "c", "c", "", "c", "c"];
    assert_eq!(with_bugs(bugs).await.text().await, "");

    let outage = with_bugs(bugs).await;
    let record = "update attempts set error_key = (encode(body, 'escape') like '%jpy%')::int
        from deliveries join events using (source, sequence)
        where deliveries.id = delivery_id";
    outage.app.db.execute(record, &[]).await;

    assert_eq!(
        outage.findings().await[0]["message"],
        "28 of 40 events that failed with 500 have `currency` = `jpy`."
    );
}

#[tokio::test]
async fn body_with_a_very_long_path_has_only_a_size() {
    // Each name is within the limit, but their path is not.
    let name = "n".repeat(200);
    let large = json!({&name: {&name: "x".repeat(3_000)}});
    let body = |_, fails| {
        if fails {
            large.clone()
        } else {
            json!({"a": 1})
        }
    };

    let text = Outage::of(500, body).await.text().await;

    assert!(text.contains("KiB or larger."), "{text}");
}

#[tokio::test]
async fn rate_limits_are_not_examined() {
    assert_eq!(Outage::of(429, in_yen).await.text().await, "");
}

#[tokio::test]
async fn only_readers_of_the_source_get_a_finding_and_nothing_else_repeats_it() {
    let outage = Outage::of(500, in_yen).await;
    let app = &outage.app;
    assert!(outage.text().await.contains("`currency` = `jpy_cash`"));

    let reader = app.user("member", "reader@example.com", &["alpha"]).await;
    let outsider = app.user("member", "outsider@example.com", &["beta"]).await;
    for path in [
        outage.path(),
        format!("/subscriptions/{}/findings", outage.id),
    ] {
        assert!(
            app.get(As::Browser(&reader), &path)
                .await
                .text()
                .contains("jpy_cash")
        );
        assert_eq!(app.get(As::Browser(&outsider), &path).await.status, 404);
    }

    for path in [
        "/api/problems",
        "/api/audit",
        "/",
        &format!("/subscriptions/{}", outage.id),
    ] {
        let page = app.get(As::Browser(&outage.ada), path).await.text();
        assert!(!page.contains("jpy_cash"), "{path}: {page}");
    }
}

#[tokio::test]
async fn restore_ends_a_finding_at_once() {
    let outage = Outage::of(500, in_yen).await;
    assert!(outage.text().await.starts_with("All 12 events"));

    let db = &outage.app.db;
    db.execute("delete from deliveries", &[]).await;
    db.execute("select raise_heads(true)", &[]).await;

    assert_eq!(outage.text().await, "");
}

#[tokio::test]
async fn erasure_ends_a_finding_at_once() {
    let outage = Outage::of(500, in_yen).await;
    let erase = async |last: i64| {
        let sql = "select erase_events(array_agg(source), array_agg(sequence))
            from deliveries where state = 'failed' and sequence <= $1";
        outage.app.db.execute(sql, &[&last]).await;
    };
    assert!(outage.text().await.starts_with("All 12 events"));

    erase(10).await;
    assert_eq!(outage.findings().await[0]["sequences"][0], 15);

    erase(60).await;
    assert_eq!(outage.text().await, "");
}

#[tokio::test]
async fn names_and_values_are_escaped_and_cut() {
    let name = format!("<img>`\u{1b}[2J\u{202e}{}", "n".repeat(280));
    let outage = Outage::of(
        500,
        |_, fails| json!({&name: if fails { "`<b>\n" } else { "fine" }}),
    )
    .await;

    let text = outage.text().await;
    assert!(
        text.contains(r"<img>\u{60}\u{1b}[2J\u{202e}nnn") && text.contains(r"\u{60}<b>\n"),
        "{text}"
    );
    assert!(text.len() < 400, "{text}");

    let page = outage
        .app
        .get(
            As::Browser(&outage.ada),
            &format!("/subscriptions/{}/findings", outage.id),
        )
        .await;
    assert!(!page.text().contains("<img>") && page_text(&page).contains("&lt;b&gt;"));
}

#[tokio::test]
async fn further_requests_get_the_finding_without_reading_events() {
    let outage = Outage::of(500, in_yen).await;
    let first = join_all((0..5).map(|_| outage.text())).await;

    outage
        .app
        .db
        .execute("delete from deliveries where state = 'delivered'", &[])
        .await;

    assert!(first.iter().all(|text| text.contains("jpy_cash")));
    assert_eq!(outage.text().await, first[0]);
}

fn gzip(body: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(body).expect("memory");
    encoder.finish().expect("memory")
}

#[tokio::test]
async fn compressed_bodies_are_read() {
    let headers = [("Content-Encoding", "gzip")];
    let outage = Outage::with(60, 500, &headers, |n, fails| {
        gzip(in_yen(n, fails).to_string().as_bytes())
    })
    .await;

    assert!(outage.text().await.contains("`currency` = `jpy_cash`"));
}

/// `HOOKS_TEST_HOSTILE_EVENTS=1000` fills both samples, and `--nocapture` shows the times.
#[tokio::test]
async fn hostile_bodies_have_only_a_size() {
    let count = hooks_testkit::size("HOOKS_TEST_HOSTILE_EVENTS", 60);
    let mark = |fails: bool| u8::from(fails);
    let wide = |members: usize, n: usize, fails: bool| {
        let members: Vec<_> = (0..members)
            .map(|m| format!(r#""{:x}":0"#, (n + 1000) << 16 | m))
            .collect();
        format!(r#"{{{},"a":{}}}"#, members.join(","), mark(fails)).into_bytes()
    };
    let bombs = [false, true].map(|fails| {
        gzip(format!(r#"{{"a":{},"b":"{}"}}"#, mark(fails), " ".repeat(4 << 20)).as_bytes())
    });
    let longest = bombs.iter().map(Vec::len).max().expect("two");

    type Body<'a> = &'a dyn Fn(usize, bool) -> Vec<u8>;
    let cases: [(&str, &str, Body<'_>); 4] = [
        ("deep", "identity", &|_, fails| {
            format!(
                "{}{}{}",
                r#"{"a":"#.repeat(5_000),
                mark(fails),
                "}".repeat(5_000)
            )
            .into_bytes()
        }),
        ("wide", "identity", &|n, fails| wide(6_000, n, fails)),
        ("ever new names", "identity", &|n, fails| {
            wide(3_000, n, fails)
        }),
        ("compressed", "gzip", &|_, fails| {
            let mut bomb = bombs[usize::from(fails)].clone();
            bomb.resize(longest, 0);
            bomb
        }),
    ];

    for (name, encoding, body) in cases {
        let outage = Outage::with(count, 500, &[("Content-Encoding", encoding)], body).await;

        let started = std::time::Instant::now();
        assert_eq!(outage.text().await, "", "{name}");
        println!("{name}: {:?}", started.elapsed());
    }
}

#[tokio::test]
async fn search_finds_events_without_a_type_and_tells_a_string_from_a_number() {
    let outage = Outage::of(500, |_, fails| {
        if fails {
            json!({"n": "5"})
        } else {
            json!({"n": 5})
        }
    })
    .await;
    let untype = "update events set event_type = null where sequence % 10 between 3 and 7";
    outage.app.db.execute(untype, &[]).await;

    let finding = &outage.findings().await[0];

    assert_eq!(
        finding["comparison"],
        "None of 44 nearby delivered events does."
    );
    assert_eq!(json!(outage.search(r#"n="5""#).await), finding["sequences"]);
    assert_eq!(finding["search"], r#"n="5""#);
}

#[tokio::test]
async fn long_ids_are_not_rounded_into_a_claim() {
    let id = |n: usize, fails: bool| (1_u64 << 60) + n as u64 + 10_000 * u64::from(fails);

    let outage = Outage::of(500, |n, fails| json!({"id": id(n, fails)})).await;

    assert_eq!(outage.text().await, "");
}

#[tokio::test]
async fn finding_ends_with_the_last_failure() {
    let outage = Outage::of(500, in_yen).await;
    assert_eq!(outage.findings().await.len(), 1);

    let deliver = "update deliveries set state = 'delivered', failure = null";
    outage.app.db.execute(deliver, &[]).await;

    assert_eq!(outage.text().await, "");
}
