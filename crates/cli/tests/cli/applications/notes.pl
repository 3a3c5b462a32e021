# A service of notes, which keeps a log of its changes. `BUG` says what a restart does to that log.
use Socket;
my ($bug, $page_size) = ($ENV{BUG}, $ENV{PAGE_SIZE});
my (%text, %state, @audit, $last);

sub apply {
  my ($what, $id, $text) = @_;
  if ($what eq 'add') { ($text{$id}, $state{$id}, $last) = ($text, 'open', $id); push @audit, $id }
  $text{$id} = $text if $what eq 'set';
  delete $text{$id} if $what eq 'del';
}

sub change {
  syswrite(LOG, "\n@_;");
  syscall(74, fileno(LOG)) unless $bug eq 'no-sync';
  apply(@_);
}

open(LOG, '+>>', '/data/log');
syscall(162);
seek(LOG, 0, 0);
for (<LOG>) { apply($1, $2, $3) if /^(\w+) (\d+) ?([^;\0]*);/ && $bug ne "forget-$1" }
if ($last) {
  push @audit, $last if $bug eq 'audit-twice';
  $state{$last} = 'stuck' if $bug eq 'stuck';
  apply('add', $last + 1, $text{$last}) if $bug eq 'copy';
}

# A restart ends each session.
my $secret = 'secret' . int(rand(1e9)) . '000';
my $role = !$ENV{ROLES} ? '' : $last ? ',"role":"standby"' : ',"role":"primary"';
sub note { qq({"id":$_[0],"text":"$text{$_[0]}","state":"$state{$_[0]}"$role}) }

sub answer {
  my ($method, $path, $head, $body) = @_;
  my ($text) = $body =~ /"text": ?"([^"]*)"/;
  if ($path eq '/login') {
    return (401, '{}') unless $body =~ /sesame/;
    return (200, qq({"access_token":"$secret"}), "Set-Cookie: sid=$secret; Path=/\r\n");
  }
  my $is_known = $head =~ /Bearer $secret/ && $head =~ /sid=$secret/;
  return (401, '{"error":"log in"}') if $ENV{LOGIN} && !$is_known;
  my @ids = sort { $a <=> $b } keys %text;
  return (500, '{}') if $path eq '/broken';
  return (200, '{"notes":' . @ids . '}') if $path eq '/count';
  return (200, '[' . join(',', @audit) . ']') if $path eq '/audit';
  if ($method eq 'POST' && $path eq '/notes') {
    change('add', $last + 1, $text);
    return (201, $ENV{SILENT} ? '{}' : note($last));
  } elsif ($path =~ m{^/notes(\?page=(\d+))?$}) {
    @ids = splice(@ids, $page_size * (($2 || 1) - 1), $page_size) if $page_size;
    return (200, '[' . join(',', map { note($_) } @ids) . ']');
  }
  my ($id) = $path =~ m{^/notes/(\d+)$};
  return (404, '{}') unless exists $text{$id};
  change('set', $id, $text) if $method eq 'PUT';
  change('del', $id) if $method eq 'DELETE';
  return (200, $method eq 'DELETE' ? '{}' : note($id));
}

$SIG{PIPE} = 'IGNORE';
socket(PORT, AF_INET, SOCK_STREAM, 0);
setsockopt(PORT, SOL_SOCKET, SO_REUSEADDR, 1);
bind(PORT, sockaddr_in($ENV{PORT} || 80, INADDR_ANY));
listen(PORT, 64);
while (accept(my $link, PORT)) {
  setsockopt($link, SOL_SOCKET, SO_RCVTIMEO, pack('qq', 1, 0));
  my $head = do { local $/ = "\r\n\r\n"; <$link> };
  my ($length) = $head =~ /Content-Length: (\d+)/;
  next unless $head =~ /\r\n\r\n/ && read($link, my $body, $length) == $length;
  my ($status, $json, $more) = answer((split ' ', $head)[0, 1], $head, $body);
  my $chunks = sprintf("%x\r\n%s\r\n0\r\n\r\n", length $json, $json);
  syswrite($link, "HTTP/1.1 $status X\r\n${more}Transfer-Encoding: chunked\r\n\r\n$chunks");
}
