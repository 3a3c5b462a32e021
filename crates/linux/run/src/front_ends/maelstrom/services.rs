//! The services that nodes can build on. The weak ones do show their weaknesses.

use std::collections::BTreeMap;

use quorate_engine::Stream;
use serde_json::json;

use super::message::Service;
use super::message::{Address, Fields, Message, value_of};

/// How many changes a request to `seq-kv` may lag behind.
const MAX_LAG: usize = 31;
/// One in this many requests lets a replica of `lww-kv` catch up with the other.
const GOSSIP_INTERVAL: u64 = 4;

/// Keys and values are JSON texts.
type Json = String;

#[derive(Clone, Debug)]
pub(super) struct Services {
    chance: Stream,
    linearizable: BTreeMap<Json, Json>,
    sequential: Sequential,
    replicas: [Replica; 2],
    timestamps: u64,
}

impl Services {
    pub(super) fn new(chance: Stream) -> Services {
        let (linearizable, sequential, replicas) = Default::default();
        Services { chance, linearizable, sequential, replicas, timestamps: 0 }
    }

    pub(super) fn answer(&mut self, service: Service, request: &Message) -> Message {
        let fields = request.fields();
        let kind = fields.get("type").map(|raw| value_of(raw)).unwrap_or_default();
        let answer = match (service, kind.as_str()) {
            (Service::LinTso, Some("ts")) => {
                self.timestamps += 1;
                format!(r#""type":"ts_ok","ts":{}"#, self.timestamps - 1)
            }
            (Service::LinTso, _) => error(10, "lin-tso supports only ts"),
            (_, Some(kind @ ("read" | "write" | "cas"))) => {
                // Maelstrom's `lww-kv` ignores this field, and the others take any truthy value.
                let flag = fields.get("create_if_not_exists").filter(|_| service != Service::LwwKv);
                let creates = flag.is_some_and(|raw| !matches!(raw.get(), "false" | "null"));
                self.access(service, request.src, &Access { kind, fields: &fields, creates })
            }
            _ => error(10, &format!("{} supports only read, write and cas", service.name())),
        };
        let id = fields.get("msg_id").map_or("null", |raw| raw.get());
        Message::new(request.dest, request.src, format!(r#"{{{answer},"in_reply_to":{id}}}"#))
    }

    fn access(&mut self, service: Service, client: Address, access: &Access<'_>) -> String {
        match service {
            Service::SeqKv => self.sequential.access(client, access, &mut self.chance),
            Service::LwwKv => {
                self.replicas.rotate_left(self.chance.below(2) as usize);
                let [replica, other] = &mut self.replicas;
                if self.chance.below(GOSSIP_INTERVAL) == 0 {
                    replica.merge(other);
                }
                replica.access(access)
            }
            _ => {
                let (answer, new) = access.apply(self.linearizable.get(&access.key()));
                self.linearizable.extend(new.map(|new| (access.key(), new)));
                answer
            }
        }
    }
}

fn error(code: u32, text: &str) -> String {
    format!(r#""type":"error","code":{code},"text":{}"#, json!(text))
}

/// A request to a key-value store. A field that it lacks counts as null.
struct Access<'a> {
    kind: &'a str,
    fields: &'a Fields<'a>,
    /// Whether a `cas` creates a key that is missing.
    creates: bool,
}

/// The same text for all ways to write a value.
fn canonical(text: &str) -> Json {
    serde_json::from_str(text).map_or_else(|_| text.to_owned(), |raw| value_of(raw).to_string())
}

impl Access<'_> {
    fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("null", |raw| raw.get())
    }

    fn key(&self) -> Json {
        canonical(self.field("key"))
    }

    /// The fields of the answer if the key has this value, and the key's new value.
    fn apply(&self, value: Option<&Json>) -> (String, Option<Json>) {
        let ok = format!(r#""type":"{}_ok""#, self.kind);
        match (self.kind, value) {
            ("read", Some(value)) => (format!(r#"{ok},"value":{value}"#), None),
            ("write", _) => (ok, Some(self.field("value").to_owned())),
            ("cas", Some(value)) if canonical(value) != canonical(self.field("from")) => {
                (error(22, &format!("current value {value} is not {}", self.field("from"))), None)
            }
            ("cas", _) if value.is_some() || self.creates => {
                (ok, Some(self.field("to").to_owned()))
            }
            _ => (error(20, "key does not exist"), None),
        }
    }
}

/// Changes have one order, but a request that changes nothing may see an old state: any that is no
/// older than the last which its client has seen.
#[derive(Clone, Debug, Default)]
struct Sequential {
    /// Each key's values, with the numbers of the states that first had them.
    versions: BTreeMap<Json, Vec<(usize, Json)>>,
    newest: usize,
    seen: BTreeMap<Address, usize>,
}

impl Sequential {
    fn access(&mut self, client: Address, access: &Access<'_>, chance: &mut Stream) -> String {
        let versions = self.versions.entry(access.key()).or_default();
        let seen = self.seen.entry(client).or_default();
        let oldest = self.newest.saturating_sub(MAX_LAG).max(*seen);
        *seen = oldest + chance.below((self.newest - oldest) as u64 + 1) as usize;
        let old = versions.iter().rfind(|(state, _)| state <= seen).map(|(_, value)| value);
        let (answer, new) = access.apply(old);
        if new.is_none() || new.as_ref() == old {
            return answer;
        }
        let (answer, new) = access.apply(versions.last().map(|(_, value)| value));
        self.newest += 1;
        *seen = self.newest;
        versions.extend(new.map(|new| (self.newest, new)));
        versions.drain(..versions.len().saturating_sub(MAX_LAG + 1));
        answer
    }
}

/// Each value has the Lamport time of its write, and the later of two wins.
#[derive(Clone, Debug, Default)]
struct Replica {
    clock: u64,
    values: BTreeMap<Json, (u64, Json)>,
    /// The keys that were written here since the other replica last merged.
    written: Vec<Json>,
}

impl Replica {
    fn access(&mut self, access: &Access<'_>) -> String {
        let (answer, new) = access.apply(self.values.get(&access.key()).map(|(_, value)| value));
        if let Some(new) = new {
            self.clock += 1;
            self.values.insert(access.key(), (self.clock, new));
            self.written.push(access.key());
        }
        answer
    }

    fn merge(&mut self, other: &mut Replica) {
        self.clock = self.clock.max(other.clock);
        for key in other.written.drain(..) {
            let theirs = &other.values[&key];
            if self.values.get(&key) < Some(theirs) {
                self.values.insert(key, theirs.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_engine::NoiseSeed;
    use serde_json::Value;

    use super::*;

    fn asker(service: Service) -> impl FnMut(u32, Value) -> Value {
        let mut services = Services::new(Stream::new(NoiseSeed(1), "", 0, 0));
        move |node, body| {
            let request = Message::new(Address::Node(node), Address::Service(service), body);
            services.answer(service, &request).body().into()
        }
    }

    /// What two nodes read after each of the first one's writes of 1, 2 and so on.
    fn reads(service: Service) -> [Vec<u64>; 2] {
        let (mut ask, mut reads) = (asker(service), [Vec::new(), Vec::new()]);
        for value in 1..=100 {
            ask(0, json!({ "type": "write", "key": "k", "value": value }));
            for (reads, node) in reads.iter_mut().zip(0..) {
                let answer = ask(node, json!({ "type": "read", "key": "k" }));
                reads.push(answer["value"].as_u64().unwrap_or(0));
            }
        }
        let late = (0..100).map(|_| ask(1, json!({ "type": "read", "key": "k" }))["value"].clone());
        assert!(late.skip(80).collect::<Vec<_>>().windows(2).all(|two| two[0] == two[1]));
        reads
    }

    #[test]
    fn each_store_is_as_weak_as_its_name_allows() {
        let fresh = Vec::from_iter(1..=100);
        assert_eq!(reads(Service::LinKv), [fresh.clone(), fresh.clone()]);
        let [own, other] = reads(Service::SeqKv);
        assert!(own == fresh && other != fresh && other.is_sorted());
        let [own, other] = reads(Service::LwwKv);
        assert!(own != fresh && !other.is_sorted());
    }

    #[test]
    fn requests_that_cannot_be_served_get_their_codes() {
        let mut ask = asker(Service::LinKv);
        let cas = |from, creates| json!({ "type": "cas", "key": 1, "from": from, "to": 5, "create_if_not_exists": creates });
        let requests = [cas(0, false), cas(0, true), cas(0, true), cas(5, false), json!({})];
        let codes = requests.map(|request| ask(0, request)["code"].as_u64());
        assert_eq!(codes, [Some(20), None, Some(22), None, Some(10)]);
        assert_eq!(asker(Service::LwwKv)(0, cas(0, true))["code"], 20);
        let mut ask = asker(Service::LinTso);
        assert_eq!([0, 1].map(|node| ask(node, json!({ "type": "ts" }))["ts"].clone()), [0, 1]);
    }
}
