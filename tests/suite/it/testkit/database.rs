//! Tests the kit's databases: they are migrated and have the services' roles.

use hooks_testkit::db::TestDb;
use hooks_testkit::pg::ROLES;

#[tokio::test]
async fn every_role_can_log_in_to_a_migrated_database() {
    let db = TestDb::create().await;

    let tables: i64 = db
        .query_one(
            "select count(*) from pg_class where relname = 'source_heads'",
            &[],
        )
        .await
        .get(0);
    assert_eq!(tables, 1);

    for role in ROLES {
        let client = db.client_for(role).await;
        let user: String = client
            .query_one("select current_user::text", &[])
            .await
            .expect("query")
            .get(0);
        assert_eq!(user, format!("hooks_{role}"));
    }
}

#[tokio::test]
async fn cloned_database_has_the_owner_and_grants_of_its_template() {
    let db = TestDb::create().await;

    let sql = "select datdba, datacl::text, array(select setconfig::text from pg_db_role_setting
                      where setdatabase = d.oid order by 1) from pg_database d where datname = $1";
    let clone = db.query_one(sql, &[&db.name()]).await;
    let template = db.query_one(sql, &[&"hooks_template"]).await;

    assert_eq!(clone.get::<_, u32>(0), template.get::<_, u32>(0));
    assert_eq!(
        clone.get::<_, Option<String>>(1),
        template.get::<_, Option<String>>(1)
    );
    assert_eq!(
        clone.get::<_, Vec<String>>(2),
        template.get::<_, Vec<String>>(2)
    );
}
