//! A comment says of some lines whether they run.

fn unused() {
    println!("unused"); // never
}

fn work() {
    println!("work"); // runs
}

fn main() {
    std::thread::spawn(work).join().unwrap(); // runs
    if std::env::args().count() > 1 {
        unused(); // never
    }
}
