//! Tests members that join and leave while the cluster serves clients.

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    MemberAddRequest, MemberListRequest, MemberPromoteRequest, MemberRemoveRequest,
    MemberUpdateRequest,
};
use quorate_server::client::{self, ClusterClient};
use quorate_server::{InitialCluster, InitialState, Options, RunError, Server, StartError, Url};
use tempfile::TempDir;
use tonic::Code;
use tonic::transport::Channel;

use crate::support::{self, Running, TEST_TIMEOUT, alone, free_urls, refusal, timing, until_ok};

/// The options of a member with this number, which knows the others as an operator would name them.
pub(crate) fn options(folder: &TempDir, own: usize, urls: &[Url], state: InitialState) -> Options {
    let members = urls.iter().enumerate().map(|(number, url)| format!("m{number}={url}"));
    let cluster: InitialCluster = members.collect::<Vec<_>>().join(",").parse().expect("a cluster");
    Options {
        name: format!("m{own}"),
        data_dir: folder.path().join(format!("m{own}")),
        listen_peer_urls: vec![urls[own].clone()],
        initial_cluster: cluster,
        initial_state: state,
        timing: timing(),
        ..alone(folder.path())
    }
}

pub(crate) fn members_of(server: &Running) -> ClusterClient<Channel> {
    let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
    ClusterClient::new(channel)
}

pub(crate) async fn add(server: &Running, url: &Url, is_learner: bool) -> u64 {
    let peer_ur_ls = vec![url.to_string()];
    let added = until_ok(|| {
        let (mut members, peer_ur_ls) = (members_of(server), peer_ur_ls.clone());
        async move { members.member_add(MemberAddRequest { peer_ur_ls, is_learner }).await }
    })
    .await;
    let added = added.into_inner();
    let member = added.member.expect("it says who was added");
    assert!(added.members.contains(&member) && member.is_learner == is_learner);
    member.id
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_grows_is_led_by_a_newcomer_and_shrinks_again() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(3);
    let mut first = Running::start(&options(&folder, 0, &urls[..1], InitialState::New)).await;
    first.is_ready().await;
    until_ok(|| {
        let mut client = first.client();
        async move { client.put(support::put("from", "the beginning")).await }
    })
    .await;

    let second = add(&first, &urls[1], false).await;
    let joins = options(&folder, 1, &urls[..2], InitialState::Existing);
    let mut second_server = Running::start(&joins).await;
    second_server.is_ready().await;
    assert_eq!((second_server.member_id, second_server.cluster_id), (second, first.cluster_id));

    let third = add(&first, &urls[2], true).await;
    let mut third_server =
        Running::start(&options(&folder, 2, &urls, InitialState::Existing)).await;
    third_server.is_ready().await;
    let mut learner = third_server.client();
    let read = learner.range(support::get("from")).await;
    let unsupported = "etcdserver: rpc not supported for learner".to_owned();
    assert_eq!(refusal(read), (Code::FailedPrecondition, unsupported));
    let ready = crate::http_client::get(&third_server.client_url, "/readyz").await.body;
    assert!(ready.contains("[-]non_learner failed") && !ready.contains("rpc not"), "{ready}");
    until_ok(|| {
        let mut members = members_of(&first);
        async move { members.member_promote(MemberPromoteRequest { id: third }).await }
    })
    .await;

    let mut removed = members_of(&second_server);
    let id = first.member_id;
    until_ok(|| {
        let mut members = removed.clone();
        async move { members.member_remove(MemberRemoveRequest { id }).await }
    })
    .await;
    let ended =
        tokio::time::timeout(TEST_TIMEOUT, first.ended()).await.expect("it is notified in time");
    assert!(matches!(ended, Err(RunError::Removed)), "{ended:?}");

    let read = until_ok(|| {
        let mut client = third_server.client();
        async move { client.range(support::get("from")).await }
    })
    .await;
    assert_eq!(read.kvs[0].value, "the beginning");
    let listed = until_ok(|| {
        let mut members = removed.clone();
        async move { members.member_list(MemberListRequest::default()).await }
    });
    let mut names: Vec<String> =
        listed.await.into_inner().members.into_iter().map(|member| member.name).collect();
    names.sort();
    assert_eq!(names, ["m1", "m2"]);

    // After it has joined, a member knows the others from its own disk.
    second_server.stop().await;
    let mut again = Running::start(&bare(&joins)).await;
    again.is_ready().await;
    assert_eq!(again.member_id, second);
    removed = members_of(&again);
    let update = MemberUpdateRequest { id: second, peer_ur_ls: vec![urls[2].to_string()] };
    let taken = "etcdserver: Peer URLs already exists".to_owned();
    assert_eq!(refusal(removed.member_update(update).await), (Code::FailedPrecondition, taken));
    again.stop().await;
    third_server.stop().await;
}

/// The options of a command that names only the member, its directory and where it listens.
fn bare(options: &Options) -> Options {
    Options {
        initial_cluster: InitialCluster::alone(&options.name, &options.listen_peer_urls),
        initial_state: InitialState::New,
        initial_cluster_token: "another".to_owned(),
        ..options.clone()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_know_themselves_and_each_other_from_their_data_directories() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(3);
    let founders = [0, 1, 2].map(|own| options(&folder, own, &urls, InitialState::New));
    // Without a quorum nothing gets into its log, and the directory names the others all the same.
    let first = Running::start(&founders[0]).await;
    let (member, cluster) = (first.member_id, first.cluster_id);
    first.stop().await;

    let starts = [bare(&founders[0]), founders[1].clone(), founders[2].clone()];
    for options in [starts, founders.each_ref().map(bare)] {
        let mut servers = Vec::new();
        for options in &options {
            servers.push(Running::start(options).await);
        }
        for server in &mut servers {
            server.is_ready().await;
            assert_eq!(server.cluster_id, cluster);
        }
        assert_eq!(servers[0].member_id, member);
        let mut expected: Vec<String> = urls.iter().map(Url::to_string).collect();
        expected.sort();
        // The first member may apply the others' announcements a moment after they are ready.
        let are_listed = async {
            loop {
                let mut client = members_of(&servers[0]);
                let listed = client.member_list(MemberListRequest::default()).await;
                let members = listed.map_or(Vec::new(), |listed| listed.into_inner().members);
                let mut listed: Vec<String> =
                    members.into_iter().flat_map(|member| member.peer_ur_ls).collect();
                listed.sort();
                if listed == expected {
                    break;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, are_listed)
            .await
            .expect("all URLs are as at the beginning");
        for server in servers {
            server.stop().await;
        }
    }

    let mixed_up = Options { data_dir: founders[0].data_dir.clone(), ..founders[1].clone() };
    let error = Server::start(&mixed_up).await.expect_err("it is another member's directory");
    assert!(matches!(error, StartError::OtherMember { .. }), "{error}");
    assert!(error.to_string().contains("the data of member 'm0', and 'm1' is another"), "{error}");
    let renamed = Options { name: "new".to_owned(), ..bare(&founders[0]) };
    Running::start(&renamed).await.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_was_not_added_cannot_join() {
    let folder = TempDir::new().expect("a folder");
    let urls = free_urls(2);
    let mut first = Running::start(&options(&folder, 0, &urls[..1], InitialState::New)).await;
    first.is_ready().await;
    let uninvited = Server::start(&options(&folder, 1, &urls, InitialState::Existing)).await;
    let error = uninvited.expect_err("nobody knows it");
    assert!(matches!(error, StartError::Join(_)), "{error}");
    assert!(error.remedy().expect("there is something to do").contains("member add"), "{error}");
    first.stop().await;
}
