//! Stores a rejected request as ingest does.

use super::test_app::TestApp;
use hooks_core::event::encode_headers;

pub async fn record_rejection(app: &TestApp, source: &str, verdict: &str) {
    let headers = encode_headers(&[
        (b"X-Sig".to_vec(), b"***".to_vec()),
        (b"x-sig".to_vec(), b"b".to_vec()),
    ]);
    app.db
        .execute(
            "insert into rejected_requests (source, verdict, status, certain, reasons,
                 method, target, headers, remote_addr, body, body_bytes)
             values ($1, $2, 401, true, '{why,more}', 'POST', '/ingest/x?a=1&access%5Ftoken=b',
                 $3, '192.0.2.7', 'body', 70000)",
            &[&source, &verdict, &headers],
        )
        .await;
}
