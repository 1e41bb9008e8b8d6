use super::*;
use Outcome::{Absent, Partial, Unreadable, Whole};
use base64::Engine as _;
use serde_json::json;

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    Whole,
    Partial,
    Absent,
    Unreadable,
}

fn request(target: &str, headers: &[(&str, &str)], body: &[u8]) -> Request {
    let headers = headers
        .iter()
        .map(|&(name, value)| (name.into(), value.into()))
        .collect();
    Request::new(target.into(), headers, body.to_vec().into())
}

fn search(text: &str, headers: &[(&str, &str)], body: &[u8]) -> Outcome {
    let request = request("/", headers, body);
    match Needle::new(text).expect("a valid text").find(&request) {
        (Some(found), _) if found.is_whole() => Whole,
        (Some(_), _) => Partial,
        (None, true) => Absent,
        (None, false) => Unreadable,
    }
}

fn assert_all(expected: Outcome, text: &str, bodies: &[&str]) {
    for body in bodies {
        assert_eq!(search(text, &[], body.as_bytes()), expected, "{body}");
    }
}

#[test]
fn address_is_whole_between_separators_in_any_encoding() {
    let bodies = [
        "ada@example.com",
        r#"{"text": "Hi,\nada@example.com\tbye"}"#,
        r#"{"Message": "{\"text\": \"Hi\\nada@example.com\"}"}"#,
        r"\u003cada@example.com\u003e",
        "q=from%20ada%40example.com%2C",
        "text=write+to+ada%40example.com+today",
        "next=%2F%3Fq%3Dto%2Bada%2540example.com",
        "email=ada@example.com&x=1",
        "/users/ada@example.com/orders",
        "Write to ada@example.com.",
        "Write to ada@example.com. Or call...ada@example.com...now",
        "to='ada@example.com', ada@example.com's",
        "<mailto:ada@example.com|Ada>",
        "&lt;ada&#64;example.com&gt;",
        "Mail:&nbsp;ada&commat;example.com",
        "请联系ada@example.com谢谢",
        "ada@example.com으로",
        "ติดต่อที่ada@example.comครับ",
        "nada@example.com, mary.ada@example.com and ada@example.com",
        // Only the Base64 has the whole address.
        "a=nada@example.com&b=YWRhQGV4YW1wbGUuY29t",
    ];
    assert_all(Whole, "ada@example.com", &bodies);
}

#[test]
fn address_inside_another_is_partial_in_any_encoding() {
    let bodies = [
        "nada@example.com",
        "mary.ada@example.com",
        "mary-ada@example.com",
        "mary_ada@example.com",
        "mary+ada@example.com",
        "mary.-ada@example.com",
        "o'ada@example.com",
        "éada@example.com",
        "e\u{301}ada@example.com",
        "ada@example.community",
        "ada@example.com.au",
        "ada@example.com-mail.org",
        "to=mary%2Bada%40example.com",
        "to=mary%2eada@example.com",
        "to=ada@example.com%2Eau",
        r#"{"to": "mary+ada@example.com", "off": "5%25"}"#,
        r#""mary+ada\\u0040example.com""#,
        r"mary\u002Bada@example.com",
        r"ada@example.com\u002eau",
        "mary&#46;ada@example.com",
        "a=bmFkYUBleGFtcGxlLmNvbQ==",
    ];
    assert_all(Partial, "ada@example.com", &bodies);

    // The `n` belongs to the line break.
    assert_all(Partial, "nada@example.com", &[r"Hi\nada@example.com"]);
}

#[test]
fn id_or_word_is_whole_only_if_nothing_continues_it() {
    let whole = [r#"["cus_1"]"#, "/cus_1/cards", "id:cus_1.", "a+cus_1+b"];
    assert_all(Whole, "cus_1", &whole);
    let partial = ["cus_10", "cus_1%30", "cus_1_a", "cus_1-2", "focus_1"];
    assert_all(Partial, "cus_1", &partial);

    assert_all(Whole, "12345", &["[1,12345]", "订单12345号"]);
    assert_all(Partial, "12345", &["12345.67", "0.12345"]);
    assert_all(Whole, "Ada", &["Ada's", "Ada’s", "Ada - hi"]);
    assert_all(Partial, "Ada", &["Canada", "ada@a.org", "ada+b@a.org"]);
    assert_all(Whole, "ab ab", &["cab ab ab"]);

    assert_all(Partial, "example.com", &["ada@example.com"]);
    assert_all(Whole, "@example.com", &["ada@example.com"]);
    assert_all(Partial, "@example.com", &["ada@example.com.au"]);
}

#[test]
fn word_in_a_script_without_spaces_ends_where_the_script_changes() {
    assert_all(Whole, "山田太郎", &["「山田太郎」", "私は山田太郎です"]);
    assert_all(Partial, "山田太", &["山田太郎"]);
    assert_all(Partial, "マリア", &["マリアーノ"]);
}

#[test]
fn other_spellings_of_the_same_text_are_whole() {
    for (one, other) in [
        ("Zoë", "Zoe\u{308}"),
        ("Zoë", r"ZOE\u0308"),
        ("Zoë", "Zo&euml;"),
        ("Việt", "Vi\u{ea}\u{323}t"),
        ("김민수", "\u{1100}\u{1175}\u{11b7}민수"),
        ("ada@example.com", "ａｄａ＠ｅｘａｍｐｌｅ．ｃｏｍ"),
        ("Lovelace", "Love\u{ad}lace"),
        ("Ada Lovelace", "Ada\u{a0}\r\n Lovelace"),
        ("O'Brien", "O’Brien"),
        ("Strauß", "STRAUẞ"),
        ("İbrahim", "ibrahim"),
        ("Οδυσσεύς", "ΟΔΥΣΣΕΎΣ"),
        ("ada@bücher.example", "ada@xn--bcher-kva.example"),
    ] {
        assert_all(Whole, one, &[other]);
        assert_all(Whole, other, &[one]);
    }
}

#[test]
fn spelling_that_may_be_somebody_else_is_partial() {
    assert_all(Partial, "José", &["Jose", "Josè"]);
    assert_all(Partial, "Jose", &["José", r"Jose\u0301"]);
    assert_all(Partial, "+15551234567", &["15551234567"]);
    assert_all(Partial, "nancy", &[r#""CORP\\nancy""#]);
}

#[test]
fn text_that_is_nearly_empty_once_it_is_folded_is_rejected() {
    for text in ["ab", "\u{200b}\u{200b}\u{200b}", "%20%20%20", "+++"] {
        assert!(Needle::new(text).is_err(), "{text:?}");
    }
}

fn shown(text: &str, request: &Request) -> String {
    let verifier = json!([
        {"type": "token", "from": "header:X-Door"},
        {"type": "token", "from": "form:pin"},
    ]);
    let locations = Locations::from_verifier(&verifier);

    let needle = Needle::new(text).expect("a valid text");
    let found = needle.find(request).0.expect("found");
    let shown = needle.show(&found, request, &locations);
    format!("{}: {}", shown.place, shown.excerpt)
}

#[test]
fn match_is_shown_decoded_with_its_field_and_no_other() {
    for (body, expected) in [
        (
            r#"{"a": "é", "to": "NAda\u0040example.com", "b": 1}"#,
            r#"body: "to": "NAda@example.com""#,
        ),
        (
            "a=%C3%9F&to=ada%40example.com&b=1",
            "body: to=ada@example.com",
        ),
        (
            "If it is still broken then write to ada@example.com and she will repair it soon",
            "body: …roken then write to ada@example.com and she will repair…",
        ),
    ] {
        let request = request("/", &[], body.as_bytes());
        assert_eq!(shown("ada@example.com", &request), expected);
    }

    let request = request("/", &[("X-User", "Dr Zoe\u{308} Strauß")], b"");
    assert_eq!(
        shown("zoë", &request),
        "header X-User: Dr Zoe\u{308} Strauß"
    );
}

#[test]
fn surroundings_have_no_credential() {
    let door = [("X-Door", "open-sesame")];
    for (request, expected) in [
        (
            request("/", &[("X-Door", "s3-ada-cret")], b""),
            "header X-Door: ***",
        ),
        (
            request("/", &[("Cookie", "user=ada; id=s3cret")], b""),
            "header Cookie: ***",
        ),
        (request("/?key=s3-ada-cret", &[], b""), "path: ***"),
        (request("/ada?key=s3cret", &[], b""), "path: /ada?key=***"),
        (request("/", &[], b"pin=s3-ada-cret"), "body: ***"),
        (request("/", &door, b"open-sesame ada"), "body: *** ada"),
        (
            request("/", &[], br#"{"password": "s3cret ada s3cret"}"#),
            "body: ***ada***",
        ),
        (request("/", &[], b"ada token: s3cret"), "body: ada***"),
    ] {
        assert_eq!(shown("ada", &request), expected);
    }
}

#[test]
fn text_is_found_in_any_case_and_encoding() {
    for (text, body) in [
        ("ada@example.com", &b"To: Ada <ADA@Example.com>"[..]),
        ("ada@example.com", br#"{"ada\u0040example.com": 1"#),
        (
            "ada@example.com",
            br#"{"Message": "{\"to\": \"ada\\u0040example.com\"}"}"#,
        ),
        (
            "ada@example.com",
            b"payload=%7B%22url%22%3A%22%2F%3Fto%3Dada%2540example.com%22%7D",
        ),
        ("ada+shop@example.com", b"to=ada%2Bshop%40example.com"),
        ("ada+shop@example.com", b"to=ada+shop%40example.com"),
        ("Zoë Strauß", b"payload=%22ZO%5Cu00cb+STRAUSS%22"),
        ("Zoë Strauß", b"name=Zo%EB+Strau%DF"),
        ("a😀/b", br"\ud800 \q \u12 a\ud83d\ude00\/b \"),
        ("100%25", b"100%25"),
        ("ada@example.com", b"\x00\xff\x0fada@example.com\x80"),
    ] {
        assert_eq!(
            search(text, &[], body),
            Whole,
            "{}",
            String::from_utf8_lossy(body)
        );
    }

    let utf16: Vec<u8> = "ada@example.com"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let charset = [("Content-Type", "text/plain; charset=utf-16le")];
    assert_eq!(search("ada@example.com", &charset, &utf16), Whole);
}

#[test]
fn text_is_found_in_base64_values() {
    for body in [
        "bt_signature=a%7Cb&bt_payload=PGE%2BPz8%2FQWRhQGV4%0AYW1wbGUuY29tPC9hPg%3D%3D%0A",
        r#"{"data": "PGE+Pz8\/QWRhQGV4\r\nYW1wbGUuY29tPC9hPg\u003d\u003d\r\n"}"#,
        r#"["PGE-Pz8_QWRhQGV4YW1wbGUuY29tPC9hPg"]"#,
        r#"{"Message": "{\"data\": \"PGE+Pz8/QWRhQGV4YW1wbGUuY29tPC9hPg==\"}"}"#,
        "--b\r\nA: b\r\n\r\nPGE+Pz8/QWRhQGV4YW1wbGUuY29tPC9hPg==\r\n--b--",
        // The content has a JSON escape.
        "a=ImFkYVx1MDA0MGV4YW1wbGUuY29tIg==",
        // The content is binary.
        "a=/wBhZGFAZXhhbXBsZS5jb20=",
    ] {
        let outcome = search("ada@example.com", &[], body.as_bytes());
        assert_eq!(outcome, Whole, "{body}");
    }
}

#[test]
fn text_is_found_in_a_token_and_in_the_tokens_inside_it() {
    let envelope = |claims: &str| {
        let claims = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(claims);
        format!(r#"{{"signed": "eyJhbGciOiJFUzI1NiJ9.{claims}.c2ln"}}"#)
    };
    let once = envelope(r#"{"buyer": "Ada\u0040example.com"}"#);
    let twice = envelope(&once);

    for body in [once, twice] {
        assert_eq!(search("ada@example.com", &[], body.as_bytes()), Whole);
        assert_eq!(search("bob@example.com", &[], body.as_bytes()), Absent);
        assert_eq!(search("ES256", &[], body.as_bytes()), Absent);
    }
}

#[test]
fn other_base64_is_absent_and_not_unreadable() {
    for body in [
        // Another address, two levels, and a part of a value.
        "a=Ym9iQGV4YW1wbGUuY29t",
        "a=WVdSaFFHVjRZVzF3YkdVdVkyOXQ=",
        r#"["see YWRhQGV4YW1wbGUuY29t"]"#,
        // Binary content, and an impossible length.
        "a=////////////////////////",
        "a=AAAAAAAAAAAAAAAAAAAAA",
    ] {
        let outcome = search("ada@example.com", &[], body.as_bytes());
        assert_eq!(outcome, Absent, "{body}");
    }
}

#[test]
fn similar_text_is_not_found() {
    for body in ["", "ada@example.org", r"é\é\uéééé%é"] {
        assert_eq!(
            search("ada+shop@example.com", &[], body.as_bytes()),
            Absent,
            "{body}"
        );
    }
}

#[test]
fn binary_and_broken_bodies_are_unreadable_unless_the_head_has_the_text() {
    assert_eq!(search("ada", &[], b"\x89PNG\xff"), Unreadable);
    assert_eq!(
        search("ada", &[("Content-Encoding", "gzip")], b"\x1f\x8b\xff"),
        Unreadable
    );
    assert_eq!(search("ada", &[("X-User", "Ada")], b"\x89PNG\xff"), Whole);
}

#[test]
fn text_is_found_inside_binary_data() {
    let noise: Vec<u8> = (0..=255).cycle().take(4096).collect();
    let file = |text: &str| [&noise, &b"\0"[..], text.as_bytes(), b"\0", &noise].concat();
    let envelope = |text: &str| {
        let encoded = base64::engine::general_purpose::STANDARD.encode(file(text));
        json!({ "PDFBytes": encoded }).to_string().into_bytes()
    };

    for (body, expected) in [
        (file("ada%40example.com"), Whole),
        (file("bob@example.com"), Unreadable),
        (envelope("ada@example.com"), Whole),
        (envelope("nada@example.com"), Partial),
        (envelope("bob@example.com"), Absent),
    ] {
        assert_eq!(search("ada@example.com", &[], &body), expected);
    }
    assert_eq!(search("a\u{1}bc", &[], b"x a\x01bc x"), Whole);
}

const FORM: [(&str, &str); 1] = [("Content-Type", "application/x-www-form-urlencoded")];

#[test]
fn form_is_searched_in_its_declared_character_set() {
    for (text, body, expected) in [
        ("Šimek", "charset=windows-1252&name=%8Aimek", Whole),
        (
            "田中太郎",
            "name=%93c%92%86%91%BE%98Y&charset=Shift_JIS",
            Whole,
        ),
        ("Šimek", "charset=windows-1252&name=J%FCrgen", Absent),
        ("Šimek", "name=%8Aimek", Unreadable),
        ("田中太郎", "charset=Shift_JIS&name=%93", Unreadable),
    ] {
        assert_eq!(search(text, &FORM, body.as_bytes()), expected, "{body}");
    }

    let multipart = [("Content-Type", "multipart/form-data; boundary=b")];
    let body = b"--b\r\nContent-Disposition: form-data; name=\"text\"\r\n\r\nHi, \xa3ukasz\r\n\
        --b\r\nContent-Disposition: form-data; name=\"charsets\"\r\n\r\n{\"text\":\"iso-8859-2\"}\r\n--b--";
    assert_eq!(search("Łukasz", &multipart, body), Whole);
    assert_eq!(search("Jürgen", &multipart, body), Absent);

    let request = request("/", &FORM, b"charset=windows-1252&pin=s3-%8Aimek-cret");
    assert_eq!(shown("Šimek", &request), "body: ***");
}

#[test]
fn text_is_found_in_what_an_email_has_encoded() {
    let mail = |charset: &str, content: &str| {
        format!(
            "Content-Type: multipart/alternative; boundary=b\r\n\r\n--b\r\n\
             Content-Type: text/plain; charset=\"{charset}\"\r\n\
             Content-Transfer-Encoding: Quoted-Printable\r\n\r\n{content}\r\n--b--\r\n"
        )
    };

    for (mail, expected) in [
        (
            mail("utf-8", "Bye\r\n--=20\r\nTel: 1\r\n=C5=81ukasz No=\r\nwak"),
            Whole,
        ),
        (mail("iso-8859-2", "Hi =A3ukasz Nowak,"), Whole),
        (
            "From: =?iso-8859-2?Q?=A3ukasz_?=\r\n =?UTF-8?B?Tm93YWs=?= <a@b.pl>".to_owned(),
            Whole,
        ),
        (mail("utf-8", "Hi J=C3=BCrgen"), Absent),
        (mail("utf-8", "Hi =A3ukasz Nowak"), Unreadable),
        ("From: =?x-unknown?Q?=A3ukasz?=".to_owned(), Unreadable),
    ] {
        let in_base64 = base64::engine::general_purpose::STANDARD.encode(&mail);
        let in_form: String = url::form_urlencoded::byte_serialize(mail.as_bytes()).collect();
        for (headers, body) in [
            (&[][..], mail.clone()),
            (
                &[],
                json!({"Message": json!({"content": mail}).to_string()}).to_string(),
            ),
            (&[], json!({"raw": in_base64}).to_string()),
            (&FORM, format!("body-mime={in_form}&a=1")),
        ] {
            assert_eq!(
                search("Łukasz Nowak", headers, body.as_bytes()),
                expected,
                "{body}"
            );
        }
    }
}
