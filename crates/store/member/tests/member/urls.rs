//! A URL keeps its spelling, and is compared by what it stands for.

use std::path::Path;

use quorate_member::Error;
use quorate_member::calls::urls::Url;

fn urls(text: &str) -> Vec<Url> {
    text.split(',').map(|url| url.parse().expect("a URL")).collect()
}

#[test]
fn urls_are_the_same_exactly_if_they_spell_one_address() {
    let groups = [
        "http://127.0.0.1:1,HTTP://LocalHost:01,http://[::ffff:127.0.0.1]:1,http://localhost.:1",
        "https://127.0.0.1:1,https://[::FFFF:7f00:1]:1",
        "http://127.0.0.1:2",
        "http://[::1]:1,http://[0:0:0:0:0:0:0:1]:1,http://[::0001]:1",
        "http://[2001:db8::a]:1,http://[2001:0DB8:0::A]:1",
        "http://0.0.0.0:1,http://[::]:1,http://[0::0]:1",
        "http://one.example:1,http://One.EXAMPLE.:1",
        "unix:///run/one,unix:/run/one,UNIX:///run//./one",
        "unix:///run/One",
    ];
    for (one, other) in groups.iter().flat_map(|one| groups.map(|other| (*one, other))) {
        for url in urls(one) {
            assert!(urls(other).iter().all(|it| it.is_same(&url) == (one == other)), "{url}");
        }
    }
}

#[test]
fn urls_are_read_as_they_are_written() {
    for (text, host, path) in [
        ("http://127.0.0.1:2379", "127.0.0.1", None),
        ("http://[::1]:80", "::1", None),
        ("https://node-1.example:2380", "node-1.example", None),
        ("unix:///run/one.sock", "localhost", Some("/run/one.sock")),
        ("unix:/run/one.sock", "localhost", Some("/run/one.sock")),
        ("unixs://one.example:1", "one.example", Some("one.example:1")),
    ] {
        let url: Url = format!(" {text}\n").parse().expect("a URL");
        assert_eq!(url.to_string(), text);
        assert_eq!((url.host(), url.path()), (host, path.map(Path::new)), "{text}");
    }
    for text in [
        "127.0.0.1:2379",
        "http://127.0.0.1",
        "http://127.0.0.1:2379/",
        "http://:2379",
        "http://a b:2379",
        "http://::1:2379",
        "http:one:2379",
        "unix://",
    ] {
        assert_eq!(text.parse::<Url>(), Err(Error::BadUrls), "{text}");
    }
}
