use super::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Server {
    #[serde(with = "Count::<1, 64>", default = "default::number::<usize, 4>")]
    workers: usize,
    #[serde(with = "Span::<SECOND, DAY>", default = "default::seconds::<90>")]
    timeout: Duration,
    #[serde(with = "Size::<MEBIBYTE>", default)]
    memory: Option<u64>,
    #[serde(default)]
    verbose: bool,
    #[serde(default)]
    hosts: Vec<String>,
    #[serde(default)]
    routes: Vec<Route>,
    #[serde(default)]
    password: Written<SecretText>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Route {
    method: Method,
}

#[derive(Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Method {
    Get,
    Post,
}

fn env(name: &str) -> Option<String> {
    (name == "EIGHT").then(|| "8".to_owned())
}

fn read(value: &Value) -> Result<Server, String> {
    let server = Reader::with_variables(&env).read("server", value);
    server.map_err(|error| error.to_string())
}

#[test]
fn lenient_reader_converts_values_and_takes_null_for_missing() {
    let server = read(&json!({
        "workers": "${EIGHT}",
        "timeout": null,
        "memory": 2_000_000,
        "verbose": "true",
        "hosts": 7,
        "routes": [{"method": "${METHOD:-post}"}],
    }))
    .expect("valid");

    assert_eq!(server.workers, 8);
    assert_eq!(server.timeout, Duration::from_secs(90));
    assert_eq!(server.memory, Some(2_000_000));
    assert!(server.verbose);
    assert_eq!(server.hosts, ["7"]);
    assert_eq!(server.routes[0].method, Method::Post);
}

#[test]
fn strict_reader_converts_nothing() {
    for value in [
        json!({"workers": "8"}),
        json!({"verbose": "true"}),
        json!({"hosts": [7]}),
        json!({"hosts": null}),
        json!(null),
    ] {
        assert!(
            Reader::STRICT.read::<Server>("", &value).is_err(),
            "{value}"
        );
    }

    let null = Value::Null;
    assert!(Reader::STRICT.read::<Option<String>>("", &null).is_err());
    let nullable = Reader::STRICT.read::<Option<Option<String>>>("", &null);
    assert_eq!(nullable, Ok(Some(None)));
}

#[test]
fn written_value_needs_its_variable_only_when_it_is_read() {
    let server = read(&json!({"password": "${GONE}"})).expect("valid");

    let reader = Reader::with_variables(&env);
    let error = server.password.read(reader, "password").expect_err("unset");

    assert_eq!(
        crate::variables::variable_name(&server.password.value),
        Some("GONE")
    );
    assert_eq!(error.field, "password");
}

#[test]
fn errors_name_the_key_and_not_the_value() {
    for (value, expected) in [
        (json!("s3cret"), "server: must be a mapping, not a string"),
        (
            json!({"workers": "s3cret"}),
            "server.workers: must be a whole number from 1 to 64, not a string",
        ),
        (
            json!({"workers": 65}),
            "server.workers: must be a whole number from 1 to 64",
        ),
        (
            json!({"verbose": "s3cret"}),
            "server.verbose: must be true or false",
        ),
        (
            json!({"timeout": "2d"}),
            "server.timeout: must be from 1s to 1d",
        ),
        (json!({"memory": 1}), "server.memory: must be at least 1MiB"),
        (
            json!({"hosts": ["a", true]}),
            "server.hosts[1]: must be a string, not a boolean",
        ),
        (
            json!({"routes": [{"method": "s3cret"}]}),
            "server.routes[0].method: is not one of get, post",
        ),
        (
            json!({"routes": [{}]}),
            "server.routes[0].method: is missing",
        ),
        (
            json!({"routes": [{"metod": null}]}),
            "server.routes[0].metod: unknown key (did you mean `method`?); valid keys here: method",
        ),
    ] {
        assert_eq!(read(&value).expect_err(expected), expected);
    }
}

#[test]
fn schema_has_the_defaults_and_ranges() {
    let schema = schemars::schema_for!(Server).to_value();
    let keys = &schema["properties"];

    assert_eq!(keys["timeout"]["default"], "90s");
    assert_eq!(keys["workers"]["default"], 4);
    assert_eq!(keys["workers"]["maximum"], 64);
    assert_eq!(keys["password"]["$ref"], "#/$defs/secret");
}

#[test]
fn each_invalid_key_is_reported_and_the_others_are_read() {
    let value = json!({"workers": 0, "a.b": 1, "hosts": [[]], "verbose": true});

    let (server, errors) = Reader::LENIENT.read_all::<Server>(&value);

    let keys: Vec<&str> = errors.iter().map(|error| error.field.as_str()).collect();
    assert_eq!(keys, ["workers", "a.b", "hosts[0]"]);
    assert_eq!(server.workers, 4);
    assert!(server.verbose);
}

#[test]
fn expanded_text_tells_whether_its_variable_is_missing() {
    for (written, lacks_variable) in [("8", false), ("${EIGHT:-1}", false), ("${GONE:-8}", true)] {
        let reader = Reader::with_variables(&env);

        let expanded: Expanded = reader.read("", &json!(written)).expect("valid");

        assert_eq!(expanded.text, "8");
        assert_eq!(expanded.lacks_variable, lacks_variable, "{written}");
    }
}
