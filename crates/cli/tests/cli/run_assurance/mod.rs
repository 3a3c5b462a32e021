//! What a campaign of `quorate run` has to show for its pass.

mod answers;
mod control;
mod doubts;
mod panics;

use crate::common::{Run, Workdir};

/// Serves HTTP on port 80. It answers each request with what `answer` returns for its path.
const SERVE: &str = r#"
use Socket;
sub serve {
  socket(PORT, AF_INET, SOCK_STREAM, 0); setsockopt(PORT, SOL_SOCKET, SO_REUSEADDR, 1);
  bind(PORT, sockaddr_in(80, INADDR_ANY)); listen(PORT, 9); syswrite(STDOUT, "up\n");
  while (accept(LINK, PORT)) {
    my (undef, $path) = split(' ', <LINK>); <LINK>;
    syswrite(LINK, "HTTP/1.1 " . answer($path) . " X\nContent-Length: 0\n\n"); close(LINK);
  }
}
1
"#;

/// Prints the status of `HOST PORT PATH`, and tolerates any error.
const GET: &str = r#"
(exec 3<>/dev/tcp/$1/$2 && printf "GET $3 HTTP/1.1\n\n" >&3 && read _ status _ <&3 && echo $status) 2>/dev/null
true
"#;

fn add_http_scripts(folder: &Workdir) {
    folder.write("serve.pl", SERVE);
    folder.write("get", GET);
}

/// The statements of a campaign with `--format json` about a condition, each after its standing.
fn assurance(run: &Run, condition: &str) -> Vec<String> {
    let summary = run.json_lines().pop().expect("there is a summary");
    let all = summary["assurance"].as_array().into_iter().flatten();
    let text = |value: &serde_json::Value| value.as_str().expect("it is a string").to_owned();
    all.filter(|it| it["condition"] == condition)
        .map(|it| format!("{}: {}", text(&it["standing"]), text(&it["text"])))
        .collect()
}

#[track_caller]
fn assert_claim(run: &Run, condition: &str, beginning: &str) {
    let found = assurance(run, condition);
    assert!(found.iter().any(|it| it.starts_with(beginning)), "{found:#?}\n{run}");
}
