//! A node for each of Maelstrom's workloads, with a mistake that can be switched on.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

const GOSSIP_INTERVAL: Duration = Duration::from_millis(500);
/// Longer than a client of `lin-kv` waits.
const LATENESS: Duration = Duration::from_millis(1500);
/// No log of a test gets this long.
const FALSE_COMMITTED_OFFSET: u64 = 700;

struct Node {
    workload: String,
    mistake: String,
    /// Messages, and null when it is time to gossip.
    inbox: Receiver<Value>,
    /// What has arrived while the node waited for a service.
    deferred: VecDeque<Value>,
    id: String,
    peers: Vec<Value>,
    last_id: u64,
    elements: BTreeSet<u64>,
    /// For each node, how many deltas it has added, and their sum.
    sums: BTreeMap<String, (u64, i64)>,
}

pub(crate) fn serve(workload: &str, mistake: &str) {
    let (messages, inbox) = mpsc::channel();
    let ticks = messages.clone();
    std::thread::spawn(move || {
        while ticks.send(Value::Null).is_ok() {
            std::thread::sleep(GOSSIP_INTERVAL);
        }
    });
    std::thread::spawn(move || {
        for line in std::io::stdin().lines() {
            let message: Value = serde_json::from_str(&line.unwrap()).unwrap();
            assert!(message["id"].is_u64(), "Maelstrom numbers each message");
            messages.send(message).unwrap();
        }
    });
    let (deferred, id, peers, elements, sums) = Default::default();
    let (workload, mistake) = (workload.to_owned(), mistake.to_owned());
    let mut node =
        Node { workload, mistake, inbox, deferred, id, peers, last_id: 0, elements, sums };
    loop {
        match node.deferred.pop_front().unwrap_or_else(|| node.inbox.recv().unwrap()) {
            Value::Null if node.mistake == "no-retry" => {}
            Value::Null => node.gossip(),
            message if message["body"]["type"] == "gossip" => node.merge(&message["body"]),
            message => node.reply(&message),
        }
    }
}

impl Node {
    fn send(&self, dest: &Value, body: &Value) {
        println!("{}", json!({ "src": self.id, "dest": dest, "body": body }));
    }

    fn call(&mut self, service: &str, mut body: Value) -> Value {
        self.last_id += 1;
        body["msg_id"] = self.last_id.into();
        self.send(&service.into(), &body);
        loop {
            match self.inbox.recv().unwrap() {
                reply if reply["src"] == service => return reply["body"].clone(),
                other => self.deferred.push_back(other),
            }
        }
    }

    fn gossip(&self) {
        if !self.elements.is_empty() || !self.sums.is_empty() {
            let body = json!({ "type": "gossip", "elements": self.elements, "sums": self.sums });
            self.peers.iter().for_each(|peer| self.send(peer, &body));
        }
    }

    fn merge(&mut self, body: &Value) {
        if self.mistake == "overwrite" {
            self.elements.clear();
        }
        let elements = body["elements"].as_array().unwrap();
        self.elements.extend(elements.iter().filter_map(Value::as_u64));
        let sums: BTreeMap<String, _> = serde_json::from_value(body["sums"].clone()).unwrap();
        for (node, theirs) in sums {
            let ours = self.sums.entry(node).or_default();
            *ours = match self.mistake.as_str() {
                "larger-sum" => std::cmp::max_by_key(*ours, theirs, |(_, sum)| *sum),
                _ => theirs.max(*ours),
            };
        }
    }

    fn reply(&mut self, request: &Value) {
        let (body, kind) = (&request["body"], request["body"]["type"].as_str().unwrap());
        // Some mistakes are those of one node, which has its name only after `init`.
        let mut reply = match self.mistake.strip_prefix(&format!("{}-", self.id)) {
            Some("ignores-the-first") if body["msg_id"] == 1 => return,
            Some(manner) if manner.strip_prefix("ignores-") == Some(kind) => return,
            Some("loses-every-third") if body["msg_id"].as_u64().unwrap() % 3 == 0 => return,
            Some("refuses") => json!({ "type": "error", "code": 11 }),
            Some("is-late") => {
                std::thread::sleep(LATENESS);
                self.answer(kind, body)
            }
            _ => self.answer(kind, body),
        };
        if reply["type"].is_null() {
            reply["type"] = format!("{kind}_ok").into();
        }
        // Such a node omits the replies of one branch, except to a client's first requests.
        let writes = body["txn"].as_array().into_iter().flatten().any(|part| part[0] != "r");
        let outcome = if writes { "write".to_owned() } else { reply["code"].to_string() };
        if self.mistake == format!("omits-{kind}-{}", outcome.replace("null", "ok"))
            && body["msg_id"].as_u64() > Some(2)
        {
            return;
        }
        reply["in_reply_to"] = body["msg_id"].clone();
        match (self.mistake.as_str(), kind) {
            ("storm", "echo") => {
                let line = json!({ "src": self.id, "dest": "n0", "body": {} }).to_string() + "\n";
                print!("{}", line.repeat(60_000));
            }
            ("chatter", "echo") => println!("echoing"),
            ("extra-field", "echo") => reply["node"] = self.id.clone().into(),
            ("unaddressed-init", "init") | ("unaddressed", "echo") => {
                reply["in_reply_to"] = Value::Null
            }
            ("mute", "read") if self.elements.len() > 9 => return,
            ("busy", "echo") if body["msg_id"] == 2 => {
                reply = json!({ "type": "error", "code": 11, "in_reply_to": 2 });
            }
            ("default-value", "read") if reply["code"] == 20 => {
                reply = json!({ "type": "read_ok", "value": -1, "in_reply_to": body["msg_id"] });
            }
            ("default-value", "txn") => {
                let parts = reply["txn"].as_array_mut().unwrap().iter_mut();
                parts.filter(|part| part[2].is_null()).for_each(|part| part[2] = json!(-1));
            }
            ("ends-at-committed-offset", "list_committed_offsets") => {
                reply["offsets"][body["keys"][0].as_str().unwrap()] = FALSE_COMMITTED_OFFSET.into();
            }
            ("ends-at-committed-offset", "poll") => {
                let mut offsets = body["offsets"].as_object().unwrap().values();
                assert!(offsets.all(|offset| offset != FALSE_COMMITTED_OFFSET));
            }
            _ => {}
        }
        self.send(&request["src"], &reply);
    }

    fn answer(&mut self, kind: &str, body: &Value) -> Value {
        match (kind, self.workload.as_str()) {
            ("init", _) => {
                self.id = body["node_id"].as_str().unwrap().to_owned();
                if self.workload != "broadcast" {
                    self.peers.clone_from(body["node_ids"].as_array().unwrap());
                }
            }
            ("topology", _) => {
                self.peers.clone_from(body["topology"][&self.id].as_array().unwrap())
            }
            ("echo", _) if self.mistake == "short-buffer" => {
                return json!({ "echo": body["echo"].as_str().unwrap()[..6] });
            }
            ("echo", _) => return json!({ "echo": body["echo"] }),
            ("generate", _) => return json!({ "id": self.generate() }),
            ("read", "broadcast") => return json!({ "messages": self.elements }),
            ("read", "g-set") => return json!({ "value": self.elements }),
            (_, "broadcast" | "g-set") => {
                self.elements.extend(body["message"].as_u64().or(body["element"].as_u64()));
                self.gossip();
            }
            ("read", "pn-counter") => {
                return json!({ "value": self.sums.values().map(|(_, sum)| sum).sum::<i64>() });
            }
            (_, "pn-counter") => {
                let (count, sum) = self.sums.entry(self.id.clone()).or_default();
                (*count, *sum) = (*count + 1, *sum + body["delta"].as_i64().unwrap());
            }
            ("read", "lin-kv") if self.mistake == "lost-key" => {
                return json!({ "type": "error", "code": 20 });
            }
            (_, "lin-kv") => {
                let service = if self.mistake.ends_with("-kv") { &self.mistake } else { "lin-kv" };
                return self.call(&String::from(service), body.clone());
            }
            _ => return self.transact(kind, body),
        }
        json!({})
    }

    fn generate(&mut self) -> Value {
        match self.mistake.as_str() {
            "" => self.call("lin-tso", json!({ "type": "ts" }))["ts"].clone(),
            "clock" => json!(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64 / 100),
            _ => {
                self.last_id += 1;
                json!([self.id, self.last_id])
            }
        }
    }

    /// Applies a request to a state that `seq-kv` holds. The swap shows that the state was fresh.
    fn transact(&mut self, kind: &str, body: &Value) -> Value {
        loop {
            let old = self.call("seq-kv", json!({ "type": "read", "key": "all" }))["value"].clone();
            let mut new = old.clone();
            new["version"] = json!(old["version"].as_u64().unwrap_or(0) + 1);
            let reply = apply(&mut new, kind, body);
            if self.mistake == "stale-read" && kind == "read" {
                return reply;
            }
            let swap = json!({
                "type": if self.mistake == "blind-write" { "write" } else { "cas" },
                "key": "all", "from": old, "to": new, "value": new, "create_if_not_exists": true,
            });
            if self.call("seq-kv", swap)["type"] != "error" {
                return reply;
            }
        }
    }
}

/// Returns the fields of the reply.
fn apply(state: &mut Value, kind: &str, body: &Value) -> Value {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let append =
        |to: &mut Value, item: &Value| *to = [list(to), vec![item.clone()]].concat().into();
    let sum = state["sum"].as_i64().unwrap_or(0);
    match kind {
        "read" => return json!({ "value": sum }),
        "add" => state["sum"] = json!(sum + body["delta"].as_i64().unwrap()),
        "send" => {
            let log = &mut state[body["key"].as_str().unwrap()];
            let offset = list(log).len();
            append(log, &json!([offset, body["msg"]]));
            return json!({ "offset": offset });
        }
        "poll" => {
            let page = |(key, from): (&String, &Value)| {
                let rest = list(&state[key]).into_iter().skip(from.as_u64().unwrap() as usize);
                (key.clone(), Vec::from_iter(rest.take(3)))
            };
            let offsets = body["offsets"].as_object().unwrap();
            return json!({ "msgs": BTreeMap::from_iter(offsets.iter().map(page)) });
        }
        "commit_offsets" => {
            for (key, offset) in body["offsets"].as_object().unwrap() {
                state["committed"][key] = offset.clone();
            }
        }
        "list_committed_offsets" => {
            let committed = state["committed"].as_object().cloned().unwrap_or_default();
            return json!({ "offsets": committed });
        }
        "txn" => {
            let mut parts = list(&body["txn"]);
            for part in &mut parts {
                let value = &mut state[part[1].to_string()];
                match part[0].as_str().unwrap() {
                    "r" => part[2] = value.clone(),
                    "w" => *value = part[2].clone(),
                    _ => append(value, &part[2]),
                }
            }
            return json!({ "txn": parts });
        }
        _ => {}
    }
    json!({})
}

/// A client program of `quorate run` that is a queue by itself. It may forget each third message.
pub(crate) fn queue_client(mistake: &str) {
    let (mut logs, mut messages) = (Value::Null, Vec::new());
    for (line, number) in std::io::stdin().lines().zip(0..) {
        let operation: Value = serde_json::from_str(&line.unwrap()).unwrap();
        let is_kept = mistake.is_empty() || number % 3 > 0;
        let result = match operation["f"].as_str().unwrap() {
            "read" => json!({ "messages": messages }),
            "broadcast" => {
                messages.extend(is_kept.then(|| operation["message"].clone()));
                json!({})
            }
            kind if is_kept => apply(&mut logs, kind, &operation),
            kind => apply(&mut logs.clone(), kind, &operation),
        };
        println!("{}", json!({ "type": "ok", "result": result }));
    }
}
