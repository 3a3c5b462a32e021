//! Tests that an address means the same in each of its spellings.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};

use quorate_proto::etcdserverpb::{MemberAddRequest, MemberUpdateRequest};
use quorate_server::{InitialState, Options, Url};
use tempfile::TempDir;

use crate::membership::{add, members_of, options};
use crate::support::{Running, alone, free_urls};

fn port(url: &Url) -> u16 {
    url.to_string().rsplit(':').next().and_then(|port| port.parse().ok()).expect("a port")
}

/// Other spellings of a URL with an IPv4 address.
fn spellings(url: &Url) -> [String; 2] {
    let ip = url.ip().expect("an address");
    let port = port(url);
    [format!("HTTP://{ip}:0{port}"), format!("http://[::FFFF:{ip}]:{port}")]
}

#[tokio::test]
async fn a_member_joins_by_any_spelling_and_no_other_can_take_its_address() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(2);
    let mut first = Running::start(&options(&folder, 0, &urls[..1], InitialState::New)).await;
    first.is_ready().await;
    let id = add(&first, &urls[1], true).await;
    let taken = "etcdserver: Peer URLs already exists";
    let invalid = ("http://::1:1".to_owned(), "etcdserver: given member URLs are invalid");
    for (url, why) in spellings(&urls[0]).map(|url| (url, taken)).into_iter().chain([invalid]) {
        let request = MemberAddRequest { peer_ur_ls: vec![url.clone()], is_learner: true };
        let refused = members_of(&first).member_add(request).await.expect_err(&url);
        assert_eq!(refused.message(), why, "{url}");
        let request = MemberUpdateRequest { id, peer_ur_ls: vec![url.clone()] };
        let refused = members_of(&first).member_update(request).await.expect_err(&url);
        assert_eq!(refused.message(), why, "{url}");
    }
    let mapped = Vec::from_iter(urls.iter().map(|url| spellings(url)[1].parse().expect("a URL")));
    let mut second = Running::start(&options(&folder, 1, &mapped, InitialState::Existing)).await;
    second.is_ready().await;
    assert_eq!(second.member_id, id);
    second.stop().await;
    first.stop().await;
}

#[tokio::test]
async fn either_wildcard_listens_at_the_addresses_of_both_families() {
    let mut loopbacks = vec![IpAddr::from(Ipv4Addr::LOCALHOST), Ipv6Addr::LOCALHOST.into()];
    loopbacks.retain(|ip| TcpListener::bind((*ip, 0)).is_ok());
    for wildcard in ["0.0.0.0", "[::]"] {
        let folder = TempDir::new().expect("a folder");
        let listen_client_urls = vec![format!("http://{wildcard}:0").parse().expect("a URL")];
        let server = Running::start(&Options { listen_client_urls, ..alone(folder.path()) }).await;
        let port = port(&server.client_url);
        assert_eq!(server.client_url.to_string(), format!("http://{wildcard}:{port}"));
        for ip in &loopbacks {
            assert!(TcpStream::connect((*ip, port)).is_ok(), "{ip} at {wildcard}");
        }
        server.stop().await;
    }
}
