use super::*;

const KEY: &str = "zq-made-up-55018273-key";
const ODD: &str = "pä\"ss <w/o>&'rd\\7";

fn knowing(variables: &[(&str, &str)]) -> Secrets {
    let mut secrets = Secrets::default();
    variables.iter().for_each(|(name, text)| secrets.add(name, None, text, is_secret(name, text)));
    secrets
}

#[test]
fn a_secret_is_known_by_its_name_or_its_looks() {
    let secrets = [
        ("PGPASSWORD", "hunter2"),
        ("npm_config__authToken", "swordfish"),
        ("SIGNING_KEY", "not-so-short"),
        ("DB_PASS", "81726354"),
        ("ANYTHING", KEY),
        ("SLACK_WEBHOOK_URL", "https://hooks.example/T1/B2"),
    ];
    secrets.iter().for_each(|(name, value)| assert!(is_secret(name, value), "{name}"));
    let others = [
        ("DEBUG", "1"),
        ("LANG", "C.UTF-8"),
        ("APP_ENV", "production"),
        ("SORT_KEY", "created_at"),
        ("TOKEN_URL", "http://auth:8000/token"),
        ("MAX_TOKEN", "10000000"),
        ("POSTGRES_PASSWORD", "postgres"),
        ("DB_PASSWORD", "message"),
        ("DB_PASSWORD_FILE", "/etc/app/password"),
        ("GIT_AUTHOR_NAME", "Ann Example"),
        ("TOOLCHAIN", "stable-x86_64-unknown-linux-gnu"),
        ("GITHUB_SHA", "0123456789abcdef0123456789abcdef01234567"),
    ];
    others.iter().for_each(|(name, value)| assert!(!is_secret(name, value), "{name}"));
}

#[test]
fn each_spelling_is_replaced_and_comes_back() {
    let secrets = knowing(&[("PASSWORD", ODD)]);
    let spellings = [
        (ODD, ""),
        (r#"pä\"ss <w/o>&'rd\\7"#, ":json"),
        (r#"p\u00e4\"ss <w/o>&'rd\\7"#, ":ascii"),
        (r#"pä\\\"ss <w/o>&'rd\\\\7"#, ":json:json"),
        (r#"pä"ss <w/o>&\'rd\\7"#, ":python"),
        (r"pä&quot;ss &lt;w/o&gt;&amp;&apos;rd\7", ":xml"),
        ("p%C3%A4%22ss%20%3Cw%2Fo%3E%26%27rd%5C7", ":url"),
        ("p%C3%A4%22ss+%3Cw%2Fo%3E%26%27rd%5C7", ":form"),
        ("cMOkInNzIDx3L28+JidyZFw3", ":base64"),
    ];
    for (spelling, steps) in spellings {
        let text = format!("sent {spelling} twice");
        let masked = secrets.mask(&text);
        assert_eq!(masked, format!("sent [secret:PASSWORD{steps}] twice"));
        assert_eq!(secrets.mask(&masked), masked);
        assert_eq!(secrets.reveal(&masked), text);
    }
}

#[test]
fn a_password_is_found_in_a_basic_login_of_any_user() {
    let secrets = knowing(&[("PASSWORD", KEY)]);
    for user in ["al", "ann", "anna"] {
        let header = spellings::apply("base64", &format!("{user}:{KEY}")).unwrap();
        let masked = secrets.hide(&header, "");
        assert!(masked.len() <= user.len() * 4 / 3 + 6, "{masked}");
    }
}

#[test]
fn a_piece_counts_only_beside_the_mark_of_a_cut() {
    let secrets = knowing(&[("API_KEY", KEY)]);
    let texts = [
        ("zq-made-up-5… more", "*… more"),
        ("…55018273-key'", "…*'"),
        ("'zq-made...273-key'", "'*...*'"),
        ("'zq-made[9 chars]273-key'", "'*[9 chars]*'"),
        ("…made-up-550…", "…*…"),
        ("a made-up-5 zq-made key…", "a made-up-5 zq-made key…"),
    ];
    for (text, hidden) in texts {
        assert_eq!(secrets.hide(text, "*"), hidden);
        assert_eq!(secrets.reveal(&secrets.mask(text)), text);
    }
}

#[test]
fn a_secret_within_a_value_is_found_by_itself() {
    let line = "MIIBVQIBADANBgkqhkiG9w0BAQEFAASC";
    let pem = format!("-----BEGIN KEY-----\n{line}\n-----END KEY-----\n");
    let secrets = knowing(&[
        ("DATABASE_URL", "postgres://app:tr0ub4dor@db/shop"),
        ("JAVA_OPTS", "-Xmx1g -Ddb.password=swordfish"),
        ("PRIVATE_KEY", &pem),
    ]);
    let text = format!("postgres://app:tr0ub4dor@db -Xmx1g swordfish swordfishes {line}");
    assert_eq!(secrets.hide(&text, "*"), "postgres://app:*@db -Xmx1g * swordfishes *");
    assert_eq!(secrets.reveal(&secrets.mask(&text)), text);
}

#[test]
fn a_text_names_its_secrets_in_many_ways() {
    let text = r#"
        API_KEY = "one two 1"
        DB_PASSWORD: ${X:-second2}
        OTHER_PASSWORD: ${PW:?not-set-yet}
        curl -u ann:third33 -H 'Authorization: Bearer fourth4' -d '{"password":"fifth55"}'
        serve --token sixth66 --password-file secrets.txt # the password changed
        PASSPHRASE: the seventh # as YAML has it
        curl --data-urlencode 'password=the eighth' localhost
        image: app@sha256:0123456789abcdef0123456789abcdef
    "#;
    let values = Vec::from_iter(assignments(text).into_iter().map(|(_, value)| value));
    assert_eq!(
        values.join("|"),
        "one two 1|second2|third33|fourth4|fifth55|sixth66|the seventh|the eighth"
    );
}

#[test]
fn a_variable_stands_in_for_a_file_that_is_gone() {
    let mut first = Secrets::default();
    first.add("API_KEY", Some("conf/app.env"), KEY, true);
    let masked = first.mask(KEY);
    assert_eq!(masked, "[secret:API_KEY@conf/app.env]");
    assert_eq!(knowing(&[("API_KEY", "other")]).reveal(&masked), "other");
    assert_eq!(knowing(&[("API_KEY", "")]).reveal(&masked), masked);
}

#[test]
fn only_plans_have_stored_values_and_lack_plain_ones() {
    let mut secrets = knowing(&[("API_KEY", KEY), ("TENANT", "acme-north"), ("DEBUG", "1")]);
    secrets.refer_in_plans(|_| true);
    secrets.store_in_plans(KEY);
    let text = format!("{KEY} acme-north 1");
    assert_eq!(secrets.mask_in_plan(&text), format!("{KEY} [secret:TENANT] 1"));
    assert_eq!(secrets.mask(&text), "[secret:API_KEY] acme-north 1");
}
