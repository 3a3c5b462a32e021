//! What becomes of Compose files. The snapshots have each case's project, or its error.

#![expect(clippy::disallowed_methods, reason = "the cases are files, and Docker is a program")]

mod cases;
mod docker;

use quorate_compose::{Project, Service};
use serde_json::{Value, json};

use self::cases::{Case, INVALID, UNJUDGED, VALID, cases};

#[test]
fn valid_files_give_their_projects() {
    insta::assert_snapshot!("valid", transcript(VALID));
}

#[test]
fn mistakes_get_a_place_and_a_remedy() {
    insta::assert_snapshot!("invalid", transcript(INVALID));
}

#[test]
fn what_is_not_simulated_is_warned_of_or_refused_by_name() {
    insta::assert_snapshot!("unjudged", transcript(UNJUDGED));
}

#[test]
fn a_key_has_the_place_where_it_was_last_set() {
    let case = Case::new(
        "x-base: &base\n  user: one\nservices:\n  app:\n    <<: *base\n    image: old\n\
         --- compose.override.yaml\nservices:\n  app:\n    image: new\n    \
         x-quorate: {list: [\n  {key: 1}]}\n",
    );
    let project = case.load().unwrap();
    let place = |path| relative(&case, &project.services[0].place_of(path).to_string());
    assert_eq!(place("user"), "./compose.yaml:2:3");
    assert_eq!(place("image"), "./compose.override.yaml:3:5");
    assert_eq!(place("x-quorate.list.0.key"), "./compose.override.yaml:5:4");
    assert_eq!(place("init"), "./compose.override.yaml:2:3");
}

#[test]
fn options_come_before_variables_and_default_files() {
    let mut case = Case::new(
        "services: {one: {image: $TAG, profiles: [a]}, two: {image: i, profiles: [b]}}\n\
         --- compose.override.yaml\nservices: {three: {image: i}}\n\
         --- .env\nTAG=default\n--- other.env\nTAG=other\n\
         --- environment\nCOMPOSE_PROFILES=b\nCOMPOSE_PROJECT_NAME=variable\n",
    );
    case.options.files = vec![case.folder.join("compose.yaml")];
    case.options.env_files = vec![case.folder.join("other.env")];
    case.options.profiles = vec!["a".to_owned()];
    case.options.project_name = Some("option".to_owned());
    let project = case.load().unwrap();
    assert_eq!(describe(&project), ["project option", "disabled two", "one", "  image: \"other\""]);
    assert_eq!(project.files, [case.options.files, case.options.env_files].concat());
}

#[test]
fn encodings_and_line_endings_make_no_difference() {
    let encodings: [fn(&str) -> Vec<u8>; 3] = [
        |text| text.into(),
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for encode in encodings {
        let case = Case::new("");
        case.write("compose.yaml", &encode("\u{feff}services:\r\n  app:\r\n    image: ä$A\r\n"));
        case.write(".env", &encode("\u{feff}A='ö\r\nü'\r\n"));
        assert_eq!(case.load().unwrap().services[0].image.as_deref(), Some("äö\nü"));
    }
}

#[test]
fn input_beyond_a_limit_is_refused() {
    let lines =
        |line: fn(usize, usize) -> String| (1..80).map(|n| line(n, n - 1)).collect::<String>();
    let doubled = lines(|n, last| format!("x-{n}: &a{n} [*a{last}, *a{last}]\n"));
    let nested = lines(|n, last| format!("x-{n}: &a{n} [*a{last}]\n"));
    let variables = lines(|n, last| format!("A{n}=$A{last}$A{last}\n"));
    let extended = lines(|n, last| format!("  s{n}: {{extends: s{last}}}\n"));
    let included = lines(|n, _| format!("include: [f{n}]\n--- f{n}\n"));
    for (text, expected) in [
        (format!("x-0: &a0 a\n{doubled}"), "more than 500000 values"),
        (format!("x-0: &a0 a\n{nested}"), "the YAML is nested more than 64"),
        ("- ".repeat(10_000), "the YAML is nested more than 64"),
        (format!("x-a: [{}]", "a,".repeat(10_001)), "more than 10000 entries"),
        (format!("x-a: {}{}", "${A:-".repeat(99), "}".repeat(99)), "this variable is nested"),
        (format!("--- .env\nA0=a\n{variables}"), "more than 4 MiB"),
        (format!("services:\n  s0: {{image: i}}\n{extended}"), "`extends` is nested"),
        (included, "`include` is nested"),
        ("#".repeat(5 << 20), "larger than 4 MiB"),
    ] {
        let problem = Case::new(&text).load().unwrap_err();
        assert!(problem.what.contains(expected), "{expected}: {problem}");
    }
}

#[test]
fn a_damaged_file_is_read_or_refused_with_a_place() {
    let insertions = ["", "é", "$", "${", "'", "\"", "\\", ":", ": ", "[", "{", "\n", "- ", "\0"];
    let mut runner = proptest::test_runner::TestRunner::new(quorate_testing::proptest_config());
    let texts: Vec<_> = VALID.split("=== ").filter_map(|case| case.split_once('\n')).collect();
    let damage = (0..texts.len(), 0..usize::MAX, 0..4_usize, 0..insertions.len());
    let result = runner.run(&damage, |(index, position, length, insertion)| {
        let case = Case::new(texts[index].1);
        let files = case.load().unwrap().files;
        let file = &files[position % files.len()];
        let mut bytes = std::fs::read(file).unwrap();
        let start = position / files.len() % (bytes.len() + 1);
        bytes.splice(start..bytes.len().min(start + length), insertions[insertion].bytes());
        std::fs::write(file, bytes).unwrap();
        if let Err(problem) = case.load() {
            assert!(problem.place.file.has_root() && !problem.remedy.is_empty(), "{problem}");
        }
        Ok(())
    });
    result.unwrap();
}

fn transcript(text: &str) -> String {
    let of_case = |(title, case): (&str, Case)| {
        let outcome = match case.load() {
            Ok(project) => describe(&project).join("\n"),
            Err(problem) => format!("error: {problem}"),
        };
        format!("=== {title}\n{}\n\n", relative(&case, &outcome))
    };
    cases(text).map(of_case).collect()
}

fn relative(case: &Case, text: &str) -> String {
    text.replace(&*case.folder.to_string_lossy(), ".")
}

/// All that is not as by default.
fn describe(project: &Project) -> Vec<String> {
    let mut lines = vec![format!("project {}", project.name)];
    lines.extend(project.disabled_services.iter().map(|name| format!("disabled {name}")));
    lines.extend(project.extension.iter().map(|node| format!("x-quorate {}", sorted(json!(node)))));
    let networks = project.networks.values().filter(|network| !network.name.ends_with("_default"));
    lines.extend(networks.map(|network| format!("network {}", sorted(json!(network)))));
    let mut default = json!(Service::default());
    default["replicas"] = json!(1);
    default["networks"] = json!([{"network": "default", "aliases": [], "ipv4_address": null}]);
    for service in &project.services {
        lines.push(service.name.clone());
        for (key, value) in sorted(json!(service)).as_object().into_iter().flatten() {
            match value {
                _ if key == "name" || *value == default[key] => {}
                Value::Array(items) if items.iter().any(Value::is_object) => {
                    lines.extend(items.iter().map(|item| format!("  {key}: {item}")));
                }
                Value::Object(entries) => {
                    let set = entries.iter().filter(|(_, value)| !value.is_null());
                    lines.extend(set.map(|(name, value)| format!("  {key}.{name}: {value}")));
                }
                _ => lines.push(format!("  {key}: {value}")),
            }
        }
    }
    lines.extend(project.warnings.iter().map(|warning| format!("warning: {warning}")));
    lines
}

/// The order of keys would depend on the features that other crates ask of `serde_json`.
fn sorted(mut value: Value) -> Value {
    value.sort_all_objects();
    value
}
