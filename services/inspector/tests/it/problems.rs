//! Tests the list of problems in states that are hard to hold with running services.

use crate::support::problems::{problems, with_subscriptions};
use crate::support::test_app::As;

#[tokio::test]
async fn member_sees_outages_and_no_incident_without_a_problem() {
    let (app, member) = with_subscriptions(1).await;
    let incidents =
        "insert into incidents (kind, subject, subject_kind, severity, since, opened_at)
        select *, 'error', now(), now() from (values
            ('silent', 'alpha', 'source'), ('silent', 'beta', 'source'),
            ('failing', 'sub_alpha1', 'subscription'), ('failing', 'sub_beta1', 'subscription')
        ) as given";
    app.db.execute(incidents, &[]).await;
    assert_eq!(problems(&app, &member, "").await, "");

    app.db.execute("delete from service_instances", &[]).await;
    app.db.execute("delete from incidents", &[]).await;
    for query in [
        "source=alpha",
        "subscription=sub_alpha1",
        "subscription=sub_alpha1&source=alpha",
    ] {
        assert_eq!(
            problems(&app, &member, query).await,
            "ingest service_down error, push-worker service_down error"
        );
    }
    for query in [
        "source=%00",
        "source=beta",
        "source=alhpa",
        "subscription=%00",
        "subscription=sub_beta1",
        "subscription=alpha-1",
        "subscription=sub_alpha1&source=alhpa",
    ] {
        let path = format!("/api/problems?{query}");
        assert_eq!(app.get(As::Browser(&member), &path).await.status, 400);
    }

    app.db
        .execute("alter table service_instances rename to unreadable", &[])
        .await;
    for path in ["/api/problems", "/", "/subscriptions", "/sources"] {
        assert!(app.get(As::Browser(&member), path).await.status >= 500);
    }
}
