//! `docs/internals/methods.md` lists each gRPC method once, with invariants that exist.

use std::fs;
use std::path::Path;

/// The methods that change nothing, and that the simulator does not call.
const UNJUDGED: [&str; 4] = ["Health.Check", "Health.List", "Health.Watch", "Peer.Introduce"];

/// All files below a folder that have this extension, as one text.
fn text_below(folder: &Path, extension: &str) -> String {
    let entries = fs::read_dir(folder).expect("a folder of the workspace");
    let text_of = |path: &Path| match path.extension() {
        _ if path.is_dir() => text_below(path, extension),
        Some(own) if own == extension => fs::read_to_string(path).expect("a source is text"),
        _ => String::new(),
    };
    entries.map(|entry| text_of(&entry.expect("an entry of it").path())).collect()
}

/// Each method of the `.proto` files, as `Service.Method`.
fn methods() -> Vec<String> {
    let protos = text_below(&quorate_testing::repository().join("crates/store/proto"), "proto");
    let mut service = "";
    let mut methods = Vec::new();
    for line in protos.lines() {
        let mut words = line.trim_start().split([' ', '(']);
        match (words.next(), words.next()) {
            (Some("service"), Some(name)) => service = name,
            (Some("rpc"), Some(name)) => methods.push(format!("{service}.{name}")),
            _ => {}
        }
    }
    methods.sort();
    methods
}

#[test]
fn each_method_is_listed_with_invariants_that_exist() {
    let root = quorate_testing::repository();
    let page = fs::read_to_string(root.join("docs/internals/methods.md")).expect("it is there");
    let simulator = text_below(&root.join("crates/sim"), "rs");
    let mut listed = Vec::new();
    for row in page.lines().filter(|line| line.starts_with("| `")) {
        let cells = Vec::from_iter(row.split('|').map(str::trim));
        let methods = Vec::from_iter(cells[1].split(", ").map(|name| name.trim_matches('`')));
        for invariant in cells[2].split(", ") {
            let exists = match invariant {
                "none" => methods.iter().all(|method| UNJUDGED.contains(method)),
                name => ["const NAME: &str =", "invariant:"]
                    .iter()
                    .any(|field| simulator.contains(&format!("{field} \"{name}\""))),
            };
            assert!(exists, "{methods:?} need an invariant, and '{invariant}' is not one");
        }
        listed.extend(methods);
    }
    listed.sort_unstable();
    assert_eq!(listed, methods());
}
