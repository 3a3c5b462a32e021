//! Results as lines of JSON, so that a hunt goes on after an interruption, and shards add up.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Error, source_tree_copy};

/// The entries of all files of a folder. New ones go into one of the files.
pub(crate) struct Journal<T> {
    own_file: PathBuf,
    entries: Mutex<Vec<T>>,
}

impl<T: Serialize + DeserializeOwned> Journal<T> {
    pub(crate) fn open(folder: &Path, own_name: &str) -> Result<Journal<T>, Error> {
        std::fs::create_dir_all(folder).map_err(Error::io("create", folder))?;
        let mut entries = Vec::new();
        for name in source_tree_copy::walk(folder)? {
            let path = folder.join(name);
            let bytes = std::fs::read(&path).map_err(Error::io("read", &path))?;
            // An interruption may have cut a line off. Its work is done again.
            let text = String::from_utf8_lossy(&bytes);
            entries.extend(text.lines().filter_map(|line| serde_json::from_str(line).ok()));
        }
        let own_file = folder.join(format!("{own_name}.jsonl"));
        Ok(Journal { own_file, entries: Mutex::new(entries) })
    }

    pub(crate) fn entries(&mut self) -> &mut Vec<T> {
        self.entries.get_mut().unwrap_or_else(PoisonError::into_inner)
    }

    #[expect(clippy::disallowed_types, reason = "it appends to a file")]
    pub(crate) fn add(&self, entry: T) -> Result<(), Error> {
        // The break comes first, so that no entry continues a line that was cut off.
        let line = format!("\n{}", serde_json::to_string(&entry).expect("it is plain data"));
        let mut entries = self.entries.lock().unwrap_or_else(PoisonError::into_inner);
        let file = std::fs::OpenOptions::new().create(true).append(true).open(&self.own_file);
        let written = file.and_then(|mut file| file.write_all(line.as_bytes()));
        written.map_err(Error::io("write", &self.own_file))?;
        entries.push(entry);
        Ok(())
    }
}
