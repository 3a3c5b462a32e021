//! The clients reach a service's `ports` on `localhost`.

use quorate_testing::require;

use super::{RUN, assert_has, notes};
use crate::common::Workdir;
use crate::prerequisites::need_ptrace;

/// Answers on each of its ports with the number of that.
const SERVER: &str = r#"
use IO::Socket::INET;
if (!fork) {
  my $udp = IO::Socket::INET->new(LocalPort => 53, Proto => 'udp');
  $udp->send('53') while $udp->recv(my $query, 9);
}
my $port = fork ? 70 : 71;
my $tcp = IO::Socket::INET->new(LocalPort => $port, Listen => 9);
while (my $link = $tcp->accept) { print $link "$port\n" }
"#;

const PROBE: &str = r#"
tcp() { read -r own 2>/dev/null </dev/tcp/$1/$2 && echo -n "$own " || echo -n "- "; }
for port in 9000 9001 9002 9010 9011 9020 9021 9022 70; do
    echo -n "$port: "; tcp 127.0.0.1 $port; tcp ::1 $port
done 2>/dev/null
tcp 192.0.2.7 9003; tcp localhost 9003
exec 3<>/dev/udp/localhost/9053; echo >&3; head -c 2 <&3; echo
"#;

#[test]
fn addresses_ranges_and_protocols_are_those_of_docker() {
    require!(need_ptrace());
    let compose = "
services:
  one:
    command: perl /server.pl
    volumes: ['./server.pl:/server.pl:ro']
    ports:
      - 9000:70
      - 127.0.0.1:9001:70
      - {target: 71, published: 9002, host_ip: '::1'}
      - 192.0.2.7:9003:71
      - 0.0.0.0:9010-9011:70-71
      - 9053:53/udp
  many:
    extends: one
    scale: 2
    ports: !override ['9020-9022:71']
x-quorate: {length: 10ms, settle: 0s, faults: {}, control: skip, check: 'bash probe >/tmp/seen; diff /tmp/seen expected'}";
    let folder = Workdir::with("compose.yaml", compose);
    folder.write("server.pl", SERVER);
    folder.write("probe", PROBE);
    folder.write(
        "expected",
        "9000: 70 70 9001: 70 - 9002: - 71 9010: 70 - 9011: 71 - \
         9020: 71 71 9021: 71 71 9022: - - 70: - - 71 - 53\n",
    );
    folder.run(&format!("{RUN} --runs 1 --no-shrink --known-failure port*")).expect_code(0);
}

#[test]
fn calls_to_localhost_meet_the_faults_of_requests_and_follow_an_upgrade() {
    require!(need_ptrace());
    let requests = "requests:
  write: curl localhost:8080/notes -d '{\"text\":\"{unique}\"}'
  read: curl localhost:8080/notes";
    let folder = notes("", "lost_answer: {count: 3}", requests);
    let run = folder.run(&format!("{RUN} --runs 2")).expect_code(0);
    assert_has(&run, &["lost_answer", "requests succeeded"]);
    assert!(!run.stdout.contains(" 0 unconfirmed"), "{run}");

    let next = folder.read("compose.yaml").replace("8080:80'", "8080:81'");
    folder.write("next.yaml", &next.replace("environment: {", "environment: {PORT: 81"));
    let run = folder.run(&format!("{RUN} --runs 1 --upgrade-to next.yaml --out upgrade"));
    assert_has(&run.expect_code(0), &["completed in 1 of 1 run"]);
}
