//! Jepsen's tests that add elements to a set (`:add`, or Maelstrom's `:broadcast`) and read it
//! (`:read`), as appends to one text of the model `kv`.
//!
//! A text needs an order, and a grow-only set implies one: the elements of a smaller read precede
//! those that only a larger read has. Elements between two reads may have any order that real time
//! allows. The order of their invocations always qualifies, since each add can move to its earliest
//! possible moment. So the text is linearizable if, and only if, the set is.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::import::ImportError;
use crate::import::canonical_values::{ListWriter, element};
use crate::import::edn::Form;
use crate::import::event_pairing::{ProcessEvent, Type, Workload};
use crate::{Data, KvOp, KvResult, Model, Op, OpResult};

const SET: Data = Data::short(b"set");

/// By default, the reads keep the order of the file.
#[derive(Default)]
pub(super) struct Sets<'a> {
    /// The rank of each element of each set. Empty unless the sets are judged as linearizable.
    ranks: BTreeMap<Data, BTreeMap<Cow<'a, str>, Rank>>,
    lists: ListWriter,
}

/// Orders elements by the size of the smallest read that has them, then by their invocation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    read: usize,
    added: usize,
}

fn set_of(event: &ProcessEvent<'_>) -> Data {
    event.key_name().unwrap_or(SET)
}

fn is_read(event: &&ProcessEvent<'_>) -> bool {
    event.process.is_some() && event.f == "read" && event.kind == Type::Ok
}

fn is_add(event: &&ProcessEvent<'_>) -> bool {
    event.process.is_some() && matches!(event.f, "add" | "broadcast") && event.kind == Type::Invoke
}

impl<'a> Sets<'a> {
    /// Sets whose reads are put in the order that a linearizable set would have had.
    pub(super) fn ordered(mut self, events: &[ProcessEvent<'a>]) -> Result<Self, ImportError> {
        for (added, event) in events.iter().filter(is_add).enumerate() {
            let rank = Rank { read: usize::MAX, added };
            let (set, form) = (set_of(event), event.value);
            if self.ranks.entry(set).or_default().insert(element(form), rank).is_some() {
                return Err(event.value.error(format!(
                    "{} is added twice: elements have to be unique",
                    event.value.text
                )));
            }
        }
        for event in events.iter().filter(is_read) {
            let (set, read) = (set_of(event), event.value);
            let (ranks, size) = (self.ranks.entry(set).or_default(), read.items().count());
            for form in read.items() {
                let unknown = Rank { read: usize::MAX, added: usize::MAX };
                let rank = ranks.entry(element(form)).or_insert(unknown);
                rank.read = rank.read.min(size);
            }
        }
        Ok(self)
    }
}

impl Workload for Sets<'_> {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let (key, value) = (set_of(event), event.value);
        Ok(match event.f {
            "add" | "broadcast" if value.is_nil() => {
                return Err(value.error("this :add has no element"));
            }
            "add" | "broadcast" => KvOp::Append { key, value: self.lists.of([value]) },
            "read" => KvOp::Get { key },
            _ => return Err(event.unknown_function(":add and :read")),
        }
        .into())
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        if let Op::Kv(KvOp::Append { .. }) = invoked {
            return Ok(KvResult::Append {}.into());
        }
        let (key, read) = (set_of(event), event.value);
        if !read.is_collection() {
            return Err(read.error(format!("{} is not a set", read.text)));
        }
        let Some(ranks) = self.ranks.get(&key) else {
            return Ok(KvResult::Get { value: Some(self.lists.of_items(read)) }.into());
        };
        let mut read: Vec<Form<'_>> = read.items().collect();
        read.sort_by_cached_key(|form| (ranks[element(*form).as_ref()], element(*form)));
        Ok(KvResult::Get { value: Some(self.lists.of(read)) }.into())
    }
}
