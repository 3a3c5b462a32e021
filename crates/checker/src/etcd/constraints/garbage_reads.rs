//! Finds garbage reads: values that no operation had begun to put. Such an answer is wrong
//! whichever operations made the revisions, so this check can refute a history on which the search
//! reached its limit.

use std::collections::BTreeMap;

use quorate_history::{Data, EtcdResponse, KeyValue};

use crate::etcd::prepare::indexed_history::{IndexedHistory, Item};
use crate::etcd::report::findings::{Finding, RevisionFault};

/// # Errors
/// An answer that shows such a value.
pub(crate) fn check<'a>(history: &IndexedHistory<'a>) -> Result<(), Box<Finding<'a>>> {
    // By key and value, the earliest invocation of such a put.
    let mut put_from: BTreeMap<(&Data, &Data), u64> = BTreeMap::new();
    for item in &history.items {
        item.call.puts(&mut |rank, put| {
            let from =
                put_from.entry((history.keys[rank as usize], &put.value)).or_insert(u64::MAX);
            *from = item.invoked.min(*from);
        });
    }
    let is_unwritten = |item: &Item<'_>, kv: &KeyValue| {
        // The puts of the initial snapshot's values are not in this window.
        let modified = kv.modified.map_or(1, |modified| modified.0);
        let is_judged = modified > history.base.revision || history.base.revision == 1;
        // A `keys_only` range returns empty values.
        let value = kv.value.as_ref().filter(|value| is_judged && !value.is_empty());
        value.is_some_and(|value| {
            put_from.get(&(&kv.key, value)).is_none_or(|from| *from > item.completed)
        })
    };
    let wrong = |item: &Item<'a>, kv: &'a KeyValue| {
        let revision = kv.modified.map_or(item.revision, |modified| modified.0);
        let (shown, has_leases) = (Some((item.op_ref(), kv)), false);
        let fault = RevisionFault::NoWriter { revision, has_leases, shown, after: None };
        Err(Finding::Revisions(fault).into())
    };
    for item in &history.items {
        let mut found = None;
        item.response.into_iter().for_each(|response| {
            each_key(response, &mut |kv| {
                found = found.or(Some(kv).filter(|kv| is_unwritten(item, kv)))
            });
        });
        if let Some(kv) = found {
            return wrong(item, kv);
        }
    }
    for watched in &history.watches {
        let item = &history.items[watched.item];
        if let Some((_, kv)) = watched.puts().find(|(_, kv)| is_unwritten(item, kv)) {
            return wrong(item, kv);
        }
    }
    Ok(())
}

/// Calls `each` with every key that an answer shows.
fn each_key<'a>(response: &'a EtcdResponse, each: &mut impl FnMut(&'a KeyValue)) {
    match response {
        EtcdResponse::Put(answer) => answer.prev_kv.iter().flatten().for_each(each),
        EtcdResponse::Range(answer) => answer.kvs.iter().flatten().for_each(each),
        EtcdResponse::DeleteRange(answer) => answer.prev_kvs.iter().flatten().for_each(each),
        EtcdResponse::Txn(answer) => {
            answer.responses.iter().flatten().for_each(|response| each_key(response, each));
        }
        _ => {}
    }
}
