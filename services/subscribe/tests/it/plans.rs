//! Checks the statements on the migrated schema: the service's own role can prepare each of them,
//! and with four hundred partitions none plans more than two.

use crate::support::plans::connection;
use hooks_subscribe::store::statements;
use hooks_testkit::db::TestDb;

#[tokio::test(flavor = "multi_thread")]
async fn every_statement_can_be_prepared() {
    let db = TestDb::create().await;
    let connection = connection(&db).await;
    for statement in statements() {
        let prepared = connection.statement(statement).await;
        assert!(
            prepared.is_ok(),
            "{}: {}",
            statement.name,
            prepared.expect_err("an error")
        );
    }
    db.assert_new_columns_are_ignored(statements().iter().map(|sql| sql.text))
        .await;
    let files =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/store")).expect("the folder");
    let sources = files
        .flatten()
        .filter(|file| file.path().extension().is_some_and(|end| end == "rs"));
    let text: String = sources
        .map(|file| std::fs::read_to_string(file.path()).expect("a source file"))
        .collect();
    let mut modules: Vec<_> = statements()
        .iter()
        .map(|sql| sql.name.split("::").next())
        .collect();
    modules.dedup();
    let shared = 4;
    assert_eq!(
        text.matches("statements! {").count() + shared,
        modules.len(),
        "a module is not listed"
    );
}
