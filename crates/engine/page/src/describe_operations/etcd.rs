//! Describes etcd's requests, with all their options, and its responses.

use quorate_base::counts::first_of;
use quorate_history::{
    AuthChange, Compare, CompareTarget, Data, EtcdOp, EtcdResponse, EtcdResult, KeyValue, Range,
    Relation, Txn, WatchEventKind, WatchResponse,
};

use super::shorten_values::short;

/// An answer lists at most this many keys or events, and counts the others.
const MAX_LISTED: usize = 3;

pub(crate) fn request(op: &EtcdOp) -> String {
    match op {
        EtcdOp::Put(put) => with_options(
            format!("put {} = {}", data(&put.key), data(&put.value)),
            [
                put.lease.map(|lease| format!("lease {lease}")),
                flag(put.ignore_value, "ignore_value"),
                flag(put.ignore_lease, "ignore_lease"),
                flag(put.prev_kv, "prev_kv"),
            ],
        ),
        EtcdOp::Range(requested) => range(requested),
        EtcdOp::DeleteRange(delete) => with_options(
            format!("delete {}", keys(&delete.key, delete.range_end.as_ref())),
            [flag(delete.prev_kv, "prev_kv")],
        ),
        EtcdOp::Txn(requested) => txn(requested),
        EtcdOp::Compact { at } => format!("compact at revision {at}"),
        EtcdOp::Alarm { action, member, alarm } => with_options(
            format!("{action:?} alarm").to_lowercase(),
            [
                alarm.map(|alarm| format!("{alarm:?}").to_uppercase()),
                member.map(|member| format!("member {member}")),
            ],
        ),
        EtcdOp::LeaseGrant { id, ttl } => format!("grant lease {id} for {ttl} s"),
        EtcdOp::LeaseRevoke { id } => format!("revoke lease {id}"),
        EtcdOp::LeaseKeepAlive { id } => format!("renew lease {id}"),
        EtcdOp::LeaseTimeToLive { id } => format!("get the time left of lease {id}"),
        EtcdOp::Watch(watch) => with_options(
            format!("watch {}", keys(&watch.key, watch.range_end.as_ref())),
            [
                watch.start.map(|start| format!("from revision {start}")),
                flag(watch.prev_kv, "prev_kv"),
                flag(watch.progress, "progress"),
                flag(watch.fragment, "fragment"),
                (!watch.filters.is_empty()).then(|| format!("{:?}", watch.filters)),
            ],
        ),
        EtcdOp::Lock { name, lease } => format!("lock {} with lease {lease}", data(name)),
        EtcdOp::Unlock { key } => format!("unlock {}", data(key)),
        EtcdOp::Authenticate { name } => format!("log in as {}", word(name)),
        EtcdOp::Auth(change) => auth(change),
    }
}

fn range(range: &Range) -> String {
    let bound = |name: &str, bound: Option<_>| bound.map(|revision| format!("{name} {revision}"));
    with_options(
        format!("get {}", keys(&range.key, range.range_end.as_ref())),
        [
            bound("at revision", range.at),
            (range.limit > 0).then(|| format!("limit {}", range.limit)),
            range
                .sort
                .as_ref()
                .map(|it| format!("{:?} by {:?}", it.order, it.target).to_lowercase()),
            bound("mod ≥", range.min_mod),
            bound("mod ≤", range.max_mod),
            bound("create ≥", range.min_create),
            bound("create ≤", range.max_create),
            flag(range.serializable, "serializable"),
            flag(range.count_only, "count_only"),
            flag(range.keys_only, "keys_only"),
        ],
    )
}

fn txn(txn: &Txn) -> String {
    let branch = |ops: &[EtcdOp]| {
        let all = ops.iter().map(|op| match op {
            EtcdOp::Txn(_) => format!("{{{}}}", request(op)),
            _ => request(op),
        });
        if ops.is_empty() { "nothing".to_owned() } else { all.collect::<Vec<_>>().join(", ") }
    };
    let compared: Vec<String> = txn.compare.iter().map(compare).collect();
    let (then, compared) = (branch(&txn.then), compared.join(" and "));
    match (txn.compare.is_empty(), txn.or_else.is_empty()) {
        (true, true) => format!("txn {then}"),
        (true, false) => format!("{then} if true, else {}", branch(&txn.or_else)),
        (false, true) => format!("{then} if {compared}"),
        (false, false) => format!("{then} if {compared}, else {}", branch(&txn.or_else)),
    }
}

fn compare(compare: &Compare) -> String {
    let (target, value) = match &compare.target {
        CompareTarget::Version(version) => ("version", version.to_string()),
        CompareTarget::Create(revision) => ("create", revision.to_string()),
        CompareTarget::Mod(revision) => ("mod", revision.to_string()),
        CompareTarget::Value(value) => ("value", data(value)),
        CompareTarget::Lease(lease) => ("lease", lease.to_string()),
    };
    let relation = match compare.op {
        Relation::Equal => "=",
        Relation::NotEqual => "≠",
        Relation::Less => "<",
        Relation::Greater => ">",
    };
    format!("{target}({}) {relation} {value}", keys(&compare.key, compare.range_end.as_ref()))
}

fn auth(change: &AuthChange) -> String {
    match change {
        AuthChange::Enable => "enable authentication".to_owned(),
        AuthChange::Disable => "disable authentication".to_owned(),
        AuthChange::UserAdd { name } => format!("add user {}", word(name)),
        AuthChange::UserDelete { name } => format!("delete user {}", word(name)),
        AuthChange::UserChangePassword { name } => format!("change the password of {}", word(name)),
        AuthChange::UserGrantRole { name, role } => {
            format!("grant role {} to {}", word(role), word(name))
        }
        AuthChange::UserRevokeRole { name, role } => {
            format!("revoke role {} from {}", word(role), word(name))
        }
        AuthChange::RoleAdd { role } => format!("add role {}", word(role)),
        AuthChange::RoleDelete { role } => format!("delete role {}", word(role)),
        AuthChange::RoleGrantPermission { role, allows, key, range_end } => {
            let allows = format!("{allows:?}").to_lowercase();
            format!("permit role {} to {allows} {}", word(role), keys(key, range_end.as_ref()))
        }
        AuthChange::RoleRevokePermission { role, key, range_end } => {
            format!("revoke {} from role {}", keys(key, range_end.as_ref()), word(role))
        }
    }
}

pub(crate) fn answer(result: &EtcdResult) -> String {
    let text = response(&result.response);
    result.revision.map_or(text.clone(), |revision| format!("{text} at revision {revision}"))
}

fn response(answer: &EtcdResponse) -> String {
    match answer {
        EtcdResponse::Put(put) => match &put.prev_kv {
            Some(Some(before)) => format!("ok (it was {})", pair(before)),
            _ => "ok".to_owned(),
        },
        EtcdResponse::Range(range) => match (range.kvs.as_deref(), range.count) {
            (Some(kvs @ [_, ..]), _) => first_of(MAX_LISTED, kvs.iter().map(pair)),
            (_, Some(count @ 1..)) => format!("count {count}"),
            _ => "no key".to_owned(),
        },
        EtcdResponse::DeleteRange(delete) => {
            delete.deleted.map_or_else(|| "ok".to_owned(), |count| format!("{count} deleted"))
        }
        EtcdResponse::Txn(txn) => {
            let branch = if txn.succeeded == Some(false) { "else" } else { "then" };
            let responses = txn.responses.iter().flatten().map(response);
            format!("{branch} {{{}}}", first_of(MAX_LISTED, responses))
        }
        EtcdResponse::Lease(lease) => match lease.id.zip(lease.ttl) {
            Some((id, ttl)) => format!("lease {id} has {ttl} s"),
            None => "ok".to_owned(),
        },
        EtcdResponse::Lock(lock) => {
            lock.key.as_ref().map_or_else(|| "ok".to_owned(), |key| data(key))
        }
        EtcdResponse::Done {} => "ok".to_owned(),
    }
}

pub(crate) fn watch_response(response: &WatchResponse) -> String {
    let events = response.events.iter().map(|event| {
        let at = event.kv.modified.map_or_else(String::new, |at| format!(" at revision {at}"));
        match event.kind {
            WatchEventKind::Put => format!("put {}{at}", pair(&event.kv)),
            WatchEventKind::Delete => format!("delete {}{at}", data(&event.kv.key)),
        }
    });
    let events = first_of(MAX_LISTED, events);
    match (response.compact_revision, response.revision) {
        (Some(compacted), _) => format!("compacted at revision {compacted}"),
        (None, Some(revision)) if events.is_empty() => {
            format!("no event up to revision {revision}")
        }
        _ => events,
    }
}

fn pair(kv: &KeyValue) -> String {
    let key = data(&kv.key);
    kv.value.as_ref().map_or(key.clone(), |value| format!("{key} = {}", data(value)))
}

/// Describes one key, or a half-open range.
fn keys(key: &Data, range_end: Option<&Data>) -> String {
    match range_end {
        None => data(key),
        Some(end) if end[..] == [0] => format!("[{}, ∞)", data(key)),
        Some(end) => format!("[{}, {})", data(key), data(end)),
    }
}

/// Bytes as they are if they look like a word, and else in quotation marks.
pub(crate) fn data(bytes: &[u8]) -> String {
    let zeros = bytes.iter().rev().take_while(|byte| **byte == 0).count();
    if zeros > 3 {
        return format!("{}+{zeros} zeros", data(&bytes[..bytes.len() - zeros]));
    }
    let is_plain = |letter: char| letter.is_alphanumeric() || "/-_.:".contains(letter);
    match str::from_utf8(bytes) {
        Ok(text) if !text.is_empty() && text.chars().all(is_plain) => short(text),
        Ok(text) => format!("{:?}", short(text)),
        Err(_) => format!("\"{}\"", short(&bytes.escape_ascii().to_string())),
    }
}

fn word(name: &str) -> String {
    data(name.as_bytes())
}

fn flag(is_set: bool, name: &str) -> Option<String> {
    is_set.then(|| name.to_owned())
}

fn with_options(text: String, options: impl IntoIterator<Item = Option<String>>) -> String {
    let options: Vec<String> = options.into_iter().flatten().collect();
    if options.is_empty() { text } else { format!("{text} ({})", options.join(", ")) }
}

#[cfg(test)]
mod tests {
    use quorate_history::{EventKind, History, Step};

    use crate::Wording;

    /// The request and the answer of an operation, from their lines in a history.
    fn words(op: &str, result: &str) -> Vec<String> {
        let text = format!(
            r#"{{"format":"quorate-history","version":1,"model":"etcd","source":{{}}}}
{{"time":1,"client":1,"id":1,"type":"invoke","op":{op}}}
{{"time":2,"client":1,"id":1,"type":"ok","result":{result}}}"#
        );
        let history = History::read(text.as_bytes()).expect("it is a history");
        let words = history.events().iter().map(|event| match &event.kind {
            EventKind::Operation { step: Step::Invoke(op), .. } => Wording::Plain.request(op),
            EventKind::Operation { step: Step::Ok(result), .. } => Wording::Plain.answer(result),
            other => panic!("{other:?}"),
        });
        words.collect()
    }

    #[test]
    fn a_request_reads_with_all_that_the_client_sent() {
        let txn = r#"{"f":"txn","compare":[{"key":"k1","target":"version","op":">","value":2}],
            "then":[{"f":"put","key":"k1","value":"v7","lease":5}],"else":[{"f":"range","key":"k1"}]}"#;
        let answer =
            r#"{"revision":9,"succeeded":false,"responses":[{"kvs":[{"key":"k1","value":"v3"}]}]}"#;
        assert_eq!(
            words(&txn.replace('\n', ""), answer),
            [
                "put k1 = v7 (lease 5) if version(k1) > 2, else get k1",
                "else {k1 = v3} at revision 9"
            ]
        );
        let range =
            r#"{"f":"range","key":"a b","range_end":"\u0000","limit":2,"serializable":true}"#;
        assert_eq!(
            words(range, r#"{"revision":3,"kvs":[]}"#),
            [r#"get ["a b", ∞) (limit 2, serializable)"#, "no key at revision 3"]
        );
    }
}
