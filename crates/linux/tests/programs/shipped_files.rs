//! The files of the findings stay readable. Their programs are not here to be run.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_engine::campaign::repro;
use quorate_run_core::{Cluster, Plan};

use crate::tests;

pub(crate) fn tests() -> Vec<Trial> {
    tests![each_finding_has_a_cluster_file_a_schedule_a_script_and_a_row]
}

fn each_finding_has_a_cluster_file_a_schedule_a_script_and_a_row() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let table = fs::read_to_string(root.join("docs/real-bugs.md")).unwrap();
    let entries = root.join("findings").read_dir().unwrap().map(|it| it.unwrap().path());
    let folders = Vec::from_iter(entries.filter(|path| path.is_dir()));
    assert!(!folders.is_empty());
    for folder in folders {
        let name = folder.file_name().unwrap().to_str().unwrap();
        let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap();
        // A sweep needs only its command line.
        if !read("README.md").contains("`quorate crash -- ") {
            Cluster::from_text(&folder.join("cluster.toml"), &read("cluster.toml")).unwrap();
            repro::decode::<Plan>(name, &read("repro.toml")).unwrap();
        }
        assert!(read("README.md").contains("](reproduce."), "{name}");
        assert!(table.contains(&format!("findings/{name}/README.md")), "{name}");
    }
}
