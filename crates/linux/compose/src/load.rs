//! Chooses a project's files, variables, name and profiles, as the command `docker compose` does.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::files::{Context, absolute, clean, folder_of};
use crate::interpolate::{self, Variables};
use crate::long_forms::Scope;
use crate::model::Project;
use crate::problem::{Place, Result};
use crate::tree::Node;
use crate::{combine, env_file, keys, read};

/// Both in the order in which Docker prefers them.
const MAIN_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_FILES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Later files override earlier ones. A folder stands for the files that Docker reads in it,
    /// and an empty list for the current folder, or the nearest above it that has such files.
    pub files: Vec<PathBuf>,
    pub profiles: Vec<String>,
    /// In place of `.env`.
    pub env_files: Vec<PathBuf>,
    pub project_name: Option<String>,
    /// The variables of the process.
    pub environment: BTreeMap<String, String>,
}

pub fn load(options: &Options) -> Result<Project> {
    let mut context = Context::default();
    let (files, variables) = choose_files(options, &mut context)?;
    let (main, place) = &files[0];
    context.files.insert(0, absolute(main));
    let documents = combine::documents(&files, &mut context)?;
    let folder = folder_of(main);
    let mut variables = with_env_files(&variables, folder, options, &mut context)?;
    let env_files = chosen_env_files(options, folder, &context);
    let name = project_name(options, &documents, &variables, place, &mut context)?;
    variables.insert("COMPOSE_PROJECT_NAME".to_owned(), name.clone());
    let scope = Scope { folder, variables: &variables };
    let root = combine::combine(documents, scope, &[], &mut context)?;
    let profiles = match options.profiles.is_empty() {
        true => list(&variables, "COMPOSE_PROFILES", ","),
        false => options.profiles.clone(),
    };
    let docker_options = docker_options(&name, &files, &env_files, &profiles);
    let mut reader =
        read::Reader { root: &root, project: &name, variables: &variables, context: &mut context };
    let (services, disabled_services) = read::services(&mut reader, &profiles, place)?;
    let networks = read::networks(&mut reader, &services)?;
    let extension = keys::extension(&root, &mut context)?;
    let Context { files, mut warnings, .. } = context;
    warnings.sort_by(|one, other| (&one.place, &one.what).cmp(&(&other.place, &other.what)));
    warnings.dedup();
    let directory = absolute(folder);
    Ok(Project {
        name,
        directory,
        files,
        docker_options,
        services,
        disabled_services,
        networks,
        extension,
        warnings,
    })
}

fn docker_options(
    name: &str,
    files: &[(PathBuf, Place)],
    env_files: &[PathBuf],
    profiles: &[String],
) -> Vec<OsString> {
    let mut words = vec!["--project-name".into(), name.into()];
    words.extend(files.iter().flat_map(|(file, _)| ["--file".into(), absolute(file).into()]));
    words.extend(env_files.iter().flat_map(|file| ["--env-file".into(), absolute(file).into()]));
    words.extend(profiles.iter().flat_map(|profile| ["--profile".into(), profile.into()]));
    words
}

/// The files from which the project has its variables. Later ones override earlier ones.
fn chosen_env_files(options: &Options, main_folder: &Path, context: &Context) -> Vec<PathBuf> {
    let mut files = named_env_files(options);
    if files.is_empty() {
        // The `.env` of a folder may name Compose files in another, which has its own.
        let given = options.files.iter().rev().map(PathBuf::as_path);
        let folders = [main_folder, Path::new(".")].into_iter().chain(given);
        files.extend(folders.map(|folder| absolute(&folder.join(".env"))));
        files.retain(|file| context.files.contains(file));
        files.dedup();
    }
    files
}

fn named_env_files(options: &Options) -> Vec<PathBuf> {
    match options.env_files.is_empty() {
        true => list(&options.environment, "COMPOSE_ENV_FILES", ","),
        false => options.env_files.clone(),
    }
}

/// The folder's Compose file and its override file, as far as it has them.
pub fn default_files(folder: &Path) -> Vec<PathBuf> {
    let first =
        |names: [&str; 4]| names.iter().map(|name| folder.join(name)).find(|path| path.is_file());
    [MAIN_FILES, OVERRIDE_FILES].into_iter().map_while(first).collect()
}

/// At least one file, and the variables by which they were chosen.
fn choose_files(
    options: &Options,
    context: &mut Context,
) -> Result<(Vec<(PathBuf, Place)>, Variables)> {
    let current = [PathBuf::from(".")];
    let mut variables = options.environment.clone();
    let mut files = Vec::new();
    for path in if options.files.is_empty() { &current } else { &options.files[..] } {
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        variables = with_env_files(&variables, path, options, context)?;
        let separator = variables.get("COMPOSE_PATH_SEPARATOR").filter(|text| !text.is_empty());
        let named: Vec<PathBuf> =
            list(&variables, "COMPOSE_FILE", separator.map_or(":", |text| text));
        let here = [named.iter().map(|name| path.join(name)).collect(), default_files(path)];
        let whole_path = absolute(path);
        let above = whole_path.ancestors().filter(|_| options.files.is_empty()).map(default_files);
        let found =
            here.into_iter().chain(above).find(|files| !files.is_empty()).ok_or_else(|| {
                Place::whole(path).problem("this folder has no compose.yaml", "name a Compose file")
            })?;
        files.extend(found.iter().map(|file| clean(file)));
    }
    Ok((with_places(&files), variables))
}

fn with_env_files(
    variables: &Variables,
    folder: &Path,
    options: &Options,
    context: &mut Context,
) -> Result<Variables> {
    let files = named_env_files(options);
    let disable = options.environment.get("COMPOSE_DISABLE_ENV_FILE");
    if files.is_empty()
        && disable.is_some_and(|text| text == "1" || text.eq_ignore_ascii_case("true"))
    {
        return Ok(variables.clone());
    }
    env_file::project_variables(variables, &with_places(&files), folder, context)
}

fn with_places(files: &[PathBuf]) -> Vec<(PathBuf, Place)> {
    files.iter().map(|file| (file.clone(), Place::whole(file))).collect()
}

fn list<T: for<'a> From<&'a str>>(variables: &Variables, name: &str, separator: &str) -> Vec<T> {
    let items = variables.get(name).into_iter().flat_map(|text| text.split(separator));
    items.map(str::trim).filter(|item| !item.is_empty()).map(T::from).collect()
}

fn project_name(
    options: &Options,
    documents: &[Node],
    variables: &Variables,
    main: &Place,
    context: &mut Context,
) -> Result<String> {
    let given = options.project_name.as_ref().or(variables.get("COMPOSE_PROJECT_NAME"));
    if let Some(name) = given.filter(|name| !name.is_empty()) {
        if *name != normalized(name) {
            let remedy = "use small letters and digits, and after the first also `-` and `_`";
            return Err(main.problem(format!("`{name}` cannot be the name of a project"), remedy));
        }
        return Ok(name.clone());
    }
    let written = match documents.iter().rev().find_map(|document| document.get("name")) {
        Some(name) => interpolate::text(&name.text()?, &[variables], &name.place, context)?,
        None => String::new(),
    };
    let folder = absolute(folder_of(&main.file));
    let names = [
        normalized(&written),
        normalized(&folder.file_name().unwrap_or_default().to_string_lossy()),
    ];
    names.into_iter().find(|name| !name.is_empty()).ok_or_else(|| {
        main.problem("the project cannot be named after its folder", "add a top-level `name`")
    })
}

fn normalized(name: &str) -> String {
    let mut name = name.to_lowercase();
    name.retain(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    name.trim_start_matches(['-', '_']).to_owned()
}
