//! Tests a cluster of three members over loopback.

use std::path::Path;

use quorate_server::{Options, Url};
use tempfile::TempDir;

use crate::support::{self, Client, Running, alone, free_urls, timing, until_ok};

const NAMES: [&str; 3] = ["one", "two", "three"];

fn three(folder: &TempDir) -> Vec<Options> {
    members(folder.path(), NAMES.len())
}

/// Options for founding members, each with a directory below this folder.
pub(crate) fn members(folder: &Path, count: usize) -> Vec<Options> {
    at(folder, free_urls(count))
}

/// The same options for members that use TLS with each other.
pub(crate) fn encrypted_members(folder: &Path, count: usize) -> Vec<Options> {
    let encrypted = |url: Url| url.to_string().replace("http:", "https:").parse();
    let urls = free_urls(count).into_iter().map(encrypted);
    at(folder, urls.collect::<Result<_, _>>().expect("these are URLs"))
}

pub(crate) fn at(folder: &Path, urls: Vec<Url>) -> Vec<Options> {
    let names = [&NAMES[..], &["four"]].concat();
    let cluster: Vec<_> =
        names.iter().zip(&urls).map(|(name, url)| format!("{name}={url}")).collect();
    let cluster = cluster.join(",").parse().expect("a cluster");
    names
        .iter()
        .zip(urls)
        .map(|(name, url)| Options {
            name: (*name).to_owned(),
            data_dir: folder.join(name),
            listen_peer_urls: vec![url],
            initial_cluster: Clone::clone(&cluster),
            timing: timing(),
            ..alone(folder)
        })
        .collect()
}

async fn put(client: &Client, key: &str, value: &str) {
    until_ok(|| {
        let mut client = client.clone();
        async move { client.put(support::put(key, value)).await }
    })
    .await;
}

async fn get(client: &Client, key: &str) -> Vec<u8> {
    let response = until_ok(|| {
        let mut client = client.clone();
        async move { client.range(support::get(key)).await }
    })
    .await;
    response.kvs.first().map(|kv| kv.value.to_vec()).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_member_takes_writes_and_two_of_three_go_on() {
    let folder = TempDir::new().expect("a folder");
    let options = three(&folder);
    let mut servers = Vec::new();
    for options in &options {
        servers.push(Running::start(options).await);
    }
    assert!(servers.iter().all(|server| server.cluster_id == servers[0].cluster_id));
    let mut clients: Vec<_> = servers.iter().map(Running::client).collect();

    // At least two of the three are not the leader.
    for (client, name) in clients.iter().zip(NAMES) {
        put(client, name, "written").await;
    }
    for client in &clients {
        for name in NAMES {
            assert_eq!(get(client, name).await, b"written");
        }
    }

    for lost in 0..NAMES.len() {
        servers.remove(lost).stop().await;
        let others = (0..NAMES.len()).filter(|member| *member != lost);
        for member in others {
            let value = format!("without {lost}, through {member}");
            put(&clients[member], "last", &value).await;
            assert_eq!(get(&clients[member], "last").await, value.as_bytes());
        }
        let server = Running::start(&options[lost]).await;
        // The restarted member has a new client port.
        clients[lost] = server.client();
        servers.insert(lost, server);
        assert_eq!(get(&clients[lost], "last").await, get(&clients[(lost + 1) % 3], "last").await);
    }

    let mut seen = Vec::new();
    for client in &mut clients {
        seen.push(client.range(support::all()).await.expect("there is a leader").kvs);
    }
    assert_eq!(seen[0].len(), 4);
    assert!(seen.iter().all(|kvs| *kvs == seen[0]), "{seen:#?}");
    for server in servers {
        server.stop().await;
    }
}
