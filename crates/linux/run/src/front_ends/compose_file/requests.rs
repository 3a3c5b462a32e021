//! Reads `x-quorate.requests`.

use quorate_compose::{Entry, Node, Place, Problem, Project, Protocol, Service, Value};
use quorate_engine::Nanos;

use crate::cluster::require_known;
use crate::secret_files::{self, Kind};
use crate::workloads::requests::http::Url;
use crate::workloads::requests::{Mistake, Request, Requests, curl, har, shell};

pub(super) const KEYS: [&str; 7] = ["write", "read", "update", "delete", "login", "har", "ignore"];
/// Most workers look for their work more often than this.
const MIN_WAIT: Nanos = Nanos::from_secs(10);

/// `settle` is the longest that the file names.
pub(super) fn read(entry: &Entry, project: &Project, settle: Nanos) -> Result<Requests, Problem> {
    let Value::Map(entries) = &entry.node.value else {
        let remedy = "give `write` and `read` with curl commands, or `har` with a file";
        return Err(entry.place.problem("`requests` is no mapping", remedy));
    };
    let mut requests = Requests { wait: settle.max(MIN_WAIT), ..Requests::default() };
    for Entry { key, place, node } in entries {
        require_known("", "kind of request", key, &KEYS)
            .map_err(|misfit| place.problem(misfit.what, misfit.remedy))?;
        for (text, place) in texts(node, place)? {
            let commands = || commands(text, place, project);
            let changes = |make: fn(Request) -> Request| {
                let all = Vec::from_iter(commands()?.into_iter().map(make));
                all.iter().try_for_each(Request::check_as_change).map_err(|it| at(place, it))?;
                Ok::<_, Problem>(all)
            };
            match key.as_str() {
                "login" => requests.login.extend(commands()?),
                "write" => requests.write.extend(commands()?),
                "read" => requests.read.extend(commands()?),
                "update" => requests.update.extend(changes(Request::into_update)?),
                "delete" => requests.delete.extend(changes(|it| it)?),
                "har" => add_recording(&mut requests, text, place, project)?,
                _ => _ = requests.ignore.insert(text.to_owned()),
            }
        }
    }
    for (key, list) in [("write", &requests.write), ("read", &requests.read)] {
        if list.is_empty() {
            let remedy = match entry.node.get("har") {
                Some(_) => {
                    "record one that succeeds at a published port, by http and not https, or add it here"
                }
                None => "add a curl command under that key",
            };
            return Err(entry.place.problem(format!("`requests` has no `{key}`"), remedy));
        }
    }
    Ok(requests)
}

fn at(place: &Place, [what, remedy]: Mistake) -> Problem {
    place.problem(what, remedy)
}

/// A string, or those of a list.
fn texts<'a>(node: &'a Node, key: &'a Place) -> Result<Vec<(&'a str, &'a Place)>, Problem> {
    let text = |node: &'a Node, place: &'a Place| match &node.value {
        Value::String(text) => Ok((text.as_str(), place)),
        Value::Map(_) => Err(place.problem(
            "this is no string, since YAML takes its `: ` for a mapping",
            "write `|` here, and the text on the next line",
        )),
        _ => Err(place.problem("this is no string", "give one, or a list of strings")),
    };
    match &node.value {
        Value::List(items) => items.iter().map(|item| text(item, &item.place)).collect(),
        _ => Ok(vec![text(node, key)?]),
    }
}

fn commands(text: &str, place: &Place, project: &Project) -> Result<Vec<Request>, Problem> {
    let all = shell::commands(text).map_err(|it| at(place, it))?;
    if all.is_empty() {
        return Err(place.problem("this has no command", "give one of curl"));
    }
    let request = |(words, number): (&Vec<String>, usize)| {
        let which = if all.len() > 1 { format!("in command {number}, ") } else { String::new() };
        let problem = |[what, remedy]: Mistake| place.problem(format!("{which}{what}"), remedy);
        let request = curl::read(words, &project.directory).map_err(problem)?;
        // curl takes a body or headers from a file, if its name follows an `@`.
        for (_, name) in words.iter().filter_map(|word| word.split_once('@')) {
            secret_files::read(&project.directory, &project.directory.join(name), Kind::Text);
        }
        let url = Url::split(&request.url);
        if url.is_local() && !is_published(project, url.port()) {
            return Err(problem([
                format!("no service publishes the port {}", url.port()),
                "add it to the service's `ports`, or call the service by its name".to_owned(),
            ]));
        }
        Ok(Request { place: place.to_string(), ..request })
    };
    all.iter().zip(1..).map(request).collect()
}

fn add_recording(
    requests: &mut Requests,
    name: &str,
    place: &Place,
    project: &Project,
) -> Result<(), Problem> {
    let path = project.directory.join(name);
    let text = quorate_base::files::read_within(&path, har::MAX_MIB).map_err(|error| {
        let remedy = "name a HAR file, from the folder of the Compose file on";
        place.problem(format!("cannot read {name}: {error}"), remedy)
    })?;
    secret_files::read(&project.directory, &path, Kind::Har);
    let is_own = |url: &Url| match url.is_local() {
        true => is_published(project, url.port()),
        false => project.services.iter().any(|it| is_called(it, url.host())),
    };
    har::add_to(requests, &text, name, &is_own).map_err(|error| {
        let whole = Place::whole(name.as_ref());
        let place = Place { line: error.line() as u32, column: error.column() as u32, ..whole };
        let reason = error.to_string();
        let reason = reason.split(" at line ").next().unwrap_or_default();
        place.problem(format!("this is no HAR file: {reason}"), "save it again in the browser")
    })
}

fn is_published(project: &Project, port: u16) -> bool {
    let mut all = project.services.iter().flat_map(|it| &it.published);
    all.any(|it| it.target.protocol == Protocol::Tcp && it.numbers.contains(&port))
}

fn is_called(service: &Service, host: &str) -> bool {
    let aliases = service.networks.iter().flat_map(|it| &it.aliases);
    let mut names = aliases.chain(&service.container_name).chain([&service.name]);
    names.any(|name| name.eq_ignore_ascii_case(host))
}
