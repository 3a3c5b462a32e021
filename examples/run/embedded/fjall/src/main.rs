//! `fjall-lists DIRECTORY PADDING MEMTABLE_BYTES inline|separate`: lists in Fjall, with a thread for
//! each client.

use std::error::Error;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::{env, iter, process, thread};

use fjall::{
    KeyspaceCreateOptions, KvSeparationOptions, OptimisticTxDatabase, OptimisticTxKeyspace,
    PersistMode, Readable as _,
};
use serde_json::{Value, json};

#[derive(Clone)]
struct Store {
    database: OptimisticTxDatabase,
    lists: OptimisticTxKeyspace,
    /// Each list is followed by `#` and up to this many letters, so that files fill.
    padding: usize,
}

impl Store {
    fn answer(&self, ops: &[Value]) -> fjall::Result<Value> {
        let mut transaction = self.database.write_tx()?.durability(Some(PersistMode::SyncAll));
        let mut responses = Vec::new();
        for op in ops {
            let key = op["key"].as_str().unwrap_or_default();
            let stored = transaction.get(&self.lists, key)?.unwrap_or_default();
            let stored = String::from_utf8_lossy(&stored);
            let list = stored.split('#').next().unwrap_or_default();
            if let Some(value) = op["value"].as_str() {
                let letters = iter::repeat_with(fastrand::alphabetic);
                let padding = String::from_iter(letters.take(fastrand::usize(..=self.padding)));
                transaction.insert(&self.lists, key, format!("{list}{value}#{padding}"));
                responses.push(json!({}));
            } else {
                responses.push(json!({ "value": list }));
            }
        }
        Ok(match transaction.commit()? {
            Ok(()) => json!({ "type": "ok", "result": { "responses": responses } }),
            Err(_) => json!({ "type": "fail", "error": "conflict" }),
        })
    }

    /// Ends with the connection.
    fn serve(&self, mut link: &TcpStream) -> Option<()> {
        for line in BufReader::new(link).lines() {
            let request: Value = serde_json::from_str(&line.ok()?).ok()?;
            let answer = self.answer(request["ops"].as_array()?).unwrap_or_else(|error| {
                eprintln!("fatal: {error}");
                process::exit(1)
            });
            link.write_all(format!("{answer}\n").as_bytes()).ok()?;
        }
        None
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let [_, directory, padding, memtable, values] = &Vec::from_iter(env::args())[..] else {
        return Err("usage: fjall-lists DIRECTORY PADDING MEMTABLE_BYTES inline|separate".into());
    };
    let options = KeyspaceCreateOptions::default()
        .max_memtable_size(memtable.parse()?)
        .with_kv_separation((values == "separate").then(KvSeparationOptions::default));
    let database = OptimisticTxDatabase::builder(directory).open()?;
    let lists = database.keyspace("lists", || options)?;
    let store = Store { database, lists, padding: padding.parse()? };
    for link in TcpListener::bind("0.0.0.0:7000")?.incoming().flatten() {
        let store = store.clone();
        thread::spawn(move || store.serve(&link));
    }
    Ok(())
}
