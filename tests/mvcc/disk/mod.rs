//! The store on a disk: its answers, its durability, and how it detects damage.

mod alone;
mod bounds;
mod crash;
mod damage;
mod format;
mod lives;
mod support;
mod transfer;
mod watches;
