//! Bodies in the character sets that their requests declare.

use crate::{BodyFormat, UnreadableBody};

const FORM: &str = "application/x-www-form-urlencoded";

fn format(content_type: &str) -> BodyFormat {
    BodyFormat::from_headers(&[("content-type".into(), content_type.into())])
}

fn name(content_type: &str, body: &[u8]) -> Result<String, UnreadableBody> {
    let json = format(content_type)
        .parse(&body.to_vec().into())?
        .expect("a body");
    let value = json.root().member("name").and_then(|value| value.text());
    Ok(value.expect("a name").into_owned())
}

#[test]
fn form_is_read_in_the_character_set_that_it_declares() {
    let says_utf8 = &format!("{FORM}; charset=UTF-8");
    let says_latin2 = &format!("{FORM}; charset=iso-8859-2");

    for (content_type, body, expected) in [
        (
            FORM,
            &b"charset=windows-1252&name=J%FCrgen"[..],
            Some("Jürgen"),
        ),
        (
            says_utf8,
            b"name=J%FCrgen&charset=windows-1252",
            Some("Jürgen"),
        ),
        (FORM, b"_charset_=koi8-r&name=%E1%CE%CE%C1", Some("Анна")),
        (
            FORM,
            b"charset=ISO-2022-JP&name=%1B%24BEDCf%1B%28B",
            Some("田中"),
        ),
        (
            says_latin2,
            b"charset=nonsense&name=\xa3%F3d%BC",
            Some("Łódź"),
        ),
        (
            FORM,
            b"charset=windows-1252&name=J%C3%BCrgen",
            Some("Jürgen"),
        ),
        (FORM, b"name=J%FCrgen", None),
        (FORM, b"charset=Shift_JIS&name=%93", None),
        (
            "application/json; charset=latin1",
            b"{\"name\": \"J\xfcrgen\"}",
            Some("Jürgen"),
        ),
        (
            "application/json; charset=Shift_JIS",
            b"{\"name\": \"\x93\"}",
            None,
        ),
        ("application/json", b"{\"name\": \"J\xfcrgen\"}", None),
    ] {
        let expected = expected
            .map(str::to_owned)
            .ok_or(UnreadableBody::BrokenText);
        assert_eq!(
            name(content_type, body),
            expected,
            "{}",
            body.escape_ascii()
        );
    }
}

#[test]
fn each_part_has_its_own_character_set() {
    let form = |head: &str, value: &[u8], charsets: &str| {
        let start = format!("--b\r\nContent-Disposition: form-data; name=\"name\"{head}\r\n\r\n");
        let end = format!(
            "\r\n--b\r\nContent-Disposition: form-data; name=\"charsets\"\r\n\r\n{charsets}\r\n--b--"
        );
        let body = [start.as_bytes(), value, end.as_bytes()].concat();
        name("multipart/form-data; boundary=b", &body).ok()
    };
    let latin1 = r#"{"to": "UTF-8", "name": "iso-8859-1"}"#;
    let says_latin2 = "\r\nContent-Type: text/plain; charset=iso-8859-2";

    assert_eq!(form("", b"J\xfcrgen", latin1).as_deref(), Some("Jürgen"));
    assert_eq!(form(says_latin2, b"\xa3", latin1).as_deref(), Some("Ł"));
    assert_eq!(
        form("; filename=\"a.png\"", b"\x89", "{}").as_deref(),
        Some("a.png")
    );
    assert_eq!(form("", b"J\xfcrgen", r#"{"to": "iso-8859-1"}"#), None);
}

#[test]
fn xml_is_read_in_the_character_set_of_its_declaration() {
    let body = b"<?xml version=\"1.0\" encoding='ISO-8859-2'?><a>\xa3</a>";
    let text = format("text/xml").text(&body[..].into()).expect("a text");
    assert!(text.ends_with("<a>Ł</a>".as_bytes()));
}
