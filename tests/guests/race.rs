//! Threads lose updates. The order of a hash map and an address become a part of the trace.

use std::collections::HashMap;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

const THREADS: u32 = 3;

fn main() {
    let total = Mutex::new(0);
    let seen = Mutex::new(HashMap::new());
    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                let before = *total.lock().unwrap();
                seen.lock().unwrap().insert(format!("{:p}", &before), before);
                thread::sleep(Duration::from_millis(1));
                *total.lock().unwrap() = before + 1;
            });
        }
    });
    assert_eq!(total.into_inner().unwrap(), THREADS, "{seen:?}");
}
