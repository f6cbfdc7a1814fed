//! Increments a counter in concurrent transactions: `cargo run -- http://localhost:4001`

use libsql::{Builder, Connection, Error, Result, TransactionBehavior};
use tokio::task::JoinSet;

const WORKERS: usize = 4;
const INCREMENTS: usize = 10;

async fn read(conn: &Connection) -> Result<i64> {
    let mut rows = conn.query("SELECT n FROM counter WHERE id = 1", ()).await?;
    rows.next().await?.ok_or(Error::QueryReturnedNoRows)?.get(0)
}

async fn increment(conn: &Connection) -> Result<()> {
    // Immediate transactions wait for each other instead of conflicting.
    let tx = conn
        .transaction_with_behavior(TransactionBehavior::Immediate)
        .await?;
    let n = read(&tx).await?;
    tx.execute("UPDATE counter SET n = ? WHERE id = 1", [n + 1])
        .await?;
    tx.commit().await
}

async fn work(conn: Connection) -> Result<()> {
    for _ in 0..INCREMENTS {
        increment(&conn).await?;
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Result<()> {
    let url = std::env::args()
        .nth(1)
        .unwrap_or_else(|| "http://localhost:4001".into());
    let db = Builder::new_remote(url, String::new()).build().await?;
    let conn = db.connect()?;
    conn.execute_batch(
        "CREATE TABLE IF NOT EXISTS counter (id INTEGER PRIMARY KEY, n INTEGER NOT NULL);
         INSERT OR IGNORE INTO counter VALUES (1, 0)",
    )
    .await?;

    let mut workers = JoinSet::new();
    for _ in 0..WORKERS {
        workers.spawn(work(db.connect()?));
    }
    for outcome in workers.join_all().await {
        outcome?;
    }
    println!("counter = {}", read(&conn).await?);
    Ok(())
}
