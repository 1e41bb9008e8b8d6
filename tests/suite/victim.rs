//! A process for `testkit/process.rs` to kill. It starts a cluster and a child process, prints what
//! it has started, and waits.

use hooks_testkit::pg::{Cluster, ClusterOptions};
use hooks_testkit::process::Launch;

#[tokio::main]
async fn main() {
    let cluster = Cluster::start(ClusterOptions::default()).await;
    let service = Launch::binary("/bin/sh").args(["-c", "sleep 600"]).start();

    let sql = "select current_setting('data_directory')";
    let client = cluster.superuser_client("postgres").await;
    let row = client
        .query_one(sql, &[])
        .await
        .expect("read the data directory");
    println!("started {} {}", service.pid(), row.get::<_, String>(0));

    std::future::pending::<()>().await;
}
