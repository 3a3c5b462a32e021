//! Saves the files of the tutorial on fsync in the folder that the argument names, for the scripts
//! that lint and run them.
#![expect(clippy::disallowed_methods, reason = "it reads a page and writes files")]

use std::path::PathBuf;
use std::{env, fs, io};

use quorate_testing::markdown::{blocks, file_name};
use quorate_testing::repository;

fn main() -> io::Result<()> {
    let folder = PathBuf::from(env::args_os().nth(1).ok_or(io::Error::other("name a folder"))?);
    fs::create_dir_all(&folder)?;
    let page = fs::read_to_string(repository().join("docs/tutorials/missing-fsync.md"))?;
    for listing in [blocks(&page, "python"), blocks(&page, "toml")].concat() {
        if let Some(name) = file_name(&listing) {
            fs::write(folder.join(name), listing)?;
        }
    }
    Ok(())
}
