//! The layers of ARCHITECTURE.md, held: who may depend on whom, and what the core may not touch.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use cargo_metadata::{DependencyKind, MetadataCommand};
use quorate_testing::{repository, rust_files};

/// The folders of the store, with its simulation, its models and its clients. All other libraries
/// are the workbench, which simulates and checks any system.
const STORE_FOLDERS: &[&str] = &["store", "sim", "embed", "cli/sim", "cli/launcher"];

/// The deterministic core: what was simulated is what runs.
const CORE: &[&str] = &["proto", "raft", "vfs", "wal", "mvcc", "auth", "member"];

/// The crates that use tokio. Any other crate reaches it only through one of these.
const WITH_TOKIO: &[&str] = &["embed", "madsim-tokio", "record", "server", "tokio"];

/// Crates that bring clocks, randomness, threads or I/O, and so may not be reached from the core.
const BANNED_IN_CORE: &[&str] = &[
    "tokio",
    "rand",
    "rand_core",
    "rand_chacha",
    "getrandom",
    "mio",
    "async-std",
    "smol",
    "rayon",
    "tempfile",
    "libc",
];

/// Dependencies that the compiler drops where we run: on other processors than x86 `cpufeatures` asks
/// the C library what they can, once, so that hashes of passwords are faster. Nothing else comes of it.
const HARMLESS: &[(&str, &str)] = &[("cpufeatures", "libc")];

/// The module of the core that hashes passwords. It is there for drivers: members see hashes alone.
const PASSWORDS: &str = "auth/src/passwords.rs";

/// What no line of the core may name. `clippy.toml` bans most of it as well; this test also sees
/// paths that a lint would resolve away.
const BANNED_TEXT: &[&str] = &[
    "std::fs",
    "std::net",
    "std::thread",
    "std::env",
    "std::time::Instant",
    "SystemTime",
    "HashMap",
    "HashSet",
    "f64",
    "f32",
];

struct Graph {
    /// Direct normal dependencies of each package, by name.
    normal: BTreeMap<String, BTreeSet<String>>,
    /// The folder of each package in `crates`, by name.
    folders: BTreeMap<String, PathBuf>,
}

impl Graph {
    fn load() -> Graph {
        let metadata = MetadataCommand::new()
            .manifest_path(repository().join("Cargo.toml"))
            .exec()
            .expect("cargo metadata runs");
        let names: BTreeMap<_, _> = metadata
            .packages
            .iter()
            .map(|package| (package.id.clone(), package.name.to_string()))
            .collect();
        let top = repository().join("crates");
        let folders = BTreeMap::from_iter(metadata.packages.iter().filter_map(|package| {
            let folder = package.manifest_path.parent()?.as_std_path().strip_prefix(&top).ok()?;
            Some((package.name.to_string(), folder.to_owned()))
        }));
        let resolve = metadata.resolve.expect("cargo metadata resolves dependencies");
        let mut normal: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for node in resolve.nodes {
            let of = normal.entry(names[&node.id].clone()).or_default();
            for dependency in node.deps {
                if dependency.dep_kinds.iter().any(|kind| kind.kind == DependencyKind::Normal) {
                    of.insert(names[&dependency.pkg].clone());
                }
            }
        }
        Graph { normal, folders }
    }

    /// The packages in these folders of `crates`, or below them.
    fn within(&self, folders: &[&str]) -> BTreeSet<String> {
        let mut packages = self.folders.clone();
        packages.retain(|_, own| folders.iter().any(|folder| own.starts_with(folder)));
        assert!(packages.len() >= folders.len(), "{folders:?} have only {packages:?}");
        packages.into_keys().collect()
    }

    /// The sources of one of our crates, which is named without `quorate-`.
    fn sources(&self, name: &str) -> Vec<PathBuf> {
        let folder = &self.folders[&format!("quorate-{name}")];
        rust_files(&repository().join("crates").join(folder).join("src"))
    }

    /// Our crates, without `quorate-`.
    fn names(&self) -> impl Iterator<Item = &str> {
        self.normal.keys().filter_map(|package| package.strip_prefix("quorate-"))
    }

    fn reached_from(&self, package: &str) -> BTreeSet<String> {
        let mut reached = BTreeSet::new();
        let mut open = vec![package.to_owned()];
        while let Some(name) = open.pop() {
            for dependency in self.normal.get(&name).into_iter().flatten() {
                if HARMLESS.contains(&(name.as_str(), dependency.as_str())) {
                    continue;
                }
                if reached.insert(dependency.clone()) {
                    open.push(dependency.clone());
                }
            }
        }
        reached
    }
}

#[test]
fn a_simulated_run_needs_no_pages_and_no_campaigns() {
    let graph = Graph::load();
    for name in ["world", "linux", "traffic", "oracle"] {
        let reached = graph.reached_from(&format!("quorate-{name}"));
        for higher in ["quorate-page", "quorate-engine"] {
            assert!(!reached.contains(higher), "{name} reaches {higher}");
        }
    }
}

#[test]
fn a_planted_dependency_is_seen_from_the_crates_above_it() {
    let mut graph = Graph::load();
    let below = graph.normal.get_mut("quorate-world").expect("it is a crate");
    below.insert("quorate-page".to_owned());
    assert!(graph.reached_from("quorate-linux").contains("quorate-page"));
}

#[test]
fn the_workbench_knows_nothing_of_the_store() {
    let graph = Graph::load();
    let store = graph.within(STORE_FOLDERS);
    // The program has both, unless it is built without its default features.
    let packages =
        graph.names().filter(|name| *name != "cli").map(|name| format!("quorate-{name}"));
    // The drills' kit serves any component.
    for package in packages.filter(|it| !store.contains(it) || it == "quorate-drill-kit") {
        let reached = graph.reached_from(&package);
        for part in &store {
            assert!(!reached.contains(part), "{package} reaches {part}");
        }
    }
}

#[test]
fn only_the_tests_of_the_store_know_its_simulation() {
    let graph = Graph::load();
    let simulation = graph.within(&["sim"]);
    for package in graph.within(&["store", "embed"]) {
        let reached = graph.reached_from(&package);
        for part in &simulation {
            assert!(!reached.contains(part), "{package} reaches {part}");
        }
    }
}

#[test]
fn only_the_crates_that_run_in_programs_or_host_them_have_unsafe_code() {
    let read =
        |path: &str| std::fs::read_to_string(repository().join(path)).expect("it has a manifest");
    assert!(read("Cargo.toml").contains("[workspace.lints.rust]\nunsafe_code = \"forbid\""));
    let metadata = MetadataCommand::new().no_deps().exec().expect("cargo metadata runs");
    for package in metadata.packages {
        let Some(name) = package.name.strip_prefix("quorate-") else { continue };
        let manifest = read(package.manifest_path.as_str());
        let ways = ["[lints]\nworkspace = true", "unsafe_code = \"forbid\""];
        assert_eq!(
            ways.iter().any(|it| manifest.contains(it)),
            !matches!(name, "hooks" | "resident"),
            "{name}"
        );
    }
}

#[test]
fn consensus_depends_on_nothing() {
    let graph = Graph::load();
    assert_eq!(graph.reached_from("quorate-raft"), BTreeSet::new());
}

#[test]
fn the_core_reaches_no_clock_randomness_or_io() {
    let graph = Graph::load();
    for name in CORE {
        let reached = graph.reached_from(&format!("quorate-{name}"));
        for banned in BANNED_IN_CORE {
            assert!(!reached.contains(*banned), "quorate-{name} reaches {banned}");
        }
    }
}

#[test]
fn only_the_server_embed_record_and_the_simulation_of_tokio_use_tokio() {
    let graph = Graph::load();
    let uses_tokio = |name: &&str| {
        let direct = &graph.normal[&format!("quorate-{name}")];
        let mut others = direct.iter().filter(|package| !package.starts_with("quorate-"));
        others.any(|package| package == "tokio" || graph.reached_from(package).contains("tokio"))
    };
    let users: BTreeSet<&str> = graph.names().filter(uses_tokio).collect();
    assert_eq!(users, WITH_TOKIO.iter().copied().collect());
}

#[test]
fn the_checker_and_its_verifier_reach_only_the_history_among_ours() {
    let graph = Graph::load();
    for judge in ["quorate-checker", "quorate-verifier"] {
        let ours: Vec<_> = graph
            .reached_from(judge)
            .into_iter()
            .filter(|package| package.starts_with("quorate-"))
            .collect();
        assert_eq!(ours, ["quorate-base", "quorate-history", "quorate-history-events"], "{judge}");
    }
}

#[test]
fn no_source_of_the_core_names_what_is_not_deterministic() {
    let graph = Graph::load();
    let mut seen = 0;
    for name in CORE {
        for file in graph.sources(name) {
            seen += 1;
            let text = std::fs::read_to_string(&file).expect("a source file is readable");
            for (number, line) in text.lines().enumerate() {
                let code = line.split("//").next().unwrap_or_default();
                for banned in BANNED_TEXT {
                    assert!(
                        !code.contains(banned),
                        "{}:{}: {banned} does not belong in the core: {line}",
                        file.display(),
                        number + 1
                    );
                }
            }
        }
    }
    assert!(seen >= CORE.len(), "the test looked at {seen} files only");
}

#[test]
fn no_member_hashes_a_password() {
    let graph = Graph::load();
    for name in CORE {
        for file in graph.sources(name).into_iter().filter(|file| !file.ends_with(PASSWORDS)) {
            let text = std::fs::read_to_string(&file).expect("a source file is readable");
            let code = text.lines().map(|line| line.split("//").next().unwrap_or_default());
            let uses = code.filter(|code| code.contains("passwords::") || code.contains("argon2"));
            assert_eq!(uses.count(), 0, "{} hashes passwords", file.display());
        }
    }
}

#[test]
fn no_module_imports_one_that_imports_it() {
    // By crate and parent module: the siblings that each child imports.
    let mut imports: BTreeMap<Vec<String>, BTreeMap<String, BTreeSet<String>>> = BTreeMap::new();
    for file in rust_files(&repository().join("crates")) {
        let path =
            file.strip_prefix(repository().join("crates")).expect("it is there").with_extension("");
        let parts = path.iter().map(|part| part.to_string_lossy().into_owned());
        let mut module =
            Vec::from_iter(parts.filter(|it| !["mod", "lib", "main"].contains(&it.as_str())));
        if let Some(src) = module.iter().position(|part| part == "src") {
            let folder = Vec::from_iter(module.drain(..src)).join("/");
            module.insert(0, folder);
        }
        if module[1..].first().is_none_or(|it| it != "src")
            || module.iter().any(|it| it.ends_with("tests"))
        {
            continue;
        }
        let text = std::fs::read_to_string(&file).expect("a source file is readable");
        for other in imported(&module, &text) {
            if let Some(depth) = module.iter().zip(&other).position(|(own, other)| own != other) {
                let siblings = imports.entry(module[..depth].to_vec()).or_default();
                siblings.entry(module[depth].clone()).or_default().insert(other[depth].clone());
            }
        }
    }
    assert!(imports.len() > 50, "the test looked at {imports:?} only");
    for (parent, mut imports) in imports {
        // Modules go that import only what is gone.
        loop {
            let left: BTreeSet<_> = imports.keys().cloned().collect();
            imports.retain(|_, of| !of.is_disjoint(&left));
            if imports.len() == left.len() {
                break;
            }
        }
        assert!(imports.is_empty(), "{}: these import each other: {imports:#?}", parent.join("/"));
    }
}

/// The paths that a module names outside of its tests. Like `module`, they begin with the crate and
/// `src`. They end before the first type.
fn imported(module: &[String], text: &str) -> Vec<Vec<String>> {
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let code: Vec<_> =
        code.lines().map(|line| line.split("//").next().unwrap_or_default()).collect();
    let code = code.join(" ").replace("super::super::", "grandparent::");
    let above = |levels: usize| &module[..module.len().saturating_sub(levels)];
    let starts = [("crate::", &module[..2]), ("super::", above(1)), ("grandparent::", above(2))];
    let paths = |(word, start): (&str, &[String])| {
        Vec::from_iter(code.split(word).skip(1).flat_map(names).map(|path| [start, &path].concat()))
    };
    starts.into_iter().flat_map(paths).collect()
}

/// The paths that begin here: several of them if it is a group.
fn names(code: &str) -> Vec<Vec<String>> {
    if let Some(group) = code.strip_prefix('{') {
        let mut depth = 0;
        let parts = group.split_inclusive(|letter| {
            depth += i32::from(letter == '{') - i32::from(letter == '}');
            depth < 0 || depth == 0 && letter == ','
        });
        let mut found = Vec::new();
        for part in parts {
            found.extend(names(part.trim_start()));
            if part.ends_with('}') {
                break;
            }
        }
        return found;
    }
    let end = code.find(|letter: char| {
        !letter.is_ascii_lowercase() && !letter.is_ascii_digit() && letter != '_'
    });
    let (name, rest) = code.split_at(end.unwrap_or(code.len()));
    if name.is_empty() {
        return vec![Vec::new()];
    }
    let within = rest.strip_prefix("::").map_or_else(|| vec![Vec::new()], names);
    within.into_iter().map(|path| [vec![name.to_owned()], path].concat()).collect()
}
