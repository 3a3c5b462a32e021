//! The first messages of each node's process: `init`, and for broadcast then `topology`.

use serde_json::{Map, Value, json};

use super::message::{Address, Message};
use super::topology::Topology;
use super::{Effect, Effects, MaelstromPlan};
use crate::failures::early_exit::quote;
use crate::workloads::maelstrom::{Workload, check_reply};

#[derive(Clone, Debug)]
pub(super) struct NodeSetup {
    client: Address,
    topology: Option<Topology>,
    last_id: u64,
    nodes: Vec<Progress>,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    starts: u32,
    /// The id and the type of the request that the node has to answer.
    open: Option<(u64, &'static str)>,
    /// Its last message that answered nothing.
    stray: Option<String>,
}

impl NodeSetup {
    pub(super) fn new(plan: &MaelstromPlan, nodes: u32) -> NodeSetup {
        NodeSetup {
            client: Address::Client(plan.concurrency),
            topology: (plan.workload == Workload::Broadcast).then_some(plan.topology),
            last_id: 0,
            nodes: vec![Progress::default(); nodes as usize],
        }
    }

    pub(super) fn begin(&mut self, node: u32) -> Message {
        self.nodes[node as usize].starts += 1;
        let all = Vec::from_iter((0..self.nodes.len() as u32).map(name));
        self.request(node, "init", json!({ "node_id": name(node), "node_ids": all }))
    }

    fn request(&mut self, node: u32, kind: &'static str, mut body: Value) -> Message {
        self.last_id += 1;
        self.nodes[node as usize].open = Some((self.last_id, kind));
        (body["type"], body["msg_id"]) = (kind.into(), self.last_id.into());
        Message::new(self.client, Address::Node(node), body)
    }

    /// A node that starts again finds the others at work. It gets none of their requests before it
    /// is set up, since Maelstrom's nodes do not expect them then.
    pub(super) fn admits(&self, message: &Message) -> bool {
        let Address::Node(node) = message.dest else { return true };
        let node = &self.nodes[node as usize];
        (node.starts == 1 || node.open.is_none() || message.src == self.client)
            || message.fields().contains_key("in_reply_to")
    }

    pub(super) fn receive(&mut self, reply: &Message, effects: &mut Effects) -> Result<(), String> {
        let Address::Node(node) = reply.sender else { return Ok(()) };
        let (body, progress) = (Value::from(reply.body()), &mut self.nodes[node as usize]);
        let Some((_, kind)) = progress.open.take_if(|(id, _)| body["in_reply_to"] == *id) else {
            progress.stray = Some(quote(&reply.line));
            return Ok(());
        };
        if body["type"] != format!("{kind}_ok") {
            return Err(format!("the reply to {kind} needs the type \"{kind}_ok\""));
        } else if kind == "topology" {
            // Maelstrom looks only at the type of the reply to `init`.
            check_reply(Workload::Broadcast, &json!({ "f": kind }), &body)?;
        }
        let Some(topology) = self.topology.filter(|_| kind == "init") else {
            effects.push_back(Effect::Ready(node));
            return Ok(());
        };
        let count = self.nodes.len() as u32;
        let entry = |node| (name(node), topology.neighbours(node, count).map(name).collect());
        let body = json!({ "topology": Map::from_iter((0..count).map(entry)) });
        effects.push_back(Effect::Send(self.request(node, "topology", body)));
        Ok(())
    }

    pub(super) fn missing(&self, node: u32) -> (String, String) {
        let Progress { open, stray, .. } = &self.nodes[node as usize];
        let (id, kind) = open.unwrap_or((0, "init"));
        let reply = format!("{kind}_ok with \"in_reply_to\": {id}");
        let how = match stray {
            Some(line) => format!("\n  It has printed `{line}`, but no {reply}."),
            None => format!("\n  It has not printed and flushed a line of {reply}."),
        };
        (format!("n{node} has not answered `{kind}`"), how)
    }
}

fn name(node: u32) -> String {
    Address::Node(node).to_string()
}
