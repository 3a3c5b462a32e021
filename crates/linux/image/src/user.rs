//! Finds the ids with which a container starts, as Docker does.

use quorate_base::Error;

/// Docker refuses larger ids.
const MAX_ID: u32 = i32::MAX.unsigned_abs();

/// The user of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// Its id.
    pub user: u32,
    /// The id of its primary group.
    pub group: u32,
    /// Its supplementary groups in ascending order. The primary one is among them.
    pub groups: Vec<u32>,
    /// The default of `HOME`.
    pub home: String,
}

/// Resolves `user` or `user:group` by the texts of `/etc/passwd` and `/etc/group`. An empty user is
/// root. An id needs no line there. A user that is given a group loses its other groups.
///
/// # Errors
/// If a name has no line.
pub fn resolve_user(
    spec: &str,
    further_groups: &[String],
    passwd: &str,
    group: &str,
) -> Result<User, Error> {
    let accounts = records(passwd);
    let known_groups = records(group);
    let group_id = |name: &str| find(name, &known_groups, "group", "/etc/group").map(|it| it.0);
    let (user_name, group_name) = spec.split_once(':').unwrap_or((spec, ""));
    let user_name = if user_name.is_empty() { "0" } else { user_name };
    let (user, account) = find(user_name, &accounts, "user", "/etc/passwd")?;
    let primary = match group_name {
        "" => account.and_then(|it| it.field(PRIMARY_GROUP).parse().ok()).unwrap_or(0),
        name => group_id(name)?,
    };
    let mut groups = vec![primary];
    if let Some(account) = account.filter(|_| group_name.is_empty()) {
        let name = account.field(NAME);
        let own =
            known_groups.iter().filter(|it| it.field(MEMBERS).split(',').any(|it| it == name));
        groups.extend(own.map(|it| it.id));
    }
    for name in further_groups {
        groups.push(group_id(name)?);
    }
    groups.sort_unstable();
    groups.dedup();
    let home = account.map(|it| it.field(HOME)).filter(|it| !it.is_empty()).unwrap_or("/");
    Ok(User { user, group: primary, groups, home: home.to_owned() })
}

// The positions of fields, from passwd(5) and group(5).
const NAME: usize = 0;
const ID: usize = 2;
const PRIMARY_GROUP: usize = 3;
const MEMBERS: usize = 3;
const HOME: usize = 5;

struct Record<'a> {
    id: u32,
    line: &'a str,
}

impl Record<'_> {
    fn field(&self, position: usize) -> &str {
        self.line.split(':').nth(position).unwrap_or_default()
    }
}

fn records(text: &str) -> Vec<Record<'_>> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines
        .filter_map(|line| Some(Record { id: line.split(':').nth(ID)?.parse().ok()?, line }))
        .collect()
}

/// The id that a name or a number means, and its line.
fn find<'a>(
    name: &str,
    records: &'a [Record<'a>],
    kind: &str,
    file: &str,
) -> Result<(u32, Option<&'a Record<'a>>), Error> {
    if let Ok(id @ ..=MAX_ID) = name.parse() {
        return Ok((id, records.iter().find(|it| it.id == id)));
    }
    let record = records.iter().find(|it| it.field(NAME) == name).ok_or_else(|| {
        Error::with_remedy(
            format!("the container's {file} has no {kind} {name:?}"),
            format!("name one that it has, or give an id from 0 to {MAX_ID}"),
        )
    })?;
    Ok((record.id, Some(record)))
}
