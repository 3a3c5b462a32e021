//! The HTTP server of `quorate steer`.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::net::{IpAddr, SocketAddr};

use quorate_base::Error;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_page::picture;
use serde_json::json;
use tiny_http::{Header, Method, Request, Response, Server};

use super::answer::{Answer, in_html, in_json};
use super::inspection;
use super::session::Session;

/// An edit has a few hundred bytes.
const MAX_BODY_BYTES: u64 = 64 << 10;

pub(super) fn serve(
    mut session: Session,
    address: SocketAddr,
    output: &Output,
) -> Result<Exit, Error> {
    let server = Server::http(address).map_err(|error| {
        let what = format!("cannot listen at {address}: {error}");
        Error::with_remedy(what, "choose another port, or leave it out for a free one")
    })?;
    let url = format!("http://{}", server.server_addr());
    match output.is_json() {
        true => output.json(&json!({ "url": url })),
        false => output.data(format_args!("open     {url}\nstop     with ^C")),
    }
    let header = |name: &str, value: &str| Header::from_bytes(name, value).expect("it is a header");
    for mut request in server.incoming_requests() {
        let response = if is_from_own_page(&request, address) {
            match answer(&mut request, &mut session) {
                Ok((kind, body)) => {
                    Response::from_data(body).with_header(header("Content-Type", kind))
                }
                Err(wrong) => Response::from_string(wrong).with_status_code(400),
            }
        } else {
            Response::from_string(format!("quorate answers only its own page: open {url}"))
                .with_status_code(403)
        };
        // The client may be gone.
        let _ = request.respond(response.with_header(header("X-Frame-Options", "DENY")));
    }
    Ok(Exit::Success)
}

/// A browser lets any site send requests to loopback, also by a name that the site resolves to it.
fn is_from_own_page(request: &Request, listens_at: SocketAddr) -> bool {
    let header = |name| {
        let found = request.headers().iter().find(|header| header.field.equiv(name));
        found.map(|header| header.value.as_str())
    };
    let host = header("Host").unwrap_or("localhost");
    let name = host.rsplit_once(':').filter(|_| !host.ends_with(']')).map_or(host, |it| it.0);
    let is_own_name =
        name == "localhost" || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    (is_own_name || !listens_at.ip().is_loopback())
        && header("Origin").is_none_or(|origin| origin.strip_prefix("http://") == Some(host))
        && header("Sec-Fetch-Site").is_none_or(|site| matches!(site, "same-origin" | "none"))
}

fn answer(request: &mut Request, session: &mut Session) -> Answer {
    let url = request.url().to_owned();
    let (path, query) = url.split_once('?').unwrap_or((&url, ""));
    let parameters = BTreeMap::from_iter(query.split('&').filter_map(|part| part.split_once('=')));
    let time = parameters.get("time").and_then(|time| time.parse().ok());
    match (request.method(), path) {
        // A page names planned faults by their places in the list that it shows.
        (Method::Post, "/edit")
            if parameters.get("version").is_some_and(|it| *it != session.version.to_string()) =>
        {
            Err("the run has changed since the page showed it, so nothing was done".to_owned())
        }
        (Method::Post, "/edit") => {
            let edit = serde_json::from_reader(request.as_reader().take(MAX_BODY_BYTES));
            session.edit(edit.map_err(|error| format!("this is no edit: {error}"))?, time)?;
            in_json(&session.shown())
        }
        // `view --serve` may listen at an address that others reach.
        (Method::Post, "/save")
            if !request.remote_addr().is_some_and(|it| it.ip().is_loopback()) =>
        {
            Err("only a browser on this machine may save a run".to_owned())
        }
        (Method::Post, "/save") => {
            let saved = session.save().map_err(|error| format!("cannot save the run: {error}"));
            let (repro, command) = saved?;
            in_json(&json!({ "repro": repro.display().to_string(), "command": command }))
        }
        (_, "/") => in_html(|page| {
            let (style, script) = (include_str!("steering.css"), include_str!("steering.js"));
            picture::write_scripted_page("quorate: steer a cluster", style, script, page)
        }),
        (_, "/picture") => {
            time.map_or(Ok(()), |time| session.look_at(time))?;
            in_json(&session.shown())
        }
        _ => inspection::answer(path, &parameters, session),
    }
}
