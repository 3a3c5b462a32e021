//! Tests logins without a token of the members' own: signed tokens, and names in certificates.

use std::time::Duration;

use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserChangePasswordRequest,
    AuthUserGrantRoleRequest, AuthenticateRequest,
};
use quorate_server::client::{self, AuthClient};
use quorate_server::{LoginTokens, Server, SignedTokens};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use tempfile::TempDir;
use tonic::transport::Channel;
use tonic::{Code, Request};

use crate::support::{Running, TEST_TIMEOUT, alone, get, put, refusal};
use crate::tls_and_http::{Authority, channel, encrypted, files, write};

/// Adds `root`, who may do everything, and `ann`, who may do nothing, and enables auth.
pub(crate) async fn add_users(auth: &mut AuthClient<Channel>) {
    for name in ["root", "ann"] {
        let (name, password) = (name.to_owned(), "secret".to_owned());
        let user = AuthUserAddRequest { name, password, ..AuthUserAddRequest::default() };
        auth.user_add(user).await.expect("it is added");
    }
    // The role `root` already exists in a new store.
    let _ = auth.role_add(AuthRoleAddRequest { name: "root".into() }).await;
    let grant = AuthUserGrantRoleRequest { user: "root".into(), role: "root".into() };
    auth.user_grant_role(grant).await.expect("it is granted");
    auth.auth_enable(AuthEnableRequest {}).await.expect("it is on");
}

#[tokio::test]
async fn a_signed_token_is_good_at_once_and_until_the_password_changes() {
    let folder = TempDir::new().expect("a folder");
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("there is chance");
    let mut options = alone(folder.path());
    options.limits.login_tokens = LoginTokens::Signed(SignedTokens {
        method: "ES256".into(),
        private_key: Some(write(folder.path(), "private.pem", &key.serialize_pem())),
        public_key: Some(write(folder.path(), "public.pem", &key.public_key_pem())),
        ttl: Duration::from_secs(60),
    });
    let mut wrong = options.clone();
    let others = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).expect("there is chance");
    if let LoginTokens::Signed(tokens) = &mut wrong.limits.login_tokens {
        tokens.public_key = Some(write(folder.path(), "other.pem", &others.public_key_pem()));
    }
    let refused = Server::start(&wrong).await.expect_err("nobody could verify what it signs");
    assert!(refused.to_string().contains("other.pem"), "{refused}");
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let channel =
        client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("it is a URL");
    let mut auth = AuthClient::new(channel);
    add_users(&mut auth).await;
    let login = AuthenticateRequest { name: "root".into(), password: "secret".into() };
    let token = auth.authenticate(login).await.expect("root is in").into_inner().token;
    assert_eq!(token.split('.').count(), 3, "{token}");
    let with = |token: &str| {
        let mut request = Request::new(get("a"));
        request.metadata_mut().insert("authorization", token.parse().expect("it is ASCII"));
        request
    };
    let mut client = server.client();
    client.range_with(with(&token)).await.expect("root may read it");
    client.range_with(with(&format!("Bearer {token}"))).await.expect("it is the same token");
    let forged = format!("{}x", &token[..token.len() - 1]);
    let (_, refused) = refusal(client.range_with(with(&forged)).await);
    assert!(refused.contains("invalid auth token"), "{refused}");

    let change = AuthUserChangePasswordRequest {
        name: "root".into(),
        password: "other".into(),
        ..Default::default()
    };
    let mut change = Request::new(change);
    change.metadata_mut().insert("token", token.parse().expect("it is ASCII"));
    auth.user_change_password(change).await.expect("it is changed");
    let (_, refused) = refusal(client.range_with(with(&token)).await);
    assert!(refused.contains("invalid auth token"), "{refused}");
    server.stop().await;
}

#[tokio::test]
async fn a_certificates_name_is_a_login_and_a_forged_header_is_not() {
    let folder = TempDir::new().expect("a folder");
    let authority = Authority::new();
    let mut options = alone(folder.path());
    options.client_tls = files(folder.path(), &authority);
    options.listen_client_urls = vec![encrypted()];
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let url = server.client_url.clone();
    let connect =
        async |identity| channel(&url, &authority, Some(identity)).await.expect("it is trusted");
    let [root, ann, nobody] = ["root", "ann", "nobody"].map(|name| authority.sign_for(name));
    let root = connect(root).await;
    add_users(&mut AuthClient::new(root.clone())).await;
    let mut root = client::KvClient::new(root);
    root.put(put("a", "1")).await.expect("root may write");
    for user in [ann, nobody] {
        let mut client = client::KvClient::new(connect(user).await);
        assert_eq!(refusal(client.put(put("a", "2")).await).0, Code::PermissionDenied);
        // A client cannot forge the server's internal header.
        let mut forged = Request::new(put("a", "2"));
        let says = tonic::metadata::MetadataValue::from_bytes(b"0123456789abcdef\0\0root");
        forged.metadata_mut().insert_bin("quorate-vouched-bin", says);
        assert_eq!(refusal(client.put(forged).await).0, Code::PermissionDenied);
    }
    server.stop().await;
}
