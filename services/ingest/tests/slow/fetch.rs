//! Fetches keys over HTTPS from a test server that has the providers' host names.

use crate::support::fetch::{AMAZON, at, get, providers, trusting};
use hooks_testkit::receiver::Script;
use std::time::Duration;

#[tokio::test]
async fn fetch_errors_do_not_contain_the_url() {
    let server = providers().await;
    let fetch = trusting(&server);
    server.respond("/moved", Script::redirect(at(AMAZON, "/elsewhere")));
    server.respond("/gone", Script::status(404).body("no"));
    server.respond("/fits", Script::status(200).body(vec![b'x'; 64 * 1024]));
    server.respond("/long", Script::status(200).body(vec![b'x'; 64 * 1024 + 1]));
    server.respond(
        "/endless",
        Script::endless("chunk of a response", Duration::ZERO),
    );
    server.respond("/broken", Script::close());

    for (path, expected) in [
        ("/moved", "302"),
        ("/gone", "404"),
        ("/long", "longer than 65536 bytes"),
        ("/endless", "longer than 65536 bytes"),
        ("/broken", AMAZON),
    ] {
        let error = get(&fetch, at(AMAZON, &format!("{path}?Token=s3cret")))
            .await
            .expect_err(path);
        assert!(
            error.contains(expected) && !error.contains("s3cret"),
            "{path}: {error}"
        );
    }

    assert_eq!(
        get(&fetch, at(AMAZON, "/fits"))
            .await
            .map(|body| body.len()),
        Ok(64 * 1024)
    );
    assert!(
        server.requests_to("/elsewhere").is_empty(),
        "the redirect was followed"
    );
}
