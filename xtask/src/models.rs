//! `xtask models`: requires that searches of the models find the mistakes that `quorate model` plants
//! in the specification, and the canaries that name a model. Each model has its default sizes.

use serde_json::Value;

use crate::program::{Build, Program};
use crate::results::Results;
use crate::{Error, canary_patch, root};

/// True if the searches find all mistakes.
pub(crate) fn run(is_recorded: bool) -> Result<bool, Error> {
    let root = root();
    let program = Program::with_canaries(&root, Build::Simulator)?;
    let mut searches = Vec::new();
    for line in model(&program, "", "")? {
        let name = line["model"].as_str().unwrap_or_default();
        let mistakes = line["mistakes"].as_array().into_iter().flatten().filter_map(Value::as_str);
        searches.extend(mistakes.map(|it| (String::new(), format!("{name} --mistake {it}"))));
    }
    let canaries = canary_patch::load(&root)?.into_iter().filter(|it| !it.model.is_empty());
    for canary in canaries {
        if canary.model.contains(' ') {
            let problem = "'model' takes only a name: the default searches have to find it".into();
            return Err(Error::Patch { file: canary.file, problem });
        }
        searches.push((canary.name, canary.model));
    }
    let (mut results, mut are_all_found) = (Results::read(&root, "models")?, true);
    for (canary, arguments) in searches {
        let line = model(&program, &canary, &format!("{arguments} --for 5m"))?.pop();
        let row = line.as_ref().and_then(row);
        let name = if canary.is_empty() { arguments } else { format!("{canary}: {arguments}") };
        println!("{name}: {}", row.as_ref().map_or("NOT FOUND", |row| &row[0]));
        are_all_found &= row.is_some();
        if let Some(row) = row.filter(|_| is_recorded) {
            results.record(&name, row)?;
        }
    }
    Ok(are_all_found)
}

/// The lines of `quorate model`.
fn model(program: &Program, canary: &str, arguments: &str) -> Result<Vec<Value>, Error> {
    let arguments = format!("model {arguments} --format json");
    let arguments = Vec::from_iter(arguments.split_whitespace().map(str::to_owned));
    let (answer, wrong) = (program.run(canary, &arguments)?, Error::contract(&arguments));
    match answer.json_lines().map_err(&wrong)? {
        lines if lines.is_empty() => {
            Err(wrong(format!("answers nothing: {}", answer.stderr.trim())))
        }
        lines => Ok(lines),
    }
}

/// The violated properties, and the steps, states and milliseconds until then. `None` if all hold.
fn row(line: &Value) -> Option<Vec<String>> {
    let properties = line["properties"].as_array()?.iter();
    let violated = Vec::from_iter(properties.filter(|property| property["verdict"] == "violated"));
    let names = Vec::from_iter(violated.iter().filter_map(|property| property["name"].as_str()));
    // The path also has the initial state and the last one.
    let steps = violated.first()?["path"].as_array()?.len().saturating_sub(2);
    let states = &line[if line["walks"].is_null() { "unique_states" } else { "states" }];
    let ms = line["duration_ns"].as_u64()?.div_ceil(1_000_000);
    Some(vec![names.join(", "), steps.to_string(), states.to_string(), ms.to_string()])
}
