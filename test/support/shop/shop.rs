//! The shop of cql-drivers.test.ts with ScyllaDB's driver for Rust.
use futures::TryStreamExt;
use scylla::client::{session::Session, session_builder::SessionBuilder};
use scylla::statement::batch::Batch;
use scylla::value::{CqlValue, Row};
use std::{collections::HashMap, error::Error, time::Duration};

const SELLER: &str = "rust";
type Outcome<T> = Result<T, Box<dyn Error>>;

async fn retried<T>(work: impl AsyncFn() -> Outcome<T>) -> T {
    loop {
        match work().await {
            Ok(result) => return result,
            Err(error) => eprintln!("{error}"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let args: Vec<String> = std::env::args().collect();
    let builder = SessionBuilder::new()
        .known_nodes(args[2..].iter().map(|host| format!("{host}:{}", args[1])))
        .user("cassandra", "cassandra")
        .use_keyspace("shop", false);
    let session: Session = retried(async || Ok(builder.build().await?)).await;
    let prepare = async |text: &str| retried(async || Ok(session.prepare(text).await?)).await;
    let claim = prepare("INSERT INTO tickets (id, seller) VALUES (?, ?) IF NOT EXISTS").await;
    let mut batch = Batch::default();
    batch.append_statement(prepare("INSERT INTO orders (seller, id, items) VALUES (?, ?, ?)").await);
    batch.append_statement(prepare("UPDATE tickets SET paid = true WHERE id = ?").await);
    let mut list = prepare("SELECT items FROM orders WHERE seller = ?").await;
    list.set_page_size(7);

    for line in std::io::stdin().lines() {
        let id: i32 = line.unwrap().parse().unwrap();
        let outcome = retried(async || {
            let rows = session.execute_unpaged(&claim, (id, SELLER)).await?.into_rows_result()?;
            let cells = rows.first_row::<Row>()?.columns;
            if cells[0] != Some(CqlValue::Boolean(true)) && !cells.contains(&Some(CqlValue::Text(SELLER.into()))) {
                return Ok("taken");
            }
            session.batch(&batch, ((SELLER, id, HashMap::from([("seat", id)])), (id,))).await?;
            Ok("sold")
        });
        println!("{} {id}", outcome.await);
    }

    let total = retried(async || {
        let rows = session.execute_iter(list.clone(), (SELLER,)).await?.rows_stream::<(HashMap<String, i32>,)>()?;
        Ok(rows.try_fold(0, async |sum, (items,)| Ok(sum + items["seat"])).await?)
    });
    println!("total {}", total.await);
}
