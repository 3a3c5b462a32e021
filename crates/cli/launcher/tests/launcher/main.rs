//! Tests of the program that `cargo run` starts.

mod quickstart;
mod steer;
