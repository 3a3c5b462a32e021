//! Messages and their addresses. A message travels as the line that its sender has printed, and its
//! receiver gets the body in a new envelope.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Map, Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Address {
    Node(u32),
    Client(u32),
    Service(Service),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Service {
    LinKv,
    SeqKv,
    LwwKv,
    LinTso,
}

impl Service {
    pub(super) const ALL: [Service; 4] =
        [Service::LinKv, Service::SeqKv, Service::LwwKv, Service::LinTso];

    pub(super) fn name(self) -> &'static str {
        ["lin-kv", "seq-kv", "lww-kv", "lin-tso"][self as usize]
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Node(id) => write!(f, "n{id}"),
            Address::Client(id) => write!(f, "c{id}"),
            Address::Service(service) => f.write_str(service.name()),
        }
    }
}

/// The numbers of nodes and of clients, which decide the addresses that exist.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Addresses {
    pub(super) nodes: u32,
    pub(super) clients: u32,
}

impl Addresses {
    fn named(self, name: &str) -> Option<Address> {
        let address = match name.split_at_checked(1)? {
            ("n", id) => Address::Node(id.parse().ok().filter(|id| *id < self.nodes)?),
            ("c", id) => Address::Client(id.parse().ok().filter(|id| *id < self.clients)?),
            _ => Address::Service(Service::ALL.into_iter().find(|it| it.name() == name)?),
        };
        Some(address).filter(|address| address.to_string() == name)
    }

    /// The address's number in a trace: nodes come first, then clients, then services.
    pub(crate) fn number(self, address: Address) -> u32 {
        match address {
            Address::Node(id) => id,
            Address::Client(id) => self.nodes + id,
            Address::Service(service) => self.nodes + self.clients + service as u32,
        }
    }
}

/// The fields of a body as they were written, so that long numbers keep all their digits.
pub(super) type Fields<'a> = BTreeMap<String, &'a RawValue>;

#[derive(Clone, Debug)]
pub(crate) struct Message {
    /// Who has sent it. A node that forwards a request leaves the client in `src`.
    pub(crate) sender: Address,
    pub(super) src: Address,
    pub(crate) dest: Address,
    pub(crate) line: String,
    /// Its number among all messages of the run, which it gets when it is sent.
    pub(super) id: u64,
}

impl Message {
    pub(super) fn new(src: Address, dest: Address, body: impl fmt::Display) -> Message {
        let line = format!(r#"{{"src":"{src}","dest":"{dest}","body":{body}}}"#);
        Message { sender: src, src, dest, line, id: 0 }
    }

    /// Reads a line that a node has printed. The error says what is wrong with the line.
    pub(crate) fn parse(node: u32, line: &str, known: Addresses) -> Result<Message, String> {
        let fields: Fields<'_> = serde_json::from_str(line).map_err(
            |_| "it is not a JSON object; print one message a line, and all else to standard error",
        )?;
        let is_unknown = |name: &&String| !["src", "dest", "body", "id"].contains(&name.as_str());
        if let Some(name) = fields.keys().find(is_unknown) {
            let name = json!(name);
            return Err(format!("it has the field {name}; a message has only src, dest and body"));
        }
        let field = |name| {
            fields.get(name).map(|raw| raw.get()).ok_or_else(|| format!("it has no \"{name}\""))
        };
        let address = |name| {
            let text = field(name)?;
            let address = serde_json::from_str::<String>(text).ok().and_then(|it| known.named(&it));
            address.ok_or_else(|| {
                let services = Service::ALL.map(Service::name).join(", ");
                format!("its \"{name}\" is none of the nodes, the clients and {services}")
            })
        };
        if !field("body")?.starts_with('{') {
            return Err("its \"body\" is no object".to_owned());
        }
        if fields.get("id").is_some_and(|id| id.get().parse::<i128>().is_err()) {
            return Err("its \"id\" is no integer; leave that field out".to_owned());
        }
        let src = address("src")?;
        let dest = address("dest")?;
        Ok(Message { sender: Address::Node(node), src, dest, line: line.to_owned(), id: 0 })
    }

    /// The line that a node reads. Maelstrom writes these fields in this order.
    pub(crate) fn as_input(&self) -> String {
        let Message { id, src, dest, line, .. } = self;
        let fields: Fields<'_> =
            serde_json::from_str(line).expect("it was parsed when it was sent");
        let body = fields["body"].get();
        format!("{{\"id\":{id},\"src\":\"{src}\",\"dest\":\"{dest}\",\"body\":{body}}}\n")
    }

    pub(super) fn is_between_servers(&self) -> bool {
        [self.src, self.dest].iter().all(|address| !matches!(address, Address::Client(_)))
    }

    /// Faults strike only such messages.
    pub(crate) fn is_between_nodes(&self) -> bool {
        matches!((self.sender, self.dest), (Address::Node(_), Address::Node(_)))
    }

    pub(super) fn fields(&self) -> Fields<'_> {
        #[derive(Deserialize)]
        struct Envelope<'a> {
            #[serde(borrow)]
            body: Fields<'a>,
        }
        serde_json::from_str(&self.line).map(|it: Envelope<'_>| it.body).unwrap_or_default()
    }

    pub(crate) fn body(&self) -> Map<String, Value> {
        self.fields().into_iter().map(|(name, raw)| (name, value_of(raw))).collect()
    }
}

/// An integer beyond 64 bits becomes a text, since two of them may round to the same float.
pub(super) fn value_of(raw: &RawValue) -> Value {
    // The parser bounds the depth, and most values have no float to look for.
    let whole = serde_json::from_str::<Value>(raw.get()).ok();
    match &whole {
        Some(value) if !has_float(value) => return whole.unwrap_or_default(),
        None => return raw.get().into(),
        Some(_) => {}
    }
    if let Ok(list) = serde_json::from_str::<Vec<&RawValue>>(raw.get()) {
        return list.into_iter().map(value_of).collect();
    } else if let Ok(fields) = serde_json::from_str::<Fields<'_>>(raw.get()) {
        return fields.into_iter().map(|(name, raw)| (name, value_of(raw))).collect();
    }
    let is_integer = !raw.get().contains(['.', 'e', 'E']);
    whole.filter(|_| !is_integer).unwrap_or_else(|| raw.get().into())
}

fn has_float(value: &Value) -> bool {
    match value {
        Value::Array(list) => list.iter().any(has_float),
        Value::Object(fields) => fields.values().any(has_float),
        other => other.is_f64(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Message, String> {
        Message::parse(0, line, Addresses { nodes: 2, clients: 1 })
    }

    #[test]
    fn large_integers_stay_apart_at_any_depth() {
        let value = |text: &str| value_of(serde_json::from_str(text).unwrap());
        let [one, other] =
            [1, 2].map(|it| value(&format!(r#"[0.5, {{"a": 10000000000000000000000{it}}}]"#)));
        assert_ne!(one, other);
        assert!(one[0].is_f64());
    }

    #[test]
    fn a_malformed_line_gets_its_reason() {
        for (line, reason) in [
            ("starting", "not a JSON object"),
            ("", "not a JSON object"),
            (r#"{"src":"n0","dest":"n1"}"#, "no \"body\""),
            (r#"{"src":"n0","dest":"n1","body":[]}"#, "no object"),
            (r#"{"id":null,"src":"n0","dest":"n1","body":{}}"#, "\"id\" is no integer"),
            (r#"{"src":"n0","dst":"n1","body":{}}"#, "the field \"dst\""),
            (r#"{"src":null,"dest":"n1","body":{}}"#, "\"src\" is none"),
            (r#"{"src":"n0","dest":"n2","body":{}}"#, "\"dest\" is none"),
            (r#"{"src":"n0","dest":"n01","body":{}}"#, "\"dest\" is none"),
        ] {
            let error = parse(line).unwrap_err();
            assert!(error.contains(reason), "{line}: {error}");
        }
    }

    #[test]
    fn a_receiver_gets_the_id_of_the_network_and_not_that_of_the_sender() {
        let sent = parse(r#" {"body": {"a":1}, "dest": "n1", "id": 3, "src": "c0"}"#).unwrap();
        let input = Message { id: 8, ..sent }.as_input();
        assert_eq!(input.trim_end(), r#"{"id":8,"src":"c0","dest":"n1","body":{"a":1}}"#);
    }

    #[test]
    fn long_integers_stay_distinct() {
        let id = |last| {
            let line = format!(r#"{{"src":"n0","dest":"c0","body":{{"id":1{last:030}}}}}"#);
            parse(&line).unwrap().body()["id"].clone()
        };
        assert_ne!(id(1), id(2));
    }
}
