//! Tables of results: a line of column names, then a row for each mistake, with tabs between the
//! cells.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::Error;

/// The rows of one file by their first cell.
pub(crate) struct Results {
    path: PathBuf,
    columns: String,
    pub(crate) rows: BTreeMap<String, Vec<String>>,
}

impl Results {
    pub(crate) fn empty(path: PathBuf, columns: &[&str]) -> Results {
        Results { path, columns: columns.join("\t"), rows: BTreeMap::new() }
    }

    /// Reads one of the repository's tables.
    pub(crate) fn read(root: &Path, name: &str) -> Result<Results, Error> {
        Results::read_file(root.join(format!("tests/canaries/results/{name}.tsv")))
    }

    pub(crate) fn read_file(path: PathBuf) -> Result<Results, Error> {
        let text = std::fs::read_to_string(&path).map_err(Error::io("read", &path))?;
        let mut lines = text.lines();
        let columns = lines.next().unwrap_or_default().to_owned();
        let rows = lines.filter_map(|line| {
            let mut cells = line.split('\t').map(str::to_owned);
            Some((cells.next()?, cells.collect()))
        });
        Ok(Results { path, columns, rows: rows.collect() })
    }

    /// Sets a row and writes the file, so that an interrupted task keeps what it has measured.
    pub(crate) fn record(&mut self, name: &str, cells: Vec<String>) -> Result<(), Error> {
        self.rows.insert(name.to_owned(), cells);
        self.write()
    }

    pub(crate) fn write(&self) -> Result<(), Error> {
        let rows = self.rows.iter().map(|(name, cells)| format!("{name}\t{}\n", cells.join("\t")));
        let text = format!("{}\n{}", self.columns, String::from_iter(rows));
        std::fs::write(&self.path, text).map_err(Error::io("write", &self.path))
    }
}
