//! The ids and the home with which a container starts.

use quorate_image::resolve_user;

use crate::project::assert_refused;

const PASSWD: &str = "root:x:0:0::/root:/bin/sh\nbroken\n\napp:x:70:71::/srv:/bin/sh\n";
const GROUP: &str = "root:x:0:\nwheel:x:10:root,app\nssl:x:20:apps\n";

fn resolve(spec: &str, further: &[String]) -> Result<String, String> {
    let it = resolve_user(spec, further, PASSWD, GROUP).map_err(|it| it.to_string())?;
    Ok(format!("{}:{} {:?} {}", it.user, it.group, it.groups, it.home))
}

#[test]
fn users_are_resolved_by_name_or_id() {
    for (spec, expected) in [
        ("", "0:0 [0, 10] /root"),
        ("app", "70:71 [10, 71] /srv"),
        ("70", "70:71 [10, 71] /srv"),
        ("app:ssl", "70:20 [20] /srv"),
        ("5", "5:0 [0] /"),
        (":6", "0:6 [6] /root"),
    ] {
        assert_eq!(resolve(spec, &[]).unwrap(), expected);
    }
    assert_eq!(resolve("5:6", &["ssl".into(), "9".into()]).unwrap(), "5:6 [6, 9, 20] /");
}

#[test]
fn unknown_names_are_refused() {
    assert_refused(resolve("web", &[]), "/etc/passwd has no user \"web\"");
    assert_refused(resolve("app:web", &[]), "/etc/group has no group \"web\"");
    assert_refused(resolve("4294967295", &[]), "an id from 0 to");
}
