//! A database per test.

use parking_lot::Mutex;

use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Error, Row};

use crate::pg::{self, Cluster, ROLE_PASSWORD, ROLES, TEMPLATE, TEMPLATE_DAY};
use crate::sql::NumberedSql;
use crate::{TIMEOUT, midnight, until_done};

/// A separate database for one test. A separate schema is not enough, because NOTIFY reaches every
/// schema of a database. Dropping the value drops the database (best effort).
#[derive(Debug)]
pub struct TestDb {
    cluster: Cluster,
    name: String,
    /// Open connections that no statement is using.
    idle: Mutex<Vec<Client>>,
}

impl TestDb {
    /// Creates a migrated database on the cluster that all tests of this process share.
    pub async fn create() -> Self {
        Self::on(&Cluster::shared().await).await
    }

    /// Creates a migrated database on `cluster`. In the last minute of a day in UTC, it first
    /// waits for midnight, so that a short test can count days and partitions.
    pub async fn on(cluster: &Cluster) -> Self {
        midnight::wait_if_near().await;

        let db = Self::named_on(cluster);
        let create = format!(
            "create database {} template {TEMPLATE} strategy file_copy",
            db.name
        );
        db.create_with(vec![create, copy_properties(&db.name)])
            .await;

        if TEMPLATE_DAY.get() != Some(&midnight::today()) {
            let client = db.client().await;
            client
                .batch_execute(midnight::RENEW_PARTITIONS)
                .await
                .expect("today's partitions");
        }

        db
    }

    /// Creates an empty database on `cluster`, without running `hooksctl migrate`.
    pub async fn empty_on(cluster: &Cluster) -> Self {
        let db = Self::named_on(cluster);
        let create = format!("create database {} template template0", db.name);
        db.create_with(vec![create]).await;
        db
    }

    async fn create_with(&self, statements: Vec<String>) {
        let result = self.cluster.administer(statements).await.expect("a task");
        result.unwrap_or_else(|error| panic!("create {}: {error:?}", self.name));
    }

    fn named_on(cluster: &Cluster) -> Self {
        let name = format!("test_{}", uuid::Uuid::new_v4().simple());
        Self {
            cluster: cluster.clone(),
            name,
            idle: Mutex::default(),
        }
    }

    /// The same database on a standby that has been promoted.
    pub fn after_failover_to(&self, standby: &Cluster) -> Self {
        Self {
            cluster: standby.clone(),
            name: self.name.clone(),
            idle: Mutex::default(),
        }
    }

    /// The database's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The cluster that contains the database.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The superuser's connection string.
    pub fn url(&self) -> String {
        self.cluster.url(&self.name)
    }

    /// The connection string of the login role `hooks_<role>`. `role` is one of [`ROLES`].
    pub fn url_for(&self, role: &str) -> String {
        assert!(
            ROLES.contains(&role),
            "no role hooks_{role}; there are {ROLES:?}"
        );
        format!(
            "postgres://hooks_{role}:{ROLE_PASSWORD}@127.0.0.1:{}/{}",
            self.cluster.port(),
            self.name
        )
    }

    /// The name and value of `HOOKS_<ROLE>_DATABASE_URL`, which the role's service reads.
    pub fn env_for(&self, role: &str) -> (String, String) {
        (
            format!("HOOKS_{}_DATABASE_URL", role.to_uppercase()),
            self.url_for(role),
        )
    }

    /// Connects as the superuser. A task of the current runtime drives the connection.
    pub async fn client(&self) -> Client {
        self.cluster.superuser_client(&self.name).await
    }

    /// Connects as `hooks_<role>`.
    pub async fn client_for(&self, role: &str) -> Client {
        let url = self.url_for(role);
        pg::connect(&url)
            .await
            .unwrap_or_else(|error| panic!("connect to {url}: {error:?}"))
    }

    /// Executes one statement as the superuser and returns the number of affected rows. Concurrent
    /// calls use separate connections.
    pub async fn execute(&self, sql: &str, params: &[&(dyn ToSql + Sync)]) -> u64 {
        self.with_idle(sql, async |client| client.execute(sql, params).await)
            .await
    }

    /// Queries rows as the superuser. Concurrent calls use separate connections.
    pub async fn query(&self, sql: &str, params: &[&(dyn ToSql + Sync)]) -> Vec<Row> {
        self.with_idle(sql, async |client| client.query(sql, params).await)
            .await
    }

    /// Queries exactly one row as the superuser. Concurrent calls use separate connections.
    pub async fn query_one(&self, sql: &str, params: &[&(dyn ToSql + Sync)]) -> Row {
        self.with_idle(sql, async |client| client.query_one(sql, params).await)
            .await
    }

    /// Adds a column to every table and view, and panics if a statement returns it. PostgreSQL
    /// fails a prepared statement whose result changes, so a running service with such a statement
    /// would not survive that migration.
    pub async fn assert_new_columns_are_ignored(&self, statements: impl IntoIterator<Item = &str>) {
        let add_columns = "do $$ declare name text; kind text; begin
            for name, kind in select relname, relkind from pg_class
                where relnamespace = 'hooks_relay'::regnamespace
                    and relkind in ('r', 'p', 'v') and not relispartition
            loop
                execute format(case kind
                    when 'v' then 'alter view hooks_relay.%1$s rename to old_%1$s;
                        create view hooks_relay.%1$s as
                        select *, 0 as added_later from hooks_relay.old_%1$s'
                    else 'alter table hooks_relay.%s add added_later int' end, name);
            end loop;
        end $$";
        let client = self.client().await;
        client
            .batch_execute(add_columns)
            .await
            .expect("new columns");

        for sql in statements {
            let prepared = client
                .prepare(&NumberedSql::new(sql).text)
                .await
                .unwrap_or_else(|error| panic!("{sql}: {error:?}"));

            let is_ignored = prepared
                .columns()
                .iter()
                .all(|column| column.name() != "added_later");
            assert!(is_ignored, "name the columns instead of `*`: {sql}");
        }
    }

    /// Waits until a query returns this text.
    pub async fn wait_for(&self, sql: &str, expected: &str) {
        let as_text = format!("select ({sql})::text");
        let what = format!("{sql} to return {expected}");

        until_done(TIMEOUT, &what, async || {
            let actual: Option<String> = self.query_one(&as_text, &[]).await.get(0);
            if actual.as_deref() == Some(expected) {
                Ok(())
            } else {
                Err(actual)
            }
        })
        .await;
    }

    /// Runs `sql` in a transaction, which commits once `request` waits for one of its locks.
    pub async fn overtake<T>(&self, request: impl Future<Output = T>, sql: &str) -> T {
        let locker = self.client().await;
        let row = locker.query_one("select pg_backend_pid()", &[]).await;
        let pid: i32 = row.expect("a process id").get(0);
        let begin = format!("begin; {sql}");
        locker.batch_execute(&begin).await.expect(sql);

        let commit = async {
            let is_waiting = format!(
                "exists (select from pg_stat_activity where {pid} = any(pg_blocking_pids(pid)))"
            );
            self.wait_for(&is_waiting, "true").await;
            locker.batch_execute("commit").await.expect("a commit");
        };
        tokio::join!(request, commit).0
    }

    /// Calls `run` with a connection that nothing else uses. On an error, panics and shows `sql`.
    pub(crate) async fn with_idle<T>(
        &self,
        sql: &str,
        run: impl AsyncFnOnce(&Client) -> Result<T, Error>,
    ) -> T {
        let idle_client = self.idle.lock().pop().filter(|client| !client.is_closed());
        let client = match idle_client {
            Some(client) => client,
            None => self.client().await,
        };

        let result = run(&client)
            .await
            .unwrap_or_else(|error| panic!("{sql}: {error:?}"));
        self.idle.lock().push(client);
        result
    }
}

/// A prefix for roles that belong to `db` alone, because roles exist once per server.
pub fn role_prefix(db: &TestDb) -> String {
    format!("r{}", db.name)
}

/// The statements that copy what `create database … template` leaves out: the owner, the grants and
/// the settings of the database.
fn copy_properties(name: &str) -> String {
    format!(
        "update pg_database set datdba = original.datdba, datacl = original.datacl
         from pg_database as original
         where original.datname = '{TEMPLATE}' and pg_database.datname = '{name}';

         insert into pg_db_role_setting (setdatabase, setrole, setconfig)
         select clone.oid, setting.setrole, setting.setconfig
         from pg_db_role_setting as setting
         join pg_database as original
             on original.oid = setting.setdatabase and original.datname = '{TEMPLATE}'
         join pg_database as clone on clone.datname = '{name}'"
    )
}

impl Drop for TestDb {
    fn drop(&mut self) {
        // Nothing waits for this. If the cluster ends first, all of its databases are removed.
        let statement = format!("drop database if exists {} with (force)", self.name);
        self.cluster.administer(vec![statement]);
    }
}
